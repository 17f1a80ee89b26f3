package ordinary

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

func TestWorkOfMessagesAtTheEnd(t *testing.T) {
	const s = time.Second
	continues := func(o *orch) error { _ = o.Sleep(2 * s); return Story.ContinueAsNew(o, 1) }
	take := func(o *orch) { a, _ := Pay.Receive(o).Await(o); a.Reply(none{}, nil) }
	idle := func(o *orch) { _, _ = Removed.Await(o) }
	tell(t, map[string]story{
		"loser after update": {code: func(o *orch) error { take(o); return hotels(o) }, meanwhile: pays, end: "Completed 1m1s", effects: "book-ritz ask-savoy",
			toCheck: `the work of update "pay" was canceled before it had finished`},
		"loser at continue": {code: func(o *orch) error { _, _ = Approved.Await(o); _ = hotels(o); return continues(o) }, meanwhile: approves, end: "Completed 1m1s", effects: "book-ritz ask-savoy",
			toCheck: `the work of event "approved" of an earlier execution was canceled before it had finished`},
		"fee after update": {code: func(o *orch) error {
			take(o)
			o.Go(func(o *orch) {
				if o.Sleep(5*time.Minute) == nil {
					_ = steps(o, "late-fee")
				}
			})
			return steps(o, "paid")
		}, meanwhile: pays, end: "Completed 11s", effects: "paid"},
		"idle after update": {code: func(o *orch) error { take(o); o.Go(idle); return o.Sleep(s) }, meanwhile: pays, end: "Completed 2s"},
		"idle at continue":  {code: func(o *orch) error { _, _ = Approved.Await(o); o.Go(idle); return continues(o) }, meanwhile: approves, end: "Completed 3s"},
		"look between steps": {code: func(o *orch) error {
			o.Go(func(o *orch) {
				take(o)
				_ = steps(o, "debit")
				if _, stop, err := Removed.TryReceive(o); err == nil && !stop {
					_ = steps(o, "credit")
				}
			})
			return continues(o)
		}, meanwhile: pays, end: "Completed 11s", effects: "debit", toCheck: cut},
		"batch": {code: func(o *orch) error {
			o.Go(func(o *orch) {
				take(o)
				_, _ = reprise.WithTimeout(o, 5*s, Added.Receive(o))
				_ = steps(o, "flush")
			})
			return continues(o)
		}, meanwhile: pays, end: "Completed 2s", toCheck: cut},
		"worker born late": {code: func(o *orch) error {
			work := reprise.NewChannel[int](9)
			Pay.Handle(o, func(n int) (none, error) { return none{}, work.Send(o, n) })
			_ = steps(o, "setup")
			o.Go(func(o *orch) {
				for errorOf(work.Receive(o)) == nil && steps(o, "debit", "credit") == nil {
				}
			})
			return continues(o)
		}, meanwhile: pays, end: "Completed 30s", effects: "setup debit credit"},
		"deferred wait": {code: func(o *orch) error {
			var g reprise.WaitGroup
			defer g.Wait(o)
			g.Go(o, func(o *orch) { _, _ = reprise.WithTimeout(o, time.Minute, Approved.Receive(o)) })
			return Story.ContinueAsNew(o, 1)
		}, end: "Completed 0s"},
		"section at continue": {code: func(o *orch) error {
			o.Go(func(o *orch) {
				_ = reprise.Critical(o, reprise.Lock(purse), func(*reprise.Section) error {
					_ = steps(o, "debit")
					if _, err := reprise.WithTimeout(o, time.Minute, Approved.Receive(o)); err != nil {
						return err
					}
					return steps(o, "credit")
				})
			})
			return continues(o)
		}, meanwhile: approves, end: "Completed 20s", effects: "debit credit"},
		"until a canceled call is done": {code: func(o *orch) error {
			f := Heeding.Start(o, "a", reprise.NoEffect())
			_ = o.Sleep(s)
			f.Cancel(o)
			return o.WaitUntil(f.Done)
		}, end: "Completed 1s"},
		"NoEffect added": {code: func(o *orch) error {
			var opts []reprise.ActivityOption
			if deployed(o) {
				opts = append(opts, reprise.NoEffect())
			}
			err := inSaga(func(o *orch, _ *reprise.Saga) error { Heeding.Start(o, "read", opts...); return failAfter(o, s) })(o)
			if errors.Is(err, reprise.ErrOutcomeUnknown) {
				return say(o, "alert")
			}
			return nil
		}, end: "Completed 1s", effects: "pay -pay", toCheck: `the outcome of activity "heeding" is unknown`},
		"grace changed": {code: func(o *orch) error {
			err := inSaga(func(o *orch, g *reprise.Saga) error {
				if g.Grace = 20 * s; deployed(o) {
					g.Grace = 40 * s
				}
				reprise.Step(o, g, Deaf, Undo, "a")
				return failAfter(o, s)
			})(o)
			if errors.Is(err, reprise.ErrOutcomeUnknown) {
				return say(o, "alert")
			}
			return nil
		}, end: "Completed 21s", effects: "pay -a -pay a", toCheck: `the outcome of activity "deaf" is unknown`},
	})
}

