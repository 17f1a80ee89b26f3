//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// A duration counts from its call, however long the local activities before it have taken.

func TestPausesCountFromTheEndOfALocalActivity(t *testing.T) {
	lookup := reprise.NewActivity[int, int]("lookup", reprise.Local(), reprise.Timeout(time.Minute))
	for name, code := range map[string]func(*reprise.Orchestration) error{
		"sleep": func(o *reprise.Orchestration) error {
			for range 2 {
				if _, err := lookup.Call(o, 1); errors.Is(err, reprise.ErrCanceled) {
					return err
				}
				if err := o.Sleep(time.Second); err != nil {
					return err
				}
			}
			return nil
		},
		"back-off": func(o *reprise.Orchestration) error {
			_, _ = lookup.Call(o, 1, reprise.Retry(2, time.Second))
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var began, ended []time.Time
				r := with(func(o *reprise.Orchestration, _ int) (any, error) { return nil, code(o) })
				reprise.Bind(r, lookup, func(context.Context, int) (int, error) {
					began = append(began, time.Now())
					time.Sleep(900 * time.Millisecond)
					ended = append(ended, time.Now())
					return 0, reprise.NewError("refused", "busy")
				})
				if _, err := client.Execute(t.Context(), start(t, r).Client(), test, 0); err != nil || len(began) != 2 {
					t.Fatalf("%d attempts, %v", len(began), err)
				}
				if pause := began[1].Sub(ended[0]); pause < time.Second {
					t.Errorf("the pause of a second has lasted %v", pause)
				}
			})
		})
	}
}

// An order looks up 300 prices, in 20 ms each. Then its payment has five seconds, and needs one.
func TestLimitsCountFromTheEndOfLocalActivities(t *testing.T) {
	const limit = 5 * time.Second
	price, pay := reprise.NewActivity[int, int]("price", reprise.Local()), reprise.NewActivity[int, int]("pay")
	payment := reprise.NewOrchestrator[int, int]("payment")
	for name, limited := range map[string]func(*reprise.Orchestration) (int, error){
		"WithTimeout": func(o *reprise.Orchestration) (int, error) { return reprise.WithTimeout(o, limit, pay.Start(o, 1)) },
		"Within": func(o *reprise.Orchestration) (n int, err error) {
			err = o.Within(limit, func(o *reprise.Orchestration) (err error) { n, err = pay.Call(o, 1); return err })
			return n, err
		},
		"ScheduleToClose": func(o *reprise.Orchestration) (int, error) { return pay.Call(o, 1, reprise.ScheduleToClose(limit)) },
		"ScheduleToStart": func(o *reprise.Orchestration) (int, error) { return pay.Call(o, 1, reprise.ScheduleToStart(limit)) },
		"child":           func(o *reprise.Orchestration) (int, error) { return payment.Call(o, 1, reprise.Timeout(limit)) },
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				r := with(func(o *reprise.Orchestration, items int) (any, error) {
					for item := range items {
						if _, err := price.Call(o, item); err != nil {
							return nil, err
						}
					}
					return limited(o)
				})
				reprise.Bind(r, price, func(context.Context, int) (int, error) { time.Sleep(20 * time.Millisecond); return 0, nil })
				reprise.Bind(r, pay, func(ctx context.Context, _ int) (int, error) { time.Sleep(time.Second); return 0, ctx.Err() })
				reprise.Bind(r, payment, func(o *reprise.Orchestration, n int) (int, error) { return pay.Call(o, n) })
				if _, err := client.Execute(t.Context(), start(t, r).Client(), test, 300); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
