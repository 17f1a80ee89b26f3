package olddata

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// The contracts that archives have from release 0.4 on.
var (
	Counter  = reprise.NewQueue("counter", reprise.PerKey(1))
	Carrier  = reprise.NewLimiter("carrier", reprise.AtMost(1, Delay))
	Tracking = reprise.NewStream[string]("tracking")

	// Limited ships with a permit of [Carrier]. Its input is the key.
	Limited = reprise.NewOrchestrator[string, string]("limited")
	// Tracked publishes its input to [Tracking]. Its steps are those of the kind [Activity], and write there, too.
	Tracked = reprise.NewOrchestrator[string, string]("tracked")
	// Copied passes its input through an activity before and after [Approval].
	Copied = reprise.NewOrchestrator[string, string]("copied")
	// Overdraw always fails.
	Overdraw = reprise.NewOperation[int, int](Account, "overdraw")

	trackedStep = reprise.NewActivity[string, string]("tracked-step")
	copyText    = reprise.NewActivity[string, string]("copy")
)

// Catalog is so large that an orchestration stores it only once.
var Catalog = strings.Repeat("lamp ", 4000)

// ArchiveKey is a public key for the archive of a task hub.
const ArchiveKey = "age1gg5s7m84pk4m3ms9yrpl6r4a92auz6mwp4a902jd6h98pvendvesqrp8vs"

// DeliverDeposit adds 5 to an account, as an outbox would. Its receipt keeps a second call from having an effect.
func DeliverDeposit(ctx context.Context, c *client.Client, account string, sent time.Time) error {
	signal, err := client.PrepareSignal(ctx, c, Account.Key(account), Add, 5)
	if err != nil {
		return err
	}
	return c.Deliver(ctx, signal, client.Receipt{ID: "deposit", Sent: sent})
}

func (s *Shop) bindFlow(r *reprise.Registry) {
	reprise.Bind(r, Limited, func(o *reprise.Orchestration, key string) (string, error) {
		return step.Call(o, "ship", reprise.Uses(Carrier), reprise.LimiterKey(key))
	})
	reprise.Bind(r, Tracked, tracked)
	reprise.Bind(r, trackedStep, func(ctx context.Context, name string) (string, error) {
		if err := Tracking.Write(ctx, name+":"+s.Name); err != nil {
			return "", err
		}
		return s.step(ctx, name)
	})
	reprise.Bind(r, Copied, copied)
	reprise.Bind(r, copyText, func(_ context.Context, text string) (string, error) { return text, nil })
	reprise.Bind(r, Overdraw, func(*reprise.EntityContext, *int, int) (int, error) { return 0, errors.New("no credit") })
}

func tracked(o *reprise.Orchestration, title string) (_ string, err error) {
	if err := Tracking.Publish(o, title); err != nil {
		return "", err
	}
	steps := []string{"reserve", "pack", "ship"}
	for i, name := range steps {
		if steps[i], err = trackedStep.Call(o, name); err != nil {
			return "", err
		}
	}
	return strings.Join(steps, " "), nil
}

func copied(o *reprise.Orchestration, text string) (string, error) {
	text, err := copyText.Call(o, text)
	if err != nil {
		return "", err
	}
	if err := o.SetCustomStatus("copied"); err != nil {
		return "", err
	}
	if _, err := Approval.Await(o); err != nil {
		return "", err
	}
	return copyText.Call(o, text)
}
