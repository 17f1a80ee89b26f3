//go:build long

package reprisetest_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// A loop in the background takes a repayment, and the month ends while the bank is at work.
func TestTheWorkOnAMessageReachesTheNextExecution(t *testing.T) {
	type loan struct{ Month, Cents int }
	month, repaid := reprise.NewOrchestrator[*loan, int]("month"), reprise.NewEvent[int]("repaid")
	record := reprise.NewActivity[string, reprise.None]("record")
	bothWays(t, func(t *testing.T, start starter) {
		var bank graceBank
		r := reprise.NewRegistry()
		reprise.Bind(r, record, reprise.NoOutput(func(_ context.Context, what string) error {
			time.Sleep(3 * time.Second) // simulated; the month ends meanwhile
			bank.note(what)
			return nil
		}))
		reprise.Bind(r, month, func(o *reprise.Orchestration, l *loan) (int, error) {
			if l.Month > 0 {
				return l.Cents, nil
			}
			o.Background(func(o *reprise.Orchestration) {
				for cents, err := repaid.Await(o); err == nil; cents, err = repaid.Await(o) {
					for _, step := range []string{"debit", "book"} {
						if _, err := reprise.WithTimeout(o, time.Hour, record.Start(o, step)); err != nil || o.Sleep(time.Second) != nil {
							return
						}
					}
					l.Cents -= cents
				}
			})
			if err := o.Sleep(2 * time.Second); err != nil {
				return 0, err
			}
			l.Month++
			return 0, month.ContinueAsNew(o, l)
		})
		c := start(t, r).Client()
		run, err := client.Run(t.Context(), c, month, &loan{Cents: 1000})
		mustSucceed(t, err)
		mustSucceed(t, client.Raise(t.Context(), c, run.ID(), repaid, 100))
		if left, err := run.Result(t.Context()); left != 900 || err != nil || strings.Join(bank.read(), " ") != "debit book" {
			t.Errorf("%d are left after the steps %q; %v", left, bank.read(), err)
		}
	})
}

func TestWorkOnAMessageInTheBackgroundIsNamedIfItIsCutOff(t *testing.T) {
	month, repaid := reprise.NewOrchestrator[reprise.None, reprise.None]("month"), reprise.NewEvent[int]("repaid")
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, month, func(o *reprise.Orchestration, none reprise.None) (reprise.None, error) {
			o.Background(func(o *reprise.Orchestration) {
				if _, err := repaid.Await(o); err == nil {
					_ = o.Sleep(time.Hour)
				}
			})
			return none, o.Sleep(time.Minute)
		})
		c := start(t, r).Client()
		run, err := client.Run(t.Context(), c, month, reprise.None{})
		mustSucceed(t, err)
		mustSucceed(t, client.Raise(t.Context(), c, run.ID(), repaid, 100))
		_, err = run.Result(t.Context())
		mustSucceed(t, err)
		if in, err := run.Status(t.Context()); err != nil || len(in.ToCheck) != 1 || !strings.Contains(in.ToCheck[0].Step, "repaid") {
			t.Errorf("the steps to check are %v; %v", in.ToCheck, err)
		}
	})
}

// The coroutine that changes the state is not the one that has taken the message, or it is waiting for another.
func TestNextInputHasTheWorkOnAMessage(t *testing.T) {
	type loan struct{ Month, Cents int }
	month, repaid := reprise.NewOrchestrator[*loan, int]("month"), reprise.NewEvent[int]("repaid")
	record := reprise.NewActivity[string, reprise.None]("record")
	book := func(o *reprise.Orchestration, l *loan, cents int) {
		if _, err := record.Call(o, "payment"); err == nil {
			l.Cents -= cents
		}
	}
	for name, begin := range map[string]func(*reprise.Orchestration, *loan){
		"handed to a coroutine": func(o *reprise.Orchestration, l *loan) {
			if cents, err := repaid.Await(o); err == nil {
				o.Go(func(o *reprise.Orchestration) { book(o, l, cents) })
			}
		},
		"waiting in the background": func(o *reprise.Orchestration, l *loan) {
			ready := false
			o.Go(func(o *reprise.Orchestration) {
				_, err := record.Call(o, "load")
				ready = err == nil
			})
			o.Background(func(o *reprise.Orchestration) {
				if cents, err := repaid.Await(o); err == nil && o.WaitUntil(func() bool { return ready }) == nil {
					book(o, l, cents)
				}
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				r := reprise.NewRegistry()
				reprise.Bind(r, record, reprise.NoOutput(func(context.Context, string) error {
					time.Sleep(3 * time.Second) // simulated; it outlasts the month
					return nil
				}))
				reprise.Bind(r, month, func(o *reprise.Orchestration, l *loan) (int, error) {
					if l.Month > 0 {
						return l.Cents, nil
					}
					begin(o, l)
					if err := o.Sleep(2 * time.Second); err != nil {
						return 0, err
					}
					l.Month++
					return 0, month.ContinueAsNew(o, l)
				})
				c := start(t, r).Client()
				run, err := client.Run(t.Context(), c, month, &loan{Cents: 1000})
				mustSucceed(t, err)
				mustSucceed(t, client.Raise(t.Context(), c, run.ID(), repaid, 100))
				if left, err := run.Result(t.Context()); left != 900 || err != nil {
					t.Errorf("%d cents are left, %v; want 900", left, err)
				}
			})
		})
	}
}
