package olddata

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
)

// The contracts that archives have from release 0.6 on.
var (
	// Story does what its input names, waits for [Approval], and returns what its code has seen. In the archive of 0.6,
	// all other orchestrators have runs under the old rules.
	Story = reprise.NewOrchestrator[string, string]("story")
	// Cue lets a [Story] go on.
	Cue = reprise.NewEvent[string]("cue")

	slowStep = reprise.NewActivity[string, string]("slow-step")
)

// SlowSteps has the ID of each [Story] whose slow step has begun.
var SlowSteps sync.Map

func (s *Shop) bindEditions(r *reprise.Registry) {
	reprise.WithGrace(Delay)(r)
	reprise.Bind(r, Story, func(o *reprise.Orchestration, name string) (string, error) {
		seen, err := story(o, name)
		if err != nil {
			return "", err
		}
		_, err = Approval.Await(o)
		return seen, err
	})
	reprise.Bind(r, slowStep, s.slowStep)
}

// slowStep adds two steps: "late" succeeds when it is canceled, and "stubborn" is a "pack" that ignores a cancellation.
func (s *Shop) slowStep(ctx context.Context, name string) (string, error) {
	SlowSteps.Store(reprise.Attempt(ctx).Instance, true)
	switch name {
	case "late":
		<-ctx.Done()
	case "stubborn":
		ctx, name = context.WithoutCancel(ctx), "pack"
	}
	return s.step(ctx, name)
}

func story(o *reprise.Orchestration, name string) (string, error) {
	switch name {
	case "late":
		return raceWithCue(o, "late")
	case "grace":
		return raceWithCue(o, "stubborn")
	case "unknown", "racing":
		return raceWithCue(o, "pack")
	case "earlier":
		if _, err := raceWithCue(o, "pack"); err != nil {
			return "", err
		}
		return "", Story.ContinueAsNew(o, "next")
	case "next":
		return step.Call(o, "ship")
	case "drained":
		return leaveBlock(o, "wrap")
	case "draining":
		return leaveBlock(o, "pack")
	case "carried", "carrying", "reader":
		return carryMessages(o, name == "reader")
	case "expired":
		return nestLimits(o, time.Second), nil
	case "expiring":
		return nestLimits(o, Delay), nil
	case "fallback", "stopped":
		return "", tryAnother(o)
	case "guarded":
		return chargeOrApologize(o)
	case "sender":
		return "sent", Note.Send(o, o.InstanceID()+"-nobody", "note")
	}
	return "", fmt.Errorf("there is no story %q", name)
}

// raceWithCue shows rule 1: a canceled call returns what has happened.
func raceWithCue(o *reprise.Orchestration, name string) (string, error) {
	call := slowStep.Start(o, name)
	winner, err := reprise.Race(o, call, Cue.Receive(o))
	return fmt.Sprintf("winner:%d %s", winner, outcome(call.Await(o))), err
}

// leaveBlock shows rule 2: a scope waits for its call, and only then cancels its background work.
func leaveBlock(o *reprise.Orchestration, name string) (string, error) {
	var call reprise.Future[string]
	var background string
	err := o.Scope(func(o *reprise.Orchestration) error {
		o.Background(func(o *reprise.Orchestration) {
			err := o.Sleep(1000 * Delay)
			background = fmt.Sprintf("background:%s done:%t", outcome("", err), call.Done())
		})
		_, err := step.Call(o, "reserve")
		call = slowStep.Start(o, name)
		return err
	})
	if err != nil {
		return "", err
	}
	return background + " " + outcome(call.Await(o)), nil
}

// carryMessages shows rule 3: events and updates keep their order. After a cue, the first execution continues as new.
// After another one, the reader takes four messages.
func carryMessages(o *reprise.Orchestration, reader bool) (string, error) {
	Put.Check(o, func(int) error { return nil })
	if _, err := Cue.Await(o); err != nil {
		return "", err
	}
	if !reader {
		return "", Story.ContinueAsNew(o, "reader")
	}
	var seen []string
	for range 4 {
		put, note := Put.Receive(o), Note.Receive(o)
		winner, err := reprise.Race(o, put, note)
		if err != nil {
			return "", err
		}
		if winner == 1 {
			seen = append(seen, outcome(note.Await(o)))
			continue
		}
		asked, err := put.Await(o)
		if err != nil {
			return "", err
		}
		seen = append(seen, fmt.Sprint("put:", asked.In))
		asked.Reply(len(seen), nil)
	}
	return strings.Join(seen, " "), nil
}

// nestLimits shows rule 4: only the code that has set a time limit gets the timeout.
func nestLimits(o *reprise.Orchestration, limit time.Duration) string {
	var inner error
	outer := o.Within(limit, func(o *reprise.Orchestration) error {
		inner = o.Within(1000*Delay, (*reprise.Orchestration).WaitUntilCanceled)
		return inner
	})
	return outcome("inner:", inner) + outcome(" outer:", outer)
}

// tryAnother is a saga that undoes its slow step at a cue, and takes another one. It then waits for a [Note].
func tryAnother(o *reprise.Orchestration) (err error) {
	var saga reprise.Saga
	defer saga.Compensate(o, &err)
	if _, err := reprise.Step(o, &saga, bookStep, undoStep, "reserve").Await(o); err != nil {
		return err
	}
	slow := reprise.Step(o, &saga, slowStep, undoStep, "late")
	if _, err := Cue.Await(o); err != nil {
		return err
	}
	if err := saga.Undo(o, slow); err != nil {
		return err
	}
	if _, err := reprise.Step(o, &saga, bookStep, undoStep, "ship").Await(o); err != nil {
		return err
	}
	_, err = Note.Await(o)
	return err
}

// chargeOrApologize has a step after its failure, so a rewind needs a decision.
func chargeOrApologize(o *reprise.Orchestration) (string, error) {
	charged, declined := step.Call(o, "charge")
	if err := Tracking.Publish(o, "tried"); err != nil {
		return "", err
	}
	if declined != nil {
		if _, err := bookStep.Call(o, "apology"); err != nil {
			return "", err
		}
	}
	return charged, declined
}

// outcome appends the kinds of an error to a result. The text of the error may differ between releases.
func outcome(result string, err error) string {
	var kinds []string
	for _, kind := range []struct {
		name string
		err  error
	}{{"canceled", reprise.ErrCanceled}, {"timeout", reprise.ErrTimeout}, {"unknown", reprise.ErrOutcomeUnknown}, {"not-begun", reprise.ErrNotBegun}} {
		if errors.Is(err, kind.err) {
			kinds = append(kinds, kind.name)
		}
	}
	return result + strings.Join(kinds, "+")
}
