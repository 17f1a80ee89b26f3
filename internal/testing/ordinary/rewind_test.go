package ordinary

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// badDay has a bug and a slow carrier, until both are repaired.
type badDay struct {
	*agency
	saga     *reprise.Saga
	repaired *atomic.Bool
	ship     reprise.Activity[string, none]
	delivery reprise.Orchestrator[string, none]
}

// failBeside comes to the bug while work runs.
func (b badDay) failBeside(o *orch, work reprise.Future[none]) error {
	if err := o.Sleep(time.Second); err != nil {
		return err
	}
	//reprisevet:ignore it stands for a deployment
	if !b.repaired.Load() {
		return errors.New("a bug")
	}
	return errorOf(work.Await(o))
}

func TestOneRewindAfterTheRepairCompletesTheRun(t *testing.T) {
	for name, c := range map[string]struct {
		code func(badDay, *orch) error
		// refusal is that of a rewind without the choice.
		choice                  history.Undone
		refusal, calls, toCheck string
		overtaken               bool // a step has begun after the parcel
	}{
		"bug beside an activity": {calls: "[parcel]", code: func(b badDay, o *orch) error { return b.failBeside(o, b.ship.Start(o, "parcel")) }},
		"bug beside a success":   {calls: "[late]", code: func(b badDay, o *orch) error { return b.failBeside(o, b.ship.Start(o, "late")) }},
		"bug beside a child":     {calls: "[parcel]", code: func(b badDay, o *orch) error { return b.failBeside(o, b.delivery.Start(o, "parcel")) }},
		"bug in a scope": {overtaken: true, calls: "[late parcel]", code: func(b badDay, o *orch) error {
			outer := b.ship.Start(o, "parcel")
			if err := o.Scope(func(o *orch) error { return b.failBeside(o, b.ship.Start(o, "late")) }); err != nil {
				return err
			}
			return errorOf(outer.Await(o))
		}},
		"bug in a saga": {overtaken: true, choice: history.KeepUndone, refusal: "has undone", calls: "[+room -room parcel]", code: func(b badDay, o *orch) error {
			parcel := b.ship.Start(o, "parcel")
			return errors.Join(b.step(o, b.saga, "room"), b.failBeside(o, parcel))
		}},
		"cleanup after the bug": {calls: "[+lease -lease]", code: func(b badDay, o *orch) error {
			o.Background(func(o *orch) {
				_ = o.WaitUntilCanceled()
				_ = o.Shielded(func(o *orch) error { return errorOf(b.Unbook.Call(o, "lease")) })
			})
			return b.failBeside(o, b.Book.Start(o, "lease"))
		}},
		"cleanup by a message": {calls: "[late]", code: func(b badDay, o *orch) error {
			o.Background(func(o *orch) {
				_ = o.WaitUntilCanceled()
				_ = o.Shielded(func(o *orch) error {
					return reprise.NewEvent[none]("free").Send(o, "next", none{})
				})
			})
			return b.failBeside(o, b.ship.Start(o, "late"))
		}},
		"timeout behind an own error": {calls: "[parcel]", code: func(b badDay, o *orch) error {
			if _, err := b.ship.Call(o, "parcel", reprise.Timeout(time.Second), reprise.Retry(1, 0)); err != nil {
				return errors.New("not shipped")
			}
			return nil
		}},
		"step that acts after its undo": {choice: history.RedoUndone, refusal: "has undone", calls: "[-late late late]",
			toCheck: `the outcome of activity "ship" of an earlier execution is unknown`, code: func(b badDay, o *orch) error {
				b.saga.Grace = time.Second
				return b.failBeside(o, reprise.Step(o, b.saga, b.ship, b.Unbook, "late"))
			}},
	} {
		t.Run(name, func(t *testing.T) {
			simulated(t, func(t *testing.T, r *registry) {
				b := badDay{agency: newAgency(r, 0), repaired: new(atomic.Bool)}
				b.ship = activity(r, "ship", func(ctx context.Context, what string) (none, error) {
					if !b.repaired.Load() {
						<-ctx.Done()
						if time.Sleep(5 * time.Second); what != "late" {
							return none{}, ctx.Err()
						}
					}
					b.calls.add(what)
					return none{}, nil
				})
				b.delivery = orchestrator(r, "delivery", func(o *orch, what string) (none, error) { return b.ship.Call(o, what) })
				order := orchestrator(r, "order", func(o *orch, _ none) (_ none, err error) {
					own := b
					own.saga = new(reprise.Saga)
					defer own.saga.Compensate(o, &err)
					return none{}, c.code(own, o)
				})
				cl := start(t, r)
				run(t, cl, order, "a", none{})
				time.Sleep(time.Minute)
				if b.repaired.Store(true); c.refusal != "" {
					if err := cl.Rewind(t.Context(), "a", ""); !strings.Contains(fmt.Sprint(err), c.refusal) {
						t.Fatalf("got %v, want a refusal with %q", err, c.refusal)
					}
				}
				opts := withRedos(t, cl, client.RewindOptions{Undone: c.choice})
				if c.overtaken {
					opts.Guard = opts.Guard.With(history.Decision{Choice: history.RunAgain, Step: "ship"})
				}
				must(t, cl.RewindWith(t.Context(), "a", opts))
				time.Sleep(time.Minute)
				expect(t, "the run", describe(cl, "a"), "Completed, 0 untaken")
				expect(t, "calls", b.calls.all(), c.calls)
				expect(t, "to check", history.DescribeSteps(get(cl.Status(t.Context(), "a"))(t).ToCheck), c.toCheck)
			})
		})
	}
}

func TestARewindForAnUndoDoesNotWidenTheNextOne(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		b := badDay{agency: newAgency(r, 0), repaired: new(atomic.Bool)}
		var up atomic.Bool
		flaky := activity(r, "flaky", func(_ context.Context, what string) (none, error) {
			if !up.Load() {
				return none{}, reprise.NonRetryable(errors.New("no " + what))
			}
			b.calls.add(what)
			return none{}, nil
		})
		order := orchestrator(r, "order", func(o *orch, _ none) (_ none, err error) {
			if _, err := flaky.Call(o, "coupon"); errors.Is(err, reprise.ErrCanceled) {
				return none{}, err
			}
			if err := o.Sleep(time.Second); err != nil {
				return none{}, err
			}
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			return none{}, b.failBeside(o, reprise.Step(o, &saga, b.Book, flaky, "room"))
		})
		c := start(t, r)
		run(t, c, order, "a", none{})
		time.Sleep(time.Minute)
		up.Store(true)
		must(t, c.Rewind(t.Context(), "a", ""))
		time.Sleep(time.Minute)
		b.repaired.Store(true)
		must(t, c.RewindWith(t.Context(), "a", withRedos(t, c, client.RewindOptions{Undone: history.RedoUndone})))
		time.Sleep(time.Minute)
		expect(t, "the run", describe(c, "a"), "Completed, 0 untaken")
		expect(t, "calls", b.calls.all(), "[+room room +room]")
	})
}
