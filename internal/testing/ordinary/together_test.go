package ordinary

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

func TestRulesTogether(t *testing.T) {
	aba := func(t *testing.T, c *client.Client) {
		raise(t, c, "story", Added, "grant")
		raise(t, c, "story", Removed, "revoke")
		raise(t, c, "story", Added, "grant")
	}
	continues := func(o *orch) error { _ = o.Sleep(2 * time.Second); return Story.ContinueAsNew(o, 1) }
	handles := func(work func(*orch)) func(*orch) error {
		return func(o *orch) error {
			Pay.Handle(o, func(int) (none, error) { o.Go(work); return none{}, nil })
			return continues(o)
		}
	}
	paused := func(o *orch) {
		if steps(o, "debit") == nil && o.Sleep(5*time.Second) == nil {
			_ = steps(o, "credit")
		}
	}
	tell(t, map[string]story{
		"fallback at the end": {code: func(o *orch) error {
			o.Go(func(o *orch) {
				if _, err := reprise.WithTimeout(o, day, Approved.Receive(o)); err != nil && o.Canceled() == nil {
					_ = steps(o, "late-fee")
				}
			})
			return o.Sleep(time.Second)
		}, end: "Completed 1s"},
		"race at the end": {code: func(o *orch) error {
			o.Go(func(o *orch) {
				if first, err := reprise.Race(o, Approved.Receive(o), o.Timer(day)); first == 0 && err == nil {
					_ = steps(o, "pay")
				}
			})
			return o.Sleep(time.Second)
		}, end: "Completed 1s"},
		"loop until canceled": {code: func(o *orch) error {
			return o.Scope(func(o *orch) error {
				o.Go(func(o *orch) {
					for o.Canceled() == nil {
						if v, err := Added.Await(o); err == nil {
							_ = steps(o, v)
						}
					}
				})
				return o.Sleep(time.Second)
			})
		}, end: "Completed 1s"},
		"loser without a message": {code: hotels, end: "Completed 1m0s", effects: "book-ritz ask-savoy"},
		"loser after a message": {code: func(o *orch) error { _, _ = Approved.Await(o); return hotels(o) }, meanwhile: approves, end: "Completed 1m1s", effects: "book-ritz ask-savoy",
			toCheck: `the work of event "approved" was canceled before it had finished`},
		"received update": {code: func(o *orch) error {
			asked, _ := Pay.Receive(o).Await(o)
			o.Go(paused)
			asked.Reply(none{}, nil)
			return continues(o)
		}, meanwhile: pays, end: "Completed 11s", effects: "debit", toCheck: cut},
		"worker with a pause": {code: func(o *orch) error {
			work := reprise.NewChannel[int](9)
			Pay.Handle(o, func(n int) (none, error) { return none{}, work.Send(o, n) })
			o.Go(func(o *orch) {
				for errorOf(work.Receive(o)) == nil && steps(o, "paid") == nil && o.Sleep(time.Second) == nil {
				}
			})
			return continues(o)
		}, meanwhile: func(t *testing.T, c *client.Client) { pays(t, c); pays(t, c) }, end: "Completed 23s", effects: "paid paid"},
		"update work in WithTimeout": {code: handles(func(o *orch) {
			if errorOf(reprise.WithTimeout(o, time.Minute, Approved.Receive(o))) == nil {
				_ = steps(o, "a")
			}
		}), meanwhile: pays, end: "Completed 2s", toCheck: cut},
		"update work in WaitUntil": {code: handles(func(o *orch) {
			if o.WaitUntil(func() bool { return false }) == nil {
				_ = steps(o, "a")
			}
		}), meanwhile: pays, end: "Completed 2s", toCheck: cut},
		"update work waits later": {code: handles(func(o *orch) {
			if steps(o, "debit") == nil && errorOf(Approved.Await(o)) == nil {
				_ = steps(o, "credit")
			}
		}), meanwhile: pays, end: "Completed 11s", effects: "debit", toCheck: cut},
		"saga with OnFailure": {code: inSaga(func(o *orch, s *reprise.Saga) error {
			s.OnFailure(o, "log", func(*orch) error { return nil })
			return steps(o, "ship", "mail")
		}), meanwhile: cancels, end: "Canceled 10s canceled+outcome_unknown", effects: "pay ship -pay", toCheck: late},
		"saga with a section": {code: inSaga(func(o *orch, s *reprise.Saga) error {
			if err := reprise.Critical(o, reprise.Lock(purse), func(*reprise.Section) error { return steps(o, "ship") }); err != nil {
				return err
			}
			return steps(o, "mail")
		}), meanwhile: cancels, end: "Canceled 10s canceled+outcome_unknown", effects: "pay ship -pay", toCheck: late},
		"a call from before the first step is named": {code: func(o *orch) (err error) {
			var s reprise.Saga
			defer s.Compensate(o, &err)
			o.Go(func(o *orch) { _ = steps(o, "pack") })
			_, _ = reprise.Step(o, &s, Quick, Deaf, "money").Await(o)
			return failAfter(o, time.Second)
		}, end: "Failed 1m1s outcome_unknown+declined", effects: "money pack money", toCheck: late},
		"pending step fails": {code: inSaga(func(o *orch, s *reprise.Saga) error { reprise.Step(o, s, Declining, Undo, "room"); return nil }),
			end: "Completed 10s", effects: "pay", toCheck: `activity "declining" failed, and the code never looked at its error`},
		"checks of a neighbour": {code: func(o *orch) error {
			o.Go(func(o *orch) { _, _ = reprise.WithTimeout(o, time.Second, Heeding.Start(o, "other")) })
			return say(o, kinds(inSaga(func(o *orch, _ *reprise.Saga) error { return failAfter(o, 2*time.Second) })(o)))
		}, end: "Completed 2s", effects: "pay -pay declined", toCheck: `the outcome of activity "heeding" is unknown`},
		"calls of a neighbour": {code: func(o *orch) error {
			o.Go(func(o *orch) { _ = say(o, "other") })
			return say(o, kinds(o.Within(time.Second, func(o *orch) error { return errorOf(Unbound.Call(o, "a")) })))
		}, end: "Completed 1s", effects: "other timeout+not_begun"},
		"a coroutine for each name": {code: func(o *orch) error {
			_ = o.Sleep(5 * time.Second)
			var got []string
			for _, e := range []reprise.Event[string]{Added, Removed} {
				o.Go(func(o *orch) {
					for {
						v, err := e.Await(o)
						if err != nil {
							return
						}
						got = append(got, v)
					}
				})
			}
			_ = o.Sleep(time.Second)
			return say(o, got)
		}, meanwhile: aba, end: "Completed 6s", effects: "[grant revoke grant]"},
		"handler of a section": {code: func(o *orch) error {
			_ = reprise.Critical(o, reprise.Lock(purse), func(*reprise.Section) error {
				Pay.Handle(o, func(int) (none, error) { Quick.Start(o, "paid"); return none{}, nil })
				return nil
			})
			return o.Sleep(5 * time.Second)
		}, meanwhile: func(t *testing.T, c *client.Client) { _, _ = client.Update(t.Context(), c, "story", Pay, 1) }, end: "Completed 5s"},
		"shield in a handler": {code: func(o *orch) error {
			Pay.Handle(o, func(int) (none, error) {
				return none{}, o.Shielded(func(o *orch) error { Unbound.Start(o, "a"); return nil })
			})
			return o.Sleep(2 * time.Second)
		}, meanwhile: pays, end: "Completed 10m1s", toCheck: `activity "unbound" was canceled before it had finished`},
		"check asks Done": {code: func(o *orch) error {
			closed := Approved.Receive(o)
			Pay.Check(o, func(int) error {
				if closed.Done() {
					return ErrDeclined
				}
				return nil
			})
			Pay.Handle(o, func(int) (none, error) { Quick.Start(o, "paid"); return none{}, nil })
			_ = steps(o, "a")
			return errorOf(closed.Await(o))
		}, meanwhile: func(t *testing.T, c *client.Client) {
			approves(t, c)
			time.Sleep(time.Second)
			_, _ = client.Update(t.Context(), c, "story", Pay, 1)
		}, end: "Completed 10s", effects: "a"},
		"cancel in a back-off": {code: func(o *orch) error {
			return say(o, kinds(errorOf(reprise.WithTimeout(o, time.Minute, Declining.Start(o, "a", reprise.Retry(3, time.Hour))))))
		}, end: "Completed 1m0s", effects: "timeout+not_begun"},
		"local in a handler and a saga": {code: inSaga(func(o *orch, s *reprise.Saga) error {
			Pay.Handle(o, func(int) (none, error) {
				_, err := Quick.Call(o, "local", reprise.Local())
				o.Cancel(ErrDeclined)
				return none{}, err
			})
			return o.WaitUntilCanceled()
		}), meanwhile: pays, end: "Canceled 1s canceled+declined", effects: "pay local -pay"},
		"skipped in a race": {code: func(o *orch) error {
			_ = o.Sleep(5 * time.Second)
			i, err := reprise.Race(o, reprise.NewEvent[int]("added").Receive(o), Removed.Receive(o))
			return errors.Join(err, say(o, i))
		}, meanwhile: aba, end: "Completed 5s", effects: "1"},
	})
}
