//go:build long

package reprisetest_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var (
	kioskGift   = reprise.NewActivity[string, string]("kiosk.gift")
	kioskUngift = reprise.NewActivity[string, string]("kiosk.ungift")
	kioskPack   = reprise.NewActivity[string, string]("kiosk.pack")
)

// lateGift is an order with an inner saga that undoes its late step. The order fails later, and the redo of its first step
// starts the time limit of that saga again.
type lateGift struct {
	retries   bool          // the gift is late between two tries, and not within one
	takes     time.Duration // after the rewind
	undoFails bool          // before the rewind
	local     bool
	raced     bool // a step cancels the gift instead of a timer, and the rewound run parks before both
}

// fails returns the kiosk of such an order after its failure. All works from then on.
func (g lateGift) fails(t *testing.T) *kiosk {
	var w *kiosk
	var repaired atomic.Bool
	var opts []reprise.ActivityOption
	if g.retries {
		opts = append(opts, reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) {
			return time.Millisecond + time.Duration(c.Attempt-1)*time.Hour, true
		}))
	}
	if g.local {
		opts = append(opts, reprise.Local())
	}
	give := func(o *reprise.Orchestration) (err error) {
		var inner reprise.Saga
		defer inner.Compensate(o, &err)
		_, err = reprise.Step(o, &inner, kioskGift.With(opts...), kioskUngift, "gift").Await(o)
		return err
	}
	r := reprise.NewRegistry()
	reprise.Bind(r, kioskUngift, func(ctx context.Context, in string) (string, error) { return w.act(reprise.Attempt(ctx).Key, "-"+in) })
	reprise.Bind(r, kioskGift, func(ctx context.Context, in string) (string, error) {
		if key := reprise.Attempt(ctx).Key; repaired.Load() {
			time.Sleep(g.takes) // simulated; the step may outlast its time limit
			_, err := w.act(key, in)
			return in, cmp.Or(err, ctx.Err())
		} else if !g.retries {
			<-ctx.Done()
		}
		return "", reprise.ErrOutcomeUnknown // the request is lost
	})
	reprise.Bind(r, kioskPack, func(ctx context.Context, _ string) (string, error) {
		time.Sleep(time.Second) // simulated; as long as the time limit of the gift
		return reprise.Attempt(ctx).Key, nil
	})
	w = newKioskIn(r, t, mayPark(startInNode), func(o *reprise.Orchestration, s *reprise.Saga) error {
		if _, err := reprise.Step(o, s, kioskDo, kioskUndo, "stock").Await(o); err != nil {
			return err
		}
		if g.raced {
			_, _ = kioskNumber.Call(o, fmt.Sprint(repaired.Load()))
			_ = o.Scope(func(o *reprise.Orchestration) error {
				o.Go(func(o *reprise.Orchestration) { _ = give(o) })
				_, err := reprise.Step(o, s, kioskPack, kioskPack, "").Await(o)
				return cmp.Or(err, errors.New("too late for a gift"))
			})
		} else {
			_ = o.Within(time.Second, give) // the order needs no gift
		}
		if err := o.Sleep(time.Minute); err != nil || repaired.Load() {
			return err
		}
		return errors.New("a bug")
	})
	if g.undoFails {
		w.breaks("-gift")
		w.fails(kioskOrder, "stock -stock")
	} else {
		w.fails(kioskOrder, "stock -gift -stock")
	}
	w.breaks()
	repaired.Store(true)
	return w
}

func (w *kiosk) redoWith(decisions ...history.Decision) error {
	return w.Client().RewindWith(w.t.Context(), "order", client.RewindOptions{Undone: history.RedoUndone, Guard: &history.Guard{Decisions: decisions}})
}

// overtaken returns the number of the first step whose redo needs a decision.
func (w *kiosk) overtaken() string {
	preview, err := w.Client().Preview(w.t.Context(), "order", client.Change{Action: history.Rewind, Undone: history.RedoUndone})
	succeeds(w.t, err)
	i := slices.IndexFunc(preview.Plan.Steps, func(s history.PlannedStep) bool { return s.Reason == history.ReasonOvertaken })
	return fmt.Sprint(preview.Plan.Steps[i].Number)
}

