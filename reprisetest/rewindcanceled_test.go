//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// sellLot holds two deposits, and sells an hour later.
func sellLot(o *reprise.Orchestration, s *reprise.Saga) error {
	for _, deposit := range []string{"a", "b"} {
		if _, err := reprise.Step(o, s, kioskDo, kioskUndo, deposit).Await(o); err != nil {
			return err
		}
	}
	if err := o.Sleep(time.Hour); err != nil {
		return err
	}
	_, err := kioskDo.Call(o, "sell")
	return err
}

// withdraws starts "order", cancels an instance a minute later, and repairs the service when the order has failed.
func (w *kiosk) withdraws(root reprise.Orchestrator[reprise.None, reprise.None], id history.InstanceID, effects string) {
	w.t.Helper()
	if _, err := client.Run(w.t.Context(), w.Client(), root, reprise.None{}, client.WithID("order")); err != nil {
		w.t.Fatal(err)
	}
	time.Sleep(time.Minute) // simulated; the run makes its steps, and waits
	w.ends("order", client.Cancel(w.t.Context(), w.Client(), id, client.Reason("withdrawn")), history.Failed, effects)
	w.breaks()
}

func (w *kiosk) dryRunOfAll(change client.Change) api.RewindSummary {
	w.t.Helper()
	n, err := sumRewinds(w.t.Context(), w.Client(), client.Filter{}, change)
	if err != nil {
		w.t.Fatal(err)
	}
	return n
}

func TestRewindKeepsACancellation(t *testing.T) {
	for name, c := range map[string]struct {
		broken        []string
		before, after string
	}{
		"the first undo has failed": {[]string{"-b"}, "a b -a", "-b"},
		"the last undo has failed":  {[]string{"-a"}, "a b -b", "-a"},
		"both have failed":          {[]string{"-a", "-b?"}, "a b", "-b -a"},
	} {
		for _, choice := range []history.Undone{"", history.RedoUndone.AllowRepeats()} {
			t.Run(name+"/"+string(choice), func(t *testing.T) {
				underEachRules(t, func(t *testing.T, start starter, rules rules) {
					w := newKioskIn(rules.registry(), t, start, sellLot, c.broken...)
					w.withdraws(kioskOrder, "order", c.before)
					w.changesAll(client.Filter{}, client.Change{Action: history.Rewind, Undone: choice}, 1, 0, 0)
					w.ends("order", nil, history.Canceled, c.after)
				})
			})
		}
	}
}

func TestRewoundRunShowsItsCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKiosk(t, startInNode, func(o *reprise.Orchestration, s *reprise.Saga) error {
			if _, err := reprise.Step(o, s, kioskDo, kioskUndo.With(reprise.Retry(2, time.Hour)), "a").Await(o); err != nil {
				return err
			}
			return o.Sleep(time.Hour)
		}, "-a")
		w.withdraws(kioskOrder, "order", "a")
		w.breaks("-a")
		err := w.rewind("")
		if in, unread := w.Client().Status(t.Context(), "order"); err != nil || unread != nil || in.Status != history.Running || in.CancelReason != "withdrawn" {
			t.Errorf("%+v, %v, %v", in, err, unread)
		}
	})
}

func TestRewindThatForgetsACancellation(t *testing.T) {
	rewind, allowed := client.Change{Action: history.Rewind}, client.Change{Action: history.Rewind, Undone: history.Undone("").AllowRepeats()}
	ownError := func(o *reprise.Orchestration, _ *reprise.Saga) error {
		if o.Sleep(time.Hour) != nil {
			return errors.New("no sale")
		}
		_, err := kioskDo.Call(o, "sell")
		return err
	}
	t.Run("is refused", func(t *testing.T) {
		underEachRules(t, func(t *testing.T, start starter, rules rules) {
			w := newKioskIn(rules.registry(), t, start, ownError)
			w.withdraws(kioskOrder, "order", "")
			w.refused(w.rewind(""), "take the cancellation back")
			if n := w.dryRunOfAll(rewind); n.Objections[history.ObjectionRepeats] != 1 || n.Uncancels != 0 {
				t.Errorf("dry run: %+v", n)
			}
			w.changesAll(client.Filter{}, rewind, 0, 0, 1)
			if n := w.dryRunOfAll(allowed); n.Objected != 0 || n.Uncancels != 1 {
				t.Errorf("dry run that allows repeats: %+v", n)
			}
			w.ends("order", w.rewind(allowed.Undone), history.Completed, "sell")
		})
	})
	t.Run("is announced for a step that you have chosen", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := newKiosk(t, startInNode, func(o *reprise.Orchestration, s *reprise.Saga) error {
				if _, err := kioskDo.Call(o, "advertise"); err == nil {
					return nil
				}
				return ownError(o, s)
			}, "advertise")
			w.withdraws(kioskOrder, "order", "")
			chosen := client.Change{Action: history.Rewind, Undone: allowed.Undone, Guard: &history.Guard{From: kioskDo.Name()}}
			p, err := w.Client().Preview(t.Context(), "order", chosen)
			if err != nil || p.Plan == nil || p.Plan.Point != history.PointChosen || !strings.Contains(strings.Join(p.Consequences, " "), "takes the cancellation back") {
				t.Errorf("%+v, %v", p, err)
			}
			if n := w.dryRunOfAll(chosen); n.Objected != 0 || n.Uncancels != 1 {
				t.Errorf("dry run: %+v", n)
			}
		})
	})
	t.Run("is not announced for a fork from after it", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := newKiosk(t, startInNode, func(o *reprise.Orchestration, _ *reprise.Saga) error {
				canceled := o.WaitUntilCanceled()
				return o.Shielded(func(o *reprise.Orchestration) error {
					return fmt.Errorf("no sale: %v", errors.Join(canceled, o.Sleep(time.Minute)))
				})
			})
			w.withdraws(kioskOrder, "order", "")
			cleanedUp, position := 0, 0
			for e, err := range w.Client().History(t.Context(), "order", "") {
				if err != nil {
					t.Fatal(err)
				}
				if position++; e.Body.Kind() == history.KindTimerFired {
					cleanedUp = position
				}
			}
			_, err := w.Client().ForkWith(t.Context(), "order", cleanedUp, client.ForkOptions{ID: "fork", Undone: allowed.Undone})
			w.ends("fork", err, history.Failed, "")
			for id, want := range map[history.InstanceID]bool{"order": true, "fork": false} {
				if p, err := w.Client().Preview(t.Context(), id, rewind); err != nil || p.Plan == nil || p.Plan.Uncancels != want {
					t.Errorf("%s: %+v, %v", id, p, err)
				}
			}
		})
	})
}

