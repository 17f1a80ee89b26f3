//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// changesAll runs a job and what follows from it, and checks how many instances are done, skipped and failed.
func (w *kiosk) changesAll(f client.Filter, change client.Change, done, skipped, failed int64) client.Job {
	w.t.Helper()
	time.Sleep(time.Second) // a job changes instances that were created before it
	id, _, err := w.Client().StartJob(w.t.Context(), f, change, client.AnyNumber())
	time.Sleep(5 * time.Second)
	job, unread := w.Client().Job(w.t.Context(), id)
	if err != nil || unread != nil || !job.Status.Ended() || (job.Status == history.Completed) != (failed == 0) || job.Done != done || job.Skipped != skipped || job.Failed != failed {
		w.t.Fatalf("%+v, %v, %v; want %d done, %d skipped, %d failed", job, err, unread, done, skipped, failed)
	}
	return job
}

// A job has two pages here. If all are created at one time, the IDs decide whether parents or children come first.
func TestBulkRewindOfParentsAndChildren(t *testing.T) {
	const orders = 55
	for _, c := range []struct {
		prefix string
		later  time.Duration
	}{{"a-", 0}, {"z-", 0}, {"later-", time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			var repaired atomic.Bool
			var shipped atomic.Int32
			r := reprise.NewRegistry()
			reprise.Bind(r, kioskDo, func(_ context.Context, in string) (string, error) {
				switch {
				case in == "pay" && repaired.Load():
					time.Sleep(2 * time.Second) // the job ends meanwhile
				case in == "pay":
					time.Sleep(c.later)
				case repaired.Load():
					shipped.Add(1)
				default:
					return "", reprise.NewError("refused", "no van")
				}
				return in, nil
			})
			reprise.Bind(r, kioskUndo, func(_ context.Context, in string) (string, error) { return in, nil })
			reprise.Bind(r, kioskChild, func(o *reprise.Orchestration, in string) (string, error) { return kioskDo.Call(o, in) })
			reprise.Bind(r, kioskOrder, func(o *reprise.Orchestration, in reprise.None) (_ reprise.None, err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				if _, err = reprise.Step(o, &saga, kioskDo, kioskUndo, "pay").Await(o); err == nil {
					_, err = kioskChild.Call(o, "ship", reprise.ChildID(history.InstanceID(c.prefix)+o.InstanceID()))
				}
				return in, err
			})
			w := &kiosk{site: startInNode(t, r), t: t}
			for i := range orders {
				if _, err := client.Run(t.Context(), w.Client(), kioskOrder, reprise.None{}, client.WithID(history.InstanceID(fmt.Sprint("order-", i)))); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(2 * time.Second)
			repaired.Store(true)

			change := client.Change{Action: history.Rewind}
			job := w.changesAll(client.Filter{Name: kioskOrder.Name()}, change, 0, 0, orders)
			if p := job.Plans["order-0"]; len(job.Plans) != 10 || p == nil || len(p.Steps) != 1 || p.Steps[0].Reason != history.ReasonUndone ||
				!p.Has(history.ObjectionUndone) || !strings.Contains(job.Failures[0], `"kiosk.do"`) {
				t.Errorf("%d plans, the first %+v, with %q", len(job.Plans), p, job.Failures[0])
			}
			change.Undone, change.Guard = history.RedoUndone, &history.Guard{Decisions: []history.Decision{{Choice: history.Redo, Step: kioskDo.Name()}, {Choice: history.Deliver, Step: kioskChild.Name()}}}
			n, err := sumRewinds(t.Context(), w.Client(), client.Filter{}, change)
			if err != nil || n.Checked != 2*orders || n.WithParent != orders || n.Objected != 0 || n.Refused != 0 {
				t.Errorf("dry run: %+v, %v", n, err)
			}
			w.changesAll(client.Filter{}, change, orders, orders, 0)
			completed, err := w.Client().Count(t.Context(), client.Filter{Status: []history.Status{history.Completed}})
			if err != nil || completed != 2*orders || shipped.Load() != orders {
				t.Errorf("%s: %d have completed, with %d shipments: %v", c.prefix, completed, shipped.Load(), err)
			}
		})
	}
}

func TestBulkRewindReachesEachInstanceOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKiosk(t, startInNode, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			_, err := kioskChild.Call(o, "ship", reprise.ChildID("ship"))
			return err
		}, "ship")
		w.fails(kioskOuter, "")
		rewind := client.Change{Action: history.Rewind}
		w.changesAll(client.Filter{}, rewind, 1, 2, 0) // all fail again
		w.breaks()
		children := client.Filter{Name: kioskChild.Name()}
		w.changesAll(children, rewind, 0, 0, 1) // its parent may have replaced it
		w.changesAll(children, client.Change{Action: history.Rewind, Guard: decide(history.RunAgain, kioskChild.Name()).Guard}, 1, 0, 0)
		w.ends("ship", nil, history.Completed, "ship")
		w.plans("order", nil, "kiosk.order rewound, kiosk.child result-kept")
		w.changesAll(client.Filter{}, rewind, 1, 1, 0)
		w.ends("order", nil, history.Completed, "")
	})
}

func TestDecisionsInBulk(t *testing.T) {
	for _, beforehand := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newKiosk(t, startInNode, func(o *reprise.Orchestration, _ *reprise.Saga) (err error) {
				if _, err = kioskDo.Call(o, "ship"); err != nil {
					_, mail := kioskNumber.Call(o, "sorry")
					err = errors.Join(err, mail)
				}
				return err
			}, "ship")
			w.fails(kioskOrder, "")
			w.breaks()
			guarded, filter := client.Change{Action: history.Rewind, Guard: &history.Guard{}}, client.Filter{}
			decided := client.Change{Action: history.Rewind, Guard: guarded.Guard.With(history.Decision{Choice: history.Ignore, Step: kioskNumber.Name()})}
			if !beforehand {
				if n, err := sumRewinds(t.Context(), w.Client(), filter, guarded); err != nil || n.Objections[history.ObjectionDecision] != 1 ||
					n.Steps[0].Name != kioskDo.Name() || !slices.Contains(n.Steps[0].Choices, history.KeepFailure) {
					t.Errorf("dry run without a decision: %+v, %v", n, err)
				}
				w.changesAll(filter, guarded, 0, 0, 1)
			}
			guarded.Guard = decide(history.RunAgain, kioskDo.Name()).Guard
			if !beforehand {
				w.changesAll(filter, guarded, 1, 0, 0)
				w.changesAll(filter, decided, 0, 0, 0)
				filter.WaitsFor = "decision"
				if refusals, err := w.Client().Refusals(t.Context(), "order"); err != nil || refusals[history.Rewind] != "" {
					t.Errorf("refusals: %v, %v", refusals, err)
				}
			}
			n, err := sumRewinds(t.Context(), w.Client(), filter, guarded)
			if err != nil || n.MayPark != 1 || n.Steps[0].Name != kioskNumber.Name() || !slices.Contains(n.Steps[0].Choices, history.Ignore) {
				t.Errorf("dry run: %+v, %v", n, err)
			}
			if n, err := sumRewinds(t.Context(), w.Client(), filter, decided); err != nil || n.MayPark != 0 || len(n.Unused) > 0 {
				t.Errorf("dry run with the decision: %+v, %v", n, err)
			}
			if job := w.changesAll(filter, decided, 1, 0, 0); !reflect.DeepEqual(job.Change, decided) {
				t.Errorf("the job shows %+v", job.Change)
			}
			w.ends("order", nil, history.Completed, "ship")
		})
	}
}

func TestLongPlanStandsForAChildThatStaysFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKiosk(t, startInNode, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			if _, err := kioskChild.Call(o, "gift"); err == nil {
				return nil
			}
			for range history.MaxPlannedSteps {
				if _, err := kioskDo.Call(o, "pack"); err != nil {
					return err
				}
			}
			_, err := kioskDo.Call(o, "ship")
			return err
		}, "gift", "ship")
		w.fails(kioskOrder, strings.TrimSpace(strings.Repeat("pack ", history.MaxPlannedSteps)))
		rewind := client.Change{Action: history.Rewind}
		if n, err := sumRewinds(t.Context(), w.Client(), client.Filter{}, rewind); err != nil || n.Checked != 2 || n.WithParent != 1 {
			t.Errorf("dry run: %+v, %v", n, err)
		}
		w.changesAll(client.Filter{}, rewind, 1, 1, 0)
	})
}
