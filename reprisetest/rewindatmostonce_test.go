//go:build long

package reprisetest_test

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

// The bank has no idempotency keys, so each call that reaches it pays.
func TestRewindRepeatsNoActivityThatRunsAtMostOnce(t *testing.T) {
	var (
		outer = reprise.NewOrchestrator[string, string]("outer")
		order = reprise.NewOrchestrator[string, string]("order")
		pay   = reprise.NewActivity[string, string]("pay", reprise.AtMostOnce(), reprise.Timeout(10*time.Minute))
	)
	for trouble, want := range map[string]struct {
		refused  bool
		payments int32 // in the end
	}{
		"lost answer":   {true, 2},
		"timeout":       {true, 2},
		"crash":         {true, 2},
		"still running": {true, 2},
		"declined":      {false, 1},
		"a later error": {false, 1},
	} {
		for _, root := range []reprise.Orchestrator[string, string]{order, outer} {
			t.Run(trouble+"/"+root.Name(), func(t *testing.T) {
				bothWays(t, func(t *testing.T, start starter) {
					var payments atomic.Int32
					var mended atomic.Bool
					hangs := make(chan struct{})
					r := reprise.NewRegistry()
					reprise.Bind(r, pay, func(ctx context.Context, _ string) (string, error) {
						if trouble == "declined" && !mended.Load() {
							return "", reprise.NewError("refused", "declined")
						}
						switch payments.Add(1); {
						case mended.Load(), trouble == "a later error":
							return "", nil
						case trouble == "lost answer":
							return "", reprise.ErrOutcomeUnknown
						}
						close(hangs)
						<-ctx.Done()
						return "", ctx.Err()
					})
					reprise.Bind(r, outer, func(o *reprise.Orchestration, in string) (string, error) { return order.Call(o, in) })
					reprise.Bind(r, order, func(o *reprise.Orchestration, in string) (string, error) {
						paid := pay.Start(o, in)
						//reprisevet:ignore it stands for a release with a fix
						buggy := func() bool { return !mended.Load() && (trouble == "still running" || trouble == "a later error") }
						if err := o.Sleep(time.Minute); buggy() {
							return "", errors.Join(err, errors.New("a bug"))
						}
						return paid.Await(o)
					})
					site, ctx := start(t, r), t.Context()
					if _, err := client.Run(ctx, site.Client(), root, "5", client.WithID("order")); err != nil {
						t.Fatal(err)
					}
					if trouble == "crash" {
						<-hangs
						site.killCode()
					}
					c := site.Client()
					if in, err := c.Wait(ctx, "order"); in.Status != history.Failed {
						t.Fatalf("got %v, %v; want a failure", in.Status, err)
					}
					mended.Store(true)
					err := c.Rewind(ctx, "order", "")
					if want.refused {
						if !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), `"pay" is to run at most once`) {
							t.Fatalf("got %v, want a refusal", err)
						}
						if why, err := c.Why(ctx, "order"); err != nil || !strings.Contains(why.String(), "at most once") || !strings.Contains(fmt.Sprint(why.Plan), "pay") {
							t.Errorf("why says %v, %v", why, err)
						}
						repeats := history.Undone("").AllowRepeats()
						if plan, err := c.Preview(ctx, "order", client.Change{Action: history.Rewind, Undone: repeats}); err != nil ||
							!strings.Contains(fmt.Sprint(plan.Consequences), `effect: "pay".`) {
							t.Errorf("the dry run says %q, %v", plan.Consequences, err)
						}
						err = c.RewindWith(ctx, "order", client.RewindOptions{Undone: repeats})
					}
					if in, waitErr := c.Wait(ctx, "order"); in.Status != history.Completed || payments.Load() != want.payments {
						t.Errorf("%v with %d payments, want %d; %v, %v", in.Status, payments.Load(), want.payments, err, waitErr)
					}
				})
			})
		}
	}
}

func TestRewindStartsNoPurgedChildAnew(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		w := newKiosk(t, start, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			_, err := kioskChild.Call(o, "pay", reprise.ChildID("child"))
			return err
		}, "pay?")
		w.fails(kioskOuter, "")
		if _, err := w.Client().Purge(t.Context(), "child"); err != nil {
			t.Fatal(err)
		}
		w.breaks()
		w.refused(w.rewind(""), `"child" does not exist`)
		if why, err := w.Client().Why(t.Context(), "order"); err != nil || !strings.Contains(fmt.Sprint(why.Advice), "--allow-repeats") {
			t.Errorf("why says %v, %v", why, err)
		}
		w.ends("order", w.rewind(history.Undone("").AllowRepeats()), history.Completed, "pay")
	})
}

// The parent has no failed end of its own, and the failure of the child looks like a refused start.
func TestRewindMindsThePurgedChildOfATerminatedRun(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		middle := reprise.NewOrchestrator[string, string]("middle")
		waits := reprise.NewOrchestrator[string, string]("waits")
		pays := reprise.NewOrchestrator[string, string]("pays")
		r := reprise.NewRegistry()
		reprise.Bind(r, waits, func(o *reprise.Orchestration, in string) (string, error) { return in, o.Sleep(time.Hour) })
		reprise.Bind(r, pays, func(o *reprise.Orchestration, in string) (string, error) {
			if _, err := kioskDo.Call(o, in); err != nil {
				return "", err
			}
			return kioskChild.Call(o, "ship", reprise.ChildID("order"))
		})
		reprise.Bind(r, middle, func(o *reprise.Orchestration, in string) (string, error) {
			waits.Start(o, in) // so the rewind goes back to the failure
			_, err := pays.Call(o, in, reprise.ChildID("child"))
			return "", errors.Join(err, o.Sleep(time.Hour))
		})
		w := newKioskIn(r, t, start, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			_, err := middle.Call(o, "pay", reprise.ChildID("middle"))
			return err
		})
		_, err := client.Run(t.Context(), w.Client(), kioskOrder, reprise.None{}, client.WithID("order"))
		time.Sleep(time.Minute) // of simulated time, until the child has failed
		w.ends("order", errors.Join(err, w.Client().Terminate(t.Context(), "middle", nil)), history.Failed, "pay")
		if _, err := w.Client().Purge(t.Context(), "child"); err != nil {
			t.Fatal(err)
		}
		w.refused(w.decide(history.RunAgain, waits.Name()), `"child" does not exist`)
	})
}

func TestRewindStartsAChildThatItsQueueHasRefused(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		till := reprise.NewQueue("till", reprise.PerKey(1), reprise.RefuseWhenFull())
		hold := reprise.NewOrchestrator[string, string]("hold")
		r := reprise.NewRegistry()
		reprise.Bind(r, hold, func(o *reprise.Orchestration, in string) (string, error) { return in, o.Sleep(time.Minute) })
		w := newKioskIn(r, t, start, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			_, err := kioskChild.Call(o, "pay", reprise.InQueue(till, "a"))
			return err
		})
		_, err := client.Run(t.Context(), w.Client(), hold, "", client.WithID("hold"), client.InQueue(till, "a"))
		w.fails(kioskOrder, "")
		w.ends("hold", err, history.Completed, "")
		w.ends("order", w.rewind(""), history.Completed, "pay")
	})
}
