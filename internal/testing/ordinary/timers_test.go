package ordinary

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

func TestTimersWhileABlockFinishes(t *testing.T) {
	// replyAndMail replies to an update, calls setUp, and returns while a mail takes a minute.
	replyAndMail := func(o *orch, setUp func(*orch)) error {
		asked, err := Pay.Receive(o).Await(o)
		if err == nil {
			asked.Reply(none{}, nil)
			setUp(o)
			Deaf.Start(o, "mail")
		}
		return err
	}
	besideMail := func(effects, toCheck string, setUp func(*orch)) story {
		return story{func(o *orch) error { return replyAndMail(o, setUp) }, pays, "Completed 1m1s", effects, toCheck}
	}
	fee := func(o *orch) { _ = steps(o, "late-fee") }
	remind := func(o *orch) error { return errors.Join(o.Sleep(30*time.Second), say(o, "late-fee")) }
	const named = `the work of update "pay" was canceled before it had finished`
	feeIf := func(o *orch, late func() bool) {
		o.Go(func(o *orch) {
			if o.WaitUntil(late) == nil {
				fee(o)
			}
		})
	}
	firedBefore := besideMail("debit credit mail", "", func(o *orch) {
		o.Go(func(o *orch) {
			pause := o.Timer(time.Second)
			if steps(o, "debit") == nil && errorOf(pause.Await(o)) == nil {
				_ = steps(o, "credit")
			}
		})
		_ = o.Sleep(2 * time.Second)
	})
	firedBefore.end = "Completed 1m3s"
	tell(t, map[string]story{
		"a timer that has fired before": firedBefore,
		"a condition asks a timer":      besideMail("mail", named, func(o *orch) { feeIf(o, o.Timer(30*time.Second).Done) }),
		"a race sets a flag": besideMail("mail", named, func(o *orch) {
			late := false
			o.Go(func(o *orch) { late = errorOf(reprise.Race(o, o.Timer(30*time.Second))) == nil })
			feeIf(o, func() bool { return late })
		}),
		"a race in a wait group": besideMail("mail", named, func(o *orch) {
			o.Go(func(o *orch) {
				var group reprise.WaitGroup
				group.Go(o, func(o *orch) { _, _ = reprise.Race(o, o.Timer(30*time.Second)) })
				if group.Wait(o) == nil {
					fee(o)
				}
			})
		}),
		"a timer in the turn of a result": besideMail("debit late-fee mail", "", func(o *orch) {
			o.Timer(10 * time.Second)
			debited := false
			o.Go(func(o *orch) { debited = steps(o, "debit") == nil })
			feeIf(o, func() bool { return debited })
		}),
		"a deadline sets a flag": besideMail("mail", named, func(o *orch) {
			late := false
			o.Go(func(o *orch) { late = o.Within(30*time.Second, (*orch).WaitUntilCanceled) != nil })
			feeIf(o, func() bool { return late })
		}),
		"a sleep does not end": besideMail("mail", "", func(o *orch) {
			due := o.Timer(30 * time.Second)
			o.Go(func(o *orch) {
				if errorOf(due.Await(o)) == nil {
					_ = say(o, "late-fee")
				}
			})
		}),
		"a sleep ends with its block": besideMail("mail goodbye", "", func(o *orch) {
			due := o.Timer(30 * time.Second)
			o.Go(func(o *orch) {
				if errors.Is(errorOf(due.Await(o)), reprise.ErrCanceled) {
					_ = o.Shielded(func(o *orch) error { return say(o, "goodbye") })
				}
			})
		}),
		"a shielded sleep ends on time": besideMail("late-fee mail", "", func(o *orch) {
			o.Go(func(o *orch) { _ = o.Shielded(remind) })
		}),
		"a sleep in the background ends on time": besideMail("late-fee mail", "", func(o *orch) {
			o.Background(func(o *orch) { _ = remind(o) })
		}),
		"a timer wins a race": besideMail("mail", named, func(o *orch) {
			o.Go(func(o *orch) {
				if errorOf(reprise.Race(o, o.Timer(30*time.Second))) == nil {
					o.Go(fee)
				}
			})
		}),
		"a timer that nobody awaits": besideMail("debit credit mail", "", func(o *orch) {
			o.Go(func(o *orch) { o.Timer(5 * time.Second); _ = steps(o, "debit", "credit") })
		}),
		"a reminder from before the update": {
			code: func(o *orch) error {
				late := false
				o.Go(func(o *orch) { late = o.Within(30*time.Second, (*orch).WaitUntilCanceled) != nil })
				feeIf(o, func() bool { return late })
				return replyAndMail(o, func(*orch) {})
			},
			meanwhile: pays, end: "Completed 1m1s", effects: "mail",
		},
		"an inner block admits no more": {
			code: func(o *orch) error {
				o.Go(func(o *orch) {
					_ = steps(o, "ask")
					_ = o.Scope(func(o *orch) error { o.Go(fee); return nil })
				})
				return nil
			},
			end: "Completed 10s", effects: "ask",
		},
	})
}

