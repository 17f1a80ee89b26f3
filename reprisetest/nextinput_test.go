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

// Each round gets a repayment of 100 cents, and ends while a coroutine runs.
func TestWhichChangesReachTheNextInput(t *testing.T) {
	type loan struct {
		Round, Cents, Unmailed int
		Address                string
	}
	round := reprise.NewOrchestrator[*loan, loan]("round")
	mail := reprise.NewActivity[string, reprise.None]("mail")
	repaid, moved := reprise.NewEvent[int]("repaid"), reprise.NewEvent[string]("moved")
	followMoves := func(o *reprise.Orchestration, l *loan) {
		for err := error(nil); err == nil; {
			l.Address, err = moved.Await(o)
		}
	}
	handOver := func(o *reprise.Orchestration, l *loan) error {
		payments := reprise.NewChannel[int](1)
		o.Go(func(o *reprise.Orchestration) {
			for cents, err := payments.Receive(o); err == nil; cents, err = payments.Receive(o) {
				l.Cents -= cents
			}
		})
		cents, err := repaid.Await(o)
		if err != nil {
			return err
		}
		return payments.Send(o, cents)
	}
	book := func(l *loan, first func(*reprise.Orchestration)) func(*reprise.Orchestration) {
		return func(o *reprise.Orchestration) {
			for cents, err := repaid.Await(o); err == nil; cents, err = repaid.Await(o) {
				first(o)
				l.Cents -= cents
			}
		}
	}
	for name, c := range map[string]struct {
		code func(*reprise.Orchestration, *loan) error
		want loan
	}{
		"not the change before a refused step": {
			func(o *reprise.Orchestration, l *loan) error {
				o.Go(func(o *reprise.Orchestration) {
					for err := error(nil); err == nil && l.Unmailed > 0; {
						l.Unmailed--
						_, err = mail.Call(o, l.Address)
					}
				})
				return o.Sleep(2 * time.Second)
			},
			loan{1, 1000, 2, "Main Street"},
		},
		"not the empty value of a wait that has ended": {
			func(o *reprise.Orchestration, l *loan) error {
				o.Go(func(o *reprise.Orchestration) { followMoves(o, l) })
				mail.Start(o, l.Address)
				return o.Sleep(2 * time.Second)
			},
			loan{1, 1000, 3, "Main Street"},
		},
		"not that value beside a coroutine that is done with its message": {
			func(o *reprise.Orchestration, l *loan) error {
				o.Go(func(o *reprise.Orchestration) { followMoves(o, l) })
				return errors.Join(handOver(o, l), o.Sleep(2*time.Second))
			},
			loan{1, 900, 3, "Main Street"},
		},
		"not that value beside a coroutine that has only followed a message": {
			func(o *reprise.Orchestration, l *loan) error {
				o.Go(func(o *reprise.Orchestration) { followMoves(o, l) })
				_, err := repaid.Await(o)
				o.Go(func(o *reprise.Orchestration) { _, _ = mail.Call(o, l.Address) })
				return errors.Join(err, o.WaitUntil(func() bool { return l.Unmailed < 10 }))
			},
			loan{1, 1000, 3, "Main Street"},
		},
		"not the change before the refused step of another coroutine": {
			func(o *reprise.Orchestration, l *loan) error {
				_, err := repaid.Await(o)
				o.Go(func(o *reprise.Orchestration) {
					if _, err := mail.Call(o, l.Address); err == nil {
						l.Unmailed--
						o.Go(func(o *reprise.Orchestration) { _, _ = mail.Call(o, l.Address) })
					}
				})
				return errors.Join(err, o.WaitUntil(func() bool { return l.Unmailed < 10 }))
			},
			loan{1, 1000, 3, "Main Street"},
		},
		"not the change of a race's loser": {
			func(o *reprise.Orchestration, l *loan) error {
				_, err := repaid.Await(o)
				done := reprise.NewChannel[reprise.None](2)
				o.Go(func(o *reprise.Orchestration) {
					if _, err := mail.Call(o, l.Address); err == nil {
						l.Address = "Slow Street"
						_ = done.Send(o, reprise.None{}) // nobody waits for it
					}
				})
				o.Go(func(o *reprise.Orchestration) {
					l.Address = "Fast Street"
					_ = done.Send(o, reprise.None{}) // the channel has room
				})
				_, waitErr := done.Receive(o)
				return errors.Join(err, waitErr)
			},
			loan{1, 1000, 3, "Fast Street"},
		},
		"the work on a message that has waited for a lock": {
			func(o *reprise.Orchestration, l *loan) error {
				var mu reprise.Mutex
				if err := mu.Lock(o); err != nil {
					return err
				}
				defer mu.Unlock()
				o.Go(func(o *reprise.Orchestration) {
					for cents, err := repaid.Await(o); err == nil && mu.Lock(o) == nil; cents, err = repaid.Await(o) {
						l.Cents -= cents
						mu.Unlock()
					}
				})
				return o.Sleep(2 * time.Second)
			},
			loan{1, 900, 3, "Main Street"},
		},
		"the work on a message whose step has timed out": {
			func(o *reprise.Orchestration, l *loan) error {
				o.Go(book(l, func(o *reprise.Orchestration) {
					if o.Within(2500*time.Millisecond, func(o *reprise.Orchestration) error { return o.Sleep(time.Minute) }) != nil {
						l.Unmailed++
					}
				}))
				return o.Sleep(2 * time.Second)
			},
			loan{1, 900, 4, "Main Street"},
		},
		"the work on a message that has waited for its block": {
			func(o *reprise.Orchestration, l *loan) error {
				o.Go(book(l, func(o *reprise.Orchestration) {
					if o.Scope(func(o *reprise.Orchestration) error { mail.Start(o, l.Address); return nil }) == nil {
						l.Unmailed--
					}
				}))
				return o.Sleep(2 * time.Second)
			},
			loan{1, 900, 2, "Main Street"},
		},
		"the work on a message that needs no call": {
			func(o *reprise.Orchestration, l *loan) error {
				cents, err := repaid.Await(o)
				o.Go(func(*reprise.Orchestration) { l.Cents -= cents })
				return err
			},
			loan{1, 900, 3, "Main Street"},
		},
		"the work on a message that has come through a channel": {
			handOver,
			loan{1, 900, 3, "Main Street"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				r := reprise.NewRegistry()
				reprise.Bind(r, mail, reprise.NoOutput(func(context.Context, string) error {
					time.Sleep(3 * time.Second) // simulated; it outlasts the round
					return nil
				}))
				reprise.Bind(r, round, func(o *reprise.Orchestration, l *loan) (loan, error) {
					if l.Round > 0 {
						return *l, nil
					}
					if err := c.code(o, l); err != nil {
						return loan{}, err
					}
					l.Round++
					return loan{}, round.ContinueAsNew(o, l)
				})
				api := start(t, r).Client()
				run, err := client.Run(t.Context(), api, round, &loan{Cents: 1000, Unmailed: 3, Address: "Main Street"})
				mustSucceed(t, err)
				mustSucceed(t, client.Raise(t.Context(), api, run.ID(), repaid, 100))
				if got, err := run.Result(t.Context()); got != c.want || err != nil {
					t.Errorf("the next input is %+v, %v; want %+v", got, err, c.want)
				}
			})
		})
	}
}