func (w *kiosk) completes(request error, effects string) {
	w.t.Helper()
	succeeds(w.t, request)
	if state := settles(w.t, w.Client()); state != history.Completed.String() {
		w.t.Fatalf("the order is %s, with the effects %q", state, w.effects)
	}
	w.ends("order", nil, history.Completed, effects)
}

func TestStepThatRunsAgainIsUndoneAgain(t *testing.T) {
	for g, effects := range map[lateGift]string{
		{takes: 2 * time.Second}:                                 "stock gift -gift",
		{takes: 2 * time.Second, retries: true}:                  "stock gift -gift",
		{takes: 2 * time.Second, undoFails: true}:                "stock gift -gift",
		{takes: 2 * time.Second, undoFails: true, retries: true}: "stock gift -gift",
		{retries: true, local: true}:                             "stock gift",
		{}:                                                       "stock gift",
		{retries: true}:                                          "stock gift",
		{undoFails: true}:                                        "stock gift",
	} {
		t.Run(fmt.Sprint(g), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := g.fails(t)
				w.refused(w.redoWith(), "add --run-again "+kioskGift.Name())
				w.refused(w.redoWith(history.Decision{Choice: history.Ignore, Step: kioskUngift.Name()}), "add --run-again "+kioskGift.Name())
				w.completes(w.redoWith(history.Decision{Choice: history.RunAgain, Step: w.overtaken()}), effects)
			})
		})
	}
}

func TestNumberOfAnUndoneStepBeatsItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lateGift{retries: true}.fails(t)
		all, one := history.Decision{Choice: history.RunAgain, Step: kioskGift.Name()}, history.Decision{Choice: history.KeepFailure, Step: w.overtaken()}
		w.completes(w.redoWith(all, one), "stock")
	})
}

func TestUndoneStepStaysUndoneAfterTheRunHasParked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lateGift{raced: true, takes: 2 * time.Second}.fails(t)
		w.parks(w.redoWith(history.Decision{Choice: history.KeepFailure, Step: kioskGift.Name()}), "stock")
		again := history.Decision{Choice: history.RunAgain, Step: kioskGift.Name()}
		guard := &history.Guard{Decisions: []history.Decision{again, {Choice: history.KeepResult, Step: kioskNumber.Name()}}}
		preview, err := w.Client().Preview(t.Context(), "order", client.Change{Action: history.Rewind, Guard: guard})
		if succeeds(t, err); !slices.Contains(preview.Plan.Unused, again) {
			t.Errorf("the plan does not say that %v changes nothing: %+v", again, preview.Plan)
		}
		w.completes(w.Client().RewindWith(t.Context(), "order", client.RewindOptions{Guard: guard}), "")
	})
}

// The run goes back to a step that began while the gift waited for its retry. That is due before the step ends again.
func TestUndoneStepIsRetriedOnlyAfterADecision(t *testing.T) {
	for _, opts := range [][]reprise.ActivityOption{nil, {reprise.Local()}} {
		for effects, decisions := range map[string][]history.Decision{"pack": nil, "gift -gift pack": {{Choice: history.RunAgain, Step: kioskGift.Name()}}} {
			t.Run(fmt.Sprint(len(opts), effects), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var w *kiosk
					var repaired atomic.Bool
					r := reprise.NewRegistry()
					reprise.Bind(r, kioskGift, func(ctx context.Context, in string) (string, error) {
						if key := reprise.Attempt(ctx).Key; repaired.Load() {
							_, _ = w.act(key, in)
						}
						return "", reprise.ErrOutcomeUnknown
					})
					reprise.Bind(r, kioskPack, func(ctx context.Context, _ string) (string, error) {
						if repaired.Load() {
							time.Sleep(90 * time.Second) // simulated; longer than the back-off
						}
						return reprise.Attempt(ctx).Key, nil
					})
					gift := kioskGift.With(append(opts, reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return time.Minute, true }))...)
					w = newKioskIn(r, t, mayPark(startInNode), func(o *reprise.Orchestration, s *reprise.Saga) error {
						_ = o.Scope(func(o *reprise.Orchestration) error {
							o.Go(func(o *reprise.Orchestration) {
								var inner reprise.Saga
								var err error
								defer inner.Compensate(o, &err)
								_, err = reprise.Step(o, &inner, gift, kioskUndo, "gift").Await(o)
							})
							_ = o.Sleep(time.Second)
							_, err := reprise.Step(o, s, kioskPack, kioskPack, "").Await(o)
							return cmp.Or(err, errors.New("too late for a gift"))
						})
						_, err := kioskDo.Call(o, "pack")
						return err
					}, "pack")
					w.fails(kioskOrder, "-gift")
					w.breaks()
					repaired.Store(true)
					w.completes(w.redoWith(decisions...), effects)
				})
			})
		}
	}
}