func TestPassedDeadlineAdmitsOnlyEarlierMessages(t *testing.T) {
	stories := map[string]story{}
	for name, wait := range map[string]func(*orch, time.Duration) error{
		"WithTimeout": func(o *orch, d time.Duration) error { return errorOf(reprise.WithTimeout(o, d, Approved.Receive(o))) },
		"WaitUntil": func(o *orch, d time.Duration) error {
			return o.Within(d, func(o *orch) error { return o.WaitUntil(Approved.Receive(o).Done) })
		},
		"Within": func(o *orch, d time.Duration) error {
			return o.Within(d, func(o *orch) error { return errorOf(Approved.Await(o)) })
		},
	} {
		for limit, effects := range map[time.Duration]string{time.Second / 2: "a timeout, left true", 2 * time.Second: "a , left false"} {
			stories[name+" "+limit.String()] = story{code: func(o *orch) error {
				deadline := o.Now().Add(limit)
				waited := errors.Join(steps(o, "a"), wait(o, deadline.Sub(o.Now())))
				_, left, err := Approved.TryReceive(o)
				return errors.Join(err, say(o, kinds(waited), ", left ", left))
			}, meanwhile: approves, end: "Completed 10s", effects: effects}
		}
	}
	tell(t, stories)
}

func TestPassedDeadlineKeepsLaterUpdatesFromItsHandler(t *testing.T) {
	// after takes the update with a handler, ten seconds after the start. An outer handler is set only if it is not nil.
	after := func(limit time.Duration, outer func(int) (none, error)) func(*orch) error {
		return func(o *orch) error {
			deadline, paid := o.Now().Add(limit), false
			Pay.Check(o, func(int) error { return nil })
			if err := steps(o, "a"); err != nil {
				return err
			}
			if outer != nil {
				Pay.Handle(o, outer)
			}
			err := o.Within(deadline.Sub(o.Now()), func(o *orch) error {
				Pay.Handle(o, func(int) (none, error) { paid = true; return none{}, nil })
				return o.WaitUntil(func() bool { return paid })
			})
			return say(o, kinds(err), ", paid ", paid)
		}
	}
	refused := func(t *testing.T, c *client.Client) {
		if _, err := client.Update(t.Context(), c, "story", Pay, 70); !errors.Is(err, client.ErrRefused) {
			t.Errorf("the update was not refused: %v", err)
		}
	}
	outer := func(int) (none, error) { return none{}, nil }
	tell(t, map[string]story{
		"in time":          {code: after(2*time.Second, nil), meanwhile: pays, end: "Completed 10s", effects: "a , paid true"},
		"late":             {code: after(time.Second/2, nil), meanwhile: refused, end: "Completed 10s", effects: "a timeout, paid false"},
		"an outer handler": {code: after(time.Second/2, outer), meanwhile: pays, end: "Completed 10s", effects: "a timeout, paid false"},
	})
}

// An empty result would promise that no event is left.
func TestTryReceiveIgnoresAPassedDeadline(t *testing.T) {
	simulated(t, story{code: func(o *orch) error {
		deadline := o.Now().Add(time.Second / 2)
		return errors.Join(steps(o, "a"), o.Within(deadline.Sub(o.Now()), func(o *orch) error {
			_, ok, err := Approved.TryReceive(o)
			return errors.Join(err, say(o, ok))
		}))
	}, meanwhile: approves, end: "Completed 10s", effects: "a true"}.run)
}