func TestNoEventIsPolledAfterContinueAsNew(t *testing.T) {
	underEachRules(t, func(t *testing.T, r *registry) {
		count := func(o *orch, n *int) {
			o.Go(func(o *orch) {
				for o.Sleep(3*time.Second) == nil {
					if _, ok, _ := Approved.TryReceive(o); ok {
						*n++
					}
				}
			})
		}
		expect(t, "counted", twoRounds(t, r, func(o *orch, next func(int) error) error {
			n := 0
			count(o, &n)
			return o.Within(time.Hour, func(o *orch) error { Heeding.Start(o, "report"); return next(n) })
		}, func(o *orch, n int) int { count(o, &n); _ = o.Sleep(time.Minute); return n },
			func(c *client.Client) { raise(t, c, "story", Approved, none{}) }), "1")
	})
}

func TestOldRetryLoopIsRefunded(t *testing.T) {
	underOldRules(t, story{code: func(o *orch) (err error) {
		for range 3 {
			if err = steps(o, "charge"); err == nil {
				return nil
			}
		}
		if !errors.Is(err, reprise.ErrNotBegun) {
			return o.Shielded(func(o *orch) error { return steps(o, "refund") })
		}
		return nil
	}, meanwhile: cancels, end: "Completed 11s", effects: "charge refund"}.run)
}

// hotels lets two coroutines race. The loser is still asking when the winner has booked.
func hotels(o *orch) error {
	booked := false
	o.Go(func(o *orch) { booked = steps(o, "book-ritz") == nil })
	o.Go(func(o *orch) {
		if errorOf(Deaf.Call(o, "ask-savoy")) == nil {
			booked = steps(o, "book-savoy") == nil
		}
	})
	return o.WaitUntil(func() bool { return booked })
}

// cut is how the status names an update whose work has not survived continue-as-new.
const cut = `the work of update "pay" of an earlier execution was canceled before it had finished`

// deployed stands for a new release of the code. It is true in the last replay of a story.
//
//reprisevet:ignore the replay must differ from the first run
func deployed(o *orch) bool { return time.Since(o.Now()) > 100*time.Second }

func TestCoroutinesAfterAnUpdate(t *testing.T) {
	const named, oneHotel = `the work of update "pay" was canceled before it had finished`, "book-ritz ask-savoy"
	// after starts a coroutine when it has replied to an update, and then goes on with rest.
	after := func(work, rest func(*orch) error) func(*orch) error {
		return func(o *orch) error {
			asked, err := Pay.Receive(o).Await(o)
			if err != nil {
				return err
			}
			asked.Reply(none{}, nil)
			o.Go(func(o *orch) { _ = work(o) })
			return rest(o)
		}
	}
	transfer := func(between func(*orch) error) func(*orch) error {
		return func(o *orch) error {
			if err := errors.Join(steps(o, "debit"), between(o)); err != nil {
				return err
			}
			return steps(o, "credit")
		}
	}
	sleeps := func(d time.Duration) func(*orch) error { return func(o *orch) error { return o.Sleep(d) } }
	nothing := func(*orch) error { return nil }
	tell(t, map[string]story{
		"two steps": {after(transfer(nothing), nothing), pays, "Completed 21s", "debit credit", ""},
		"a pause":   {after(transfer(sleeps(time.Second)), nothing), pays, "Completed 11s", "debit", named},
		"a confirmation": {after(transfer(func(o *orch) error { return errorOf(Approved.Await(o)) }), nothing),
			pays, "Completed 11s", "debit", named},
		"a race in its own scope": {after(func(o *orch) error { return o.Scope(hotels) }, sleeps(20*time.Second)),
			pays, "Completed 1m1s", oneHotel, ""},
		"a reminder beside a call": {
			code: after(func(o *orch) error {
				if err := o.Sleep(30 * time.Second); err != nil {
					return err
				}
				return steps(o, "late-fee")
			}, func(o *orch) error { Deaf.Start(o, "mail"); return nil }),
			meanwhile: pays, end: "Completed 1m1s", effects: "mail",
		},
		"another update during a race": {
			code: func(o *orch) error {
				paid := false
				Pay.Handle(o, func(int) (none, error) { paid = true; return none{}, nil })
				return errors.Join(o.WaitUntil(func() bool { return paid }), hotels(o))
			},
			meanwhile: func(t *testing.T, c *client.Client) { pays(t, c); pays(t, c) },
			end:       "Completed 1m1s", effects: oneHotel, toCheck: named,
		},
		"a condition after ContinueAsNew": {
			code: func(o *orch) error {
				var group reprise.WaitGroup
				group.Go(o, func(o *orch) { _ = o.WaitUntil(Approved.Receive(o).Done) })
				return errors.Join(o.Sleep(time.Second), Story.ContinueAsNew(o, 1), group.Wait(o))
			},
			end: "Completed 1s",
		},
	})
}

func TestClosingAChannelHandsWorkOver(t *testing.T) {
	tell(t, map[string]story{"in a handler": {
		code: func(o *orch) error {
			paid := reprise.NewChannel[none](0)
			o.Go(func(o *orch) {
				if errorOf(paid.Receive(o)) == reprise.ErrClosed {
					_ = steps(o, "debit", "credit")
				}
			})
			Pay.Handle(o, func(int) (none, error) { paid.Close(); return none{}, nil })
			return o.Sleep(5 * time.Second)
		},
		meanwhile: pays, end: "Completed 21s", effects: "debit credit",
	}})
}