// Another timer has begun with the back-off of the gift, and still runs when the order fails.
func TestStepThatWasUndoneBeforeThePointStaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, kioskGift, func(context.Context, string) (string, error) { return "", reprise.ErrOutcomeUnknown })
		w := newKioskIn(r, t, startInNode, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			failed := false
			gift := kioskGift.With(reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { failed = true; return time.Minute, true }))
			o.Go(func(o *reprise.Orchestration) {
				_ = errors.Join(o.WaitUntil(func() bool { return failed }), o.Sleep(time.Hour))
			})
			_ = o.Within(time.Second, func(o *reprise.Orchestration) (err error) {
				var inner reprise.Saga
				defer inner.Compensate(o, &err)
				_, err = reprise.Step(o, &inner, gift, kioskUndo, "gift").Await(o)
				return err
			})
			_, err := kioskDo.Call(o, "ship")
			return err
		}, "ship")
		w.fails(kioskOrder, "-gift")
		w.breaks()
		w.completes(w.decide(history.RunAgain, kioskGift.Name()), "ship")
	})
}

// Each try of a child has a number of its own in the plan. The undo is for all tries, so all must run again.
func TestRetriedChildThatRunsAgainIsUndoneAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		present := reprise.NewOrchestrator[string, string]("kiosk.present")
		twice := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Millisecond, c.Attempt < 2 })
		r := reprise.NewRegistry()
		reprise.Bind(r, present, func(o *reprise.Orchestration, in string) (string, error) {
			if number, err := kioskNumber.Call(o, in); err != nil || number == "receipt-1" {
				return "", errors.Join(err, errors.New("sold out"))
			}
			if _, err := kioskDo.Call(o, in); err != nil {
				return "", err
			}
			return in, o.Sleep(time.Hour)
		})
		w := newKioskIn(r, t, startInNode, func(o *reprise.Orchestration, s *reprise.Saga) error {
			if _, err := reprise.Step(o, s, kioskDo, kioskUndo, "stock").Await(o); err != nil {
				return err
			}
			_ = o.Within(time.Second, func(o *reprise.Orchestration) (err error) { // the order needs no gift
				var inner reprise.Saga
				defer inner.Compensate(o, &err)
				_, err = reprise.Step(o, &inner, present.With(twice), kioskUndo, "gift").Await(o)
				return err
			})
			_, err := kioskDo.Call(o, "ship")
			return err
		}, "ship")
		w.fails(kioskOrder, "stock gift -gift -stock")
		w.breaks()
		rewind := func(step string) error {
			opts := decide(history.RunAgain, step)
			opts.Undone = history.RedoUndone
			opts.Guard = opts.Guard.With(history.Decision{Choice: history.Redo, Step: present.Name()}, history.Decision{Choice: history.Deliver, Step: present.Name()})
			return w.Client().RewindWith(t.Context(), "order", opts)
		}
		w.refused(rewind(w.overtaken()), "add --run-again "+present.Name())
		w.ends("order", rewind(present.Name()), history.Completed, "stock gift -gift ship")
	})
}
