package olddata

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// The contracts that archives have from release 0.5 on.
var (
	Newest = reprise.NewQueue("newest", reprise.PerKey(1), reprise.CancelWithoutPlace())
	Note   = reprise.NewEvent[string]("note")
	// Put adds items to a [Basket], and replies with their number.
	Put = reprise.NewUpdate[int, int]("put")

	// Keyed returns the key of a local activity, which runs until [Shop].Packed is closed.
	Keyed = reprise.NewOrchestrator[string, string]("keyed")
	// Booking is a saga of the steps in its input, and then waits for [Approval]. The step "stubborn" is like
	// "pack", and ignores a cancellation.
	Booking = reprise.NewOrchestrator[string, string]("booking")
	// Basket takes a [Note] and updates, and looks for a second note. Then it waits for [Approval], and ships.
	Basket = reprise.NewOrchestrator[string, string]("basket")
	// Cooling ships after a named timer. Only in the old shop, that is [Delay].
	Cooling = reprise.NewOrchestrator[string, string]("cooling")
	// Fragile panics after its first step, in the old shop.
	Fragile = reprise.NewOrchestrator[string, string]("fragile")
	// Versioned has a default version. It returns that, and the [Approval].
	Versioned = reprise.NewOrchestrator[string, string]("versioned")
	// Away waits for [Approval] without its place in a queue.
	Away = reprise.NewOrchestrator[string, string]("away")

	keyOf      = reprise.NewActivity[string, string]("key-of", reprise.Local(), reprise.Timeout(Delay))
	bookStep   = reprise.NewActivity[string, string]("book")
	undoStep   = reprise.NewActivity[string, string]("undo")
	tenantStep = reprise.NewActivity[string, string]("tenant-step")
)

// Tenant is a tag that steps inherit.
const Tenant = "tenant"

// RevokedKey is the hash of a certificate's key.
var RevokedKey = "sha256:" + strings.Repeat("5", 64)

// KeptSettings are those of the task hub that keeps executions.
var KeptSettings = history.HubSettings{Retain: history.Retention{Entities: 90 * 24 * Delay}, KeepExecutions: 2}

// LargeText returns a text that makes its log entry go to a file.
func LargeText(batch string) string { return batch + strings.Repeat("y", 100<<10) }

// LocalKeys has the idempotency key of each instance's local activity.
var LocalKeys sync.Map

func (s *Shop) bindEffects(r *reprise.Registry) {
	reprise.InheritTags(Tenant)(r)
	reprise.Bind(r, Keyed, func(o *reprise.Orchestration, _ string) (string, error) { return keyOf.Call(o, "pack") })
	reprise.Bind(r, keyOf, func(ctx context.Context, name string) (string, error) {
		attempt := reprise.Attempt(ctx)
		LocalKeys.Store(attempt.Instance, attempt.Key)
		_, err := s.step(ctx, name)
		return attempt.Key, err
	})
	reprise.Bind(r, Booking, booking)
	reprise.Bind(r, bookStep, func(ctx context.Context, name string) (string, error) {
		if name == "stubborn" {
			ctx, name = context.WithoutCancel(ctx), "pack"
		}
		return s.step(ctx, name)
	})
	reprise.Bind(r, undoStep, s.undo)
	reprise.Bind(r, Basket, basket)
	reprise.Bind(r, tenantStep, func(ctx context.Context, name string) (string, error) {
		return name + ":" + s.Name + " for " + reprise.Attempt(ctx).Tags[Tenant], nil
	})
	reprise.Bind(r, Cooling, s.cooling)
	reprise.Bind(r, Fragile, s.fragile)
	reprise.Bind(r, Versioned.Version("2.0"), func(o *reprise.Orchestration, _ string) (string, error) {
		approval, err := Approval.Await(o)
		return o.Version() + " " + approval, err
	})
	reprise.DefaultVersion(r, Versioned.Version("2.0"))
	reprise.Bind(r, Away, func(o *reprise.Orchestration, _ string) (approval string, err error) {
		o.WithoutPlace(func() { approval, err = Approval.Await(o) })
		return approval, err
	})
}

// undo takes a step back. That of "wrap" runs until [Shop].Packed is closed.
func (s *Shop) undo(ctx context.Context, name string) (string, error) {
	if name == "wrap" {
		if _, err := s.step(ctx, "pack"); err != nil {
			return "", err
		}
	}
	return "-" + name + ":" + s.Name, nil
}

func booking(o *reprise.Orchestration, steps string) (_ string, err error) {
	saga := reprise.Saga{Grace: Delay}
	defer saga.Compensate(o, &err)
	var done []string
	for name := range strings.FieldsSeq(steps) {
		result, err := reprise.Step(o, &saga, bookStep, undoStep, name).Await(o)
		if err != nil {
			return "", err
		}
		done = append(done, result)
	}
	approval, err := Approval.Await(o)
	return strings.Join(append(done, approval), " "), err
}

func basket(o *reprise.Orchestration, _ string) (string, error) {
	items := 0
	Put.Handle(o, func(n int) (int, error) {
		items += n
		return items, nil
	})
	note, err := Note.Await(o)
	if err != nil {
		return "", err
	}
	sender := o.MessageTags()[Tenant]
	if _, _, err := Note.TryReceive(o); err != nil {
		return "", err
	}
	if _, err := Approval.Await(o); err != nil {
		return "", err
	}
	if _, again, err := Note.TryReceive(o); again || err != nil {
		return "", errors.Join(errors.New("a note has come twice"), err)
	}
	shipped, err := tenantStep.Call(o, "ship")
	return fmt.Sprintf("%d items, %s of %s, %s", items, note, sender, shipped), err
}

func (s *Shop) cooling(o *reprise.Orchestration, _ string) (string, error) {
	wait := Delay
	if s.Name != "old" {
		wait *= 1000
	}
	if err := o.WithTimerName("cooling-off").Sleep(wait); err != nil {
		return "", err
	}
	return step.Call(o, "ship")
}

func (s *Shop) fragile(o *reprise.Orchestration, _ string) (string, error) {
	reserved, err := step.Call(o, "reserve")
	if err != nil {
		return "", err
	}
	if s.Name == "old" {
		panic("a bug of the old shop")
	}
	shipped, err := step.Call(o, "ship")
	return reserved + " " + shipped, err
}

// SendNote raises a [Note] with a tag. Its message ID keeps a second call from having an effect.
func SendNote(ctx context.Context, c *client.Client, id history.InstanceID, note string) error {
	return client.Raise(ctx, c.WithMessageID("note"), id, Note, note, func(call *client.Call) { call.MessageTags = map[string]string{Tenant: "acme"} })
}