// A parent may take back its own cancellation of a child, but not that of somebody else.
func TestRewindOfAParentAndACanceledChild(t *testing.T) {
	parent := reprise.NewOrchestrator[reprise.None, reprise.None]("auction")
	auction := func(t *testing.T, broken ...string) *kiosk {
		r := reprise.NewRegistry()
		reprise.Bind(r, parent, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) {
			lot := kioskOrder.Start(o, in, reprise.ChildID("lot"))
			if slices.Contains(broken, "advertise") {
				if _, err := kioskDo.Call(o, "advertise", reprise.Retry(2, time.Minute)); err != nil {
					return in, err
				}
			}
			return lot.Await(o)
		})
		return newKioskIn(r, t, startInNode, sellLot, broken...)
	}
	synctest.Test(t, func(t *testing.T) {
		w := auction(t, "-a", "-b")
		w.withdraws(parent, "lot", "a b")
		w.refused(w.rewind(""), `"lot" was canceled`)
		w.ends("order", w.rewind(history.Undone("").AllowRepeats()), history.Completed, "sell")
	})
	synctest.Test(t, func(t *testing.T) {
		w := auction(t, "-a", "-b", "advertise")
		w.fails(parent, "a b")
		w.breaks()
		w.ends("order", w.rewind(""), history.Completed, "advertise sell")
	})
}

func TestRewindOfAParentSellsNoWithdrawnLot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, parent := reprise.NewRegistry(), reprise.NewOrchestrator[reprise.None, reprise.None]("auction")
		reprise.Bind(r, parent, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) {
			return kioskOrder.Call(o, in, reprise.ChildID("lot"))
		})
		w := newKioskIn(r, t, startInNode, sellLot)
		w.withdraws(parent, "lot", "a b -b -a")
		w.refused(w.rewind(history.RedoUndone), `"lot" was canceled`)
		keep := &history.Guard{Decisions: []history.Decision{{Choice: history.KeepFailure, Step: kioskOrder.Name()}}}
		w.ends("order", w.Client().RewindWith(t.Context(), "order", client.RewindOptions{Guard: keep}), history.Failed, "")
	})
}

func TestCanceledRunFailsWithItsCleanup(t *testing.T) {
	refund := func(o *reprise.Orchestration) error {
		_, err := kioskUndo.Call(o, "a", reprise.Retry(3, time.Minute))
		return err
	}
	for name, c := range map[string]struct {
		root    reprise.Orchestrator[reprise.None, reprise.None]
		cleanup func(*reprise.Orchestration) error
	}{
		"that times out": {kioskOrder, func(o *reprise.Orchestration) error { return o.Within(time.Second, refund) }},
		"in a child":     {kioskOuter, refund},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newKiosk(t, startInNode, func(o *reprise.Orchestration, _ *reprise.Saga) error {
					return errors.Join(o.Sleep(time.Hour), o.Shielded(c.cleanup))
				}, "-a")
				w.withdraws(c.root, "order", "")
			})
		})
	}
}

// The payment has begun before the cancellation, so it is no part of the cleanup.
func TestRewindOfACleanupRepeatsNoEarlierStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKiosk(t, startInNode, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			return o.Shielded(func(o *reprise.Orchestration) error {
				_, unpaid := kioskDo.Call(o, "pay", reprise.Retry(2, 2*time.Minute))
				if unpaid == nil {
					return nil
				}
				_, err := kioskUndo.Call(o, "a")
				return errors.Join(unpaid, err)
			})
		}, "pay", "-a")
		w.withdraws(kioskOrder, "order", "")
		w.ends("order", w.rewind(""), history.Failed, "-a")
	})
}