// The work ends after the call of ContinueAsNew, but before the function returns.
func TestWorkBeforeTheReturnReachesTheNextInput(t *testing.T) {
	type loan struct{ Round, Cents int }
	round, repaid := reprise.NewOrchestrator[*loan, loan]("round"), reprise.NewEvent[int]("repaid")
	linger := reprise.NewOrchestrator[reprise.None, reprise.None]("linger")
	for name, end := range map[string]func(*reprise.Orchestration, *reprise.WaitGroup, *loan) error{
		"in a deferred wait": func(o *reprise.Orchestration, work *reprise.WaitGroup, l *loan) error {
			defer func() { _ = work.Wait(o) }() // it only says that the loop was stopped
			return round.ContinueAsNew(o, l)
		},
		"while an inner block ends": func(o *reprise.Orchestration, _ *reprise.WaitGroup, l *loan) error {
			return o.Scope(func(o *reprise.Orchestration) error {
				linger.Start(o, reprise.None{})
				return round.ContinueAsNew(o, l)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				r := reprise.NewRegistry()
				reprise.Bind(r, linger, func(o *reprise.Orchestration, none reprise.None) (reprise.None, error) {
					return none, o.Sleep(time.Minute)
				})
				reprise.Bind(r, round, func(o *reprise.Orchestration, l *loan) (loan, error) {
					if l.Round > 0 {
						return *l, nil
					}
					var work reprise.WaitGroup
					work.Go(o, func(o *reprise.Orchestration) {
						for cents, err := repaid.Await(o); err == nil && o.Sleep(5*time.Second) == nil; cents, err = repaid.Await(o) {
							l.Cents -= cents
						}
					})
					if err := o.Sleep(2 * time.Second); err != nil {
						return loan{}, err
					}
					l.Round++
					return loan{}, end(o, &work, l)
				})
				api := start(t, r).Client()
				run, err := client.Run(t.Context(), api, round, &loan{Cents: 1000})
				mustSucceed(t, err)
				mustSucceed(t, client.Raise(t.Context(), api, run.ID(), repaid, 100))
				if got, err := run.Result(t.Context()); got != (loan{1, 900}) || err != nil {
					t.Errorf("the next input is %+v, %v; want 900 cents", got, err)
				}
			})
		})
	}
}

// A reminder is no work on a message, although the function has taken one before it has set the timer.
func TestAReminderDoesNotChangeTheNextInput(t *testing.T) {
	type loan struct{ Round, Cents int }
	round, opened := reprise.NewOrchestrator[*loan, loan]("round"), reprise.NewEvent[reprise.None]("opened")
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, round, func(o *reprise.Orchestration, l *loan) (loan, error) {
			if l.Round > 0 {
				return *l, nil
			}
			if _, err := opened.Await(o); err != nil {
				return loan{}, err
			}
			o.Go(func(o *reprise.Orchestration) {
				if o.Sleep(time.Second) == nil {
					l.Cents -= 100
					_ = o.Sleep(time.Hour) // the round ends before the change is complete
				}
			})
			if err := o.Sleep(time.Second / 2); err != nil {
				return loan{}, err
			}
			defer func() { _ = o.Sleep(time.Minute) }() // nothing cancels it
			l.Round++
			return loan{}, round.ContinueAsNew(o, l)
		})
		api := start(t, r).Client()
		run, err := client.Run(t.Context(), api, round, &loan{Cents: 1000})
		mustSucceed(t, err)
		mustSucceed(t, client.Raise(t.Context(), api, run.ID(), opened, reprise.None{}))
		if got, err := run.Result(t.Context()); got != (loan{1, 1000}) || err != nil {
			t.Errorf("the next input is %+v, %v; want 1000 cents", got, err)
		}
	})
}
