package reprisetest_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

func TestUndoWaitsForFunctionsBelowAChild(t *testing.T) {
	nested, timeout := reprise.NewOrchestrator[string, int]("nested"), reprise.Timeout(time.Second)
	for name, c := range map[string]struct {
		levels  string // one character each
		options []reprise.ActivityOption
		grace   time.Duration
	}{
		"local in a child":      {".", []reprise.ActivityOption{timeout, reprise.Local()}, 6 * time.Second},
		"local in a grandchild": {"..", []reprise.ActivityOption{timeout, reprise.Local()}, 6 * time.Second},
		"timed out":             {"..", []reprise.ActivityOption{timeout}, 0},
		"canceled":              {"...", nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var b graceBank
				r := b.registry(func(o *reprise.Orchestration, in string) (_ int, err error) {
					saga := reprise.Saga{Grace: c.grace}
					defer saga.Compensate(o, &err)
					return reprise.Step(o, &saga, nested, graceRefund, in).Await(o)
				})
				reprise.Bind(r, nested, func(o *reprise.Orchestration, levels string) (int, error) {
					if len(levels) > 1 {
						return nested.Call(o, levels[1:])
					}
					return graceCharge.Call(o, "slow", c.options...)
				})
				n := start(t, r)
				began := time.Now()
				_, err := client.Execute(t.Context(), n.Client(), graceOrder, c.levels, client.WithTimeout(2*time.Second))
				if got, took := strings.Join(b.read(), " "), time.Since(began); got != "begin end refund" || took >= reprise.DefaultGrace {
					t.Errorf("got %q after %v of simulated time; error: %v", got, took, err)
					time.Sleep(5 * time.Second)
				}
			})
		})
	}
}

func TestErrNotBegunDoesNotSpreadToOtherSteps(t *testing.T) {
	half, nowhere := reprise.NewOrchestrator[string, int]("half"), reprise.OnNodes("no=node")
	for name, code := range map[string]func(*reprise.Orchestration) (int, error){
		"child returns it": func(o *reprise.Orchestration) (int, error) { return half.Call(o, "ok") },
		"cause of a cancellation": func(o *reprise.Orchestration) (int, error) {
			runs := graceCharge.Start(o, "slow")
			_, err := graceCharge.Call(o, "ok", nowhere, reprise.ScheduleToStart(time.Second))
			o.Cancel(err)
			reprise.AwaitEnd(o, 0, runs)
			return runs.Await(o)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var b graceBank
				r := b.registry(func(o *reprise.Orchestration, _ string) (int, error) {
					_, err := code(o)
					if errors.Is(err, reprise.ErrNotBegun) || !errors.Is(err, reprise.ErrTimeout) {
						return 0, err
					}
					return 0, nil
				})
				reprise.Bind(r, half, func(o *reprise.Orchestration, in string) (int, error) {
					_, _ = graceCharge.Call(o, in)
					return 0, o.Within(time.Second, func(o *reprise.Orchestration) error {
						waits := graceCharge.Start(o, in, nowhere)
						reprise.AwaitEnd(o, 0, waits)
						_, err := waits.Await(o)
						return err
					})
				})
				if _, err := client.Execute(t.Context(), start(t, r).Client(), graceOrder, ""); err != nil || len(b.read()) == 0 {
					t.Errorf("after %q, the step has the error %v", b.read(), err)
				}
			})
		})
	}
}

func TestUndoWaitsForWhatACompletedChildLeft(t *testing.T) {
	lenient := reprise.NewOrchestrator[string, int]("lenient")
	bothWays(t, func(t *testing.T, start starter) {
		var b graceBank
		r := b.registry(func(o *reprise.Orchestration, in string) (_ int, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			_, err = reprise.Step(o, &saga, lenient, graceRefund, in).Await(o)
			return 0, errors.Join(err, errors.New("sold out"))
		})
		reprise.Bind(r, lenient, func(o *reprise.Orchestration, in string) (int, error) {
			n, _ := graceCharge.Call(o, in, reprise.Timeout(time.Second))
			return n, nil
		})
		_, err := client.Execute(t.Context(), start(t, r).Client(), graceOrder, "slow")
		if got := strings.Join(b.read(), " "); got != "begin end refund" {
			t.Errorf("got %q; error: %v", got, err)
			time.Sleep(5 * time.Second) // until the function has returned
		}
	})
}
