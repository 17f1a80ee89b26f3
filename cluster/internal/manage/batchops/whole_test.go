//go:build long

package batchops_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	errDown    = errors.New("the index is down")
	failedRuns = client.Filter{Status: []history.Status{history.Failed}}
)

func (w *world) count(f client.Filter) int64 {
	w.t.Helper()
	n, err := w.c.Count(w.t.Context(), f)
	w.must(err)
	return n
}

// change runs a job, and checks that it does what its dry run has said.
func (w *world) change(action history.Action, f client.Filter, matched, done int64) {
	w.t.Helper()
	ctx, change := w.t.Context(), client.Change{Action: action}
	p, err := client.Do(ctx, w.c, api.PreviewJob, api.JobPreviewParams{JobParams: api.JobParams{Filter: f, Change: change}})
	if err != nil || p.Matched != matched || p.Changes() != done {
		w.t.Fatalf("the dry run would change %d of %d, want %d of %d: %v", p.Changes(), p.Matched, done, matched, err)
	}
	id, _, err := w.c.StartJob(ctx, f, change)
	w.must(err)
	time.Sleep(time.Minute)
	if j, err := w.c.Job(ctx, id); err != nil || j.Matched != matched || j.Done != done || j.Skipped != matched-done {
		w.t.Fatalf("the job is %+v, %v; want %d of %d", j, err, done, matched)
	}
}

func TestAPurgeTakesNoPieceOfABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, w := t.Context(), (&world{items: 60, broken: failing(errBroken, 7, 50)}).start(t, importAll, job{Tolerate: 2, Child: true})
		w.ends("run", history.Completed)
		parts := w.count(failedParts)
		w.change(history.Purge, failedRuns, 3, 0) // the batch and two items
		w.change(history.Purge, failedParts, parts, 0)
		w.change(history.Rewind, failedParts, parts, 0)
		w.change(history.Purge, client.Filter{Name: indexChild.Name()}, 60, 58)
		for _, id := range []history.InstanceID{w.first(failedParts).ID, w.first(client.Filter{Name: indexChild.Name()}).ID} {
			_, err := w.c.Purge(ctx, id, client.WithChildren())
			w.refused(string(w.batch().ID), err)
			p, err := w.c.Preview(ctx, id, client.Change{Action: history.Purge})
			w.says("only as a whole", p.Refusal, err)
		}
		w.hasFailed(7, 50)
		w.change(history.Purge, client.Filter{Name: importAll.Name()}, 1, 1)
		if n := w.count(client.Filter{}) + w.count(client.Filter{Name: builtin.AllParts}); n != 0 {
			t.Errorf("%d runs are left", n)
		}
	})
}

func TestAPurgeTakesABatchWhoseRunIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := (&world{items: 30, broken: failing(errBroken, 7)}).start(t, importAll, job{Tolerate: 1})
		w.ends("run", history.Completed)
		w.must(w.c.SetTaskHub(t.Context(), "", &history.HubSettings{Retain: history.Retention{Completed: time.Minute}}))
		time.Sleep(time.Hour)
		w.change(history.Purge, failedRuns, 1, 1)
		if n := w.count(failedParts); n != 0 {
			t.Errorf("%d failed parts are left", n)
		}
	})
}

func TestItemsOfDeletedPartsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, w := t.Context(), &world{items: 100, broken: map[int]error{1: errBroken, 90: errDown}}
		w.start(t, importAll, job{Tolerate: 1, Again: true})
		w.must(w.c.SetTaskHub(ctx, "", &history.HubSettings{Retain: history.Retention{Failed: 10 * time.Minute}}))
		time.Sleep(50 * time.Minute)
		isGone := func() {
			t.Helper()
			var last error
			for _, last = range client.FailedItems[int](ctx, w.c, "run") {
			}
			w.says("1 cannot be listed", last, nil)
		}
		isGone()
		w.repair()
		w.retry("run", "", "cannot run 1 failed item again", false)
		w.ends("run", history.Completed)
		isGone()
		_, err := w.c.RetryBatch(ctx, "run", "")
		w.refused("were deleted", err)
	})
}

func TestPartsAreSelectedOnlyOnPurpose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, w := t.Context(), (&world{items: 60, broken: failing(errBroken, 7)}).start(t, importAll, job{Tolerate: 1})
		w.ends("run", history.Completed)
		want := map[string]int64{"Completed": 1, "Failed": 1}
		for _, f := range []client.Filter{{}, {Created: history.Period{From: time.Now().Add(-time.Hour)}}} {
			page, err := w.c.ListPage(ctx, f)
			w.must(err)
			if counts, err := w.c.CountBy(ctx, f, client.ByStatus); err != nil || !maps.Equal(counts, want) || len(page.Instances) != 2 {
				t.Errorf("%+v lists %d and counts %v, %v", f, len(page.Instances), counts, err)
			}
		}
		if now, err := w.c.Overview(ctx); err != nil || !maps.Equal(now.ByStatus, want) {
			t.Errorf("the overview counts %v, %v", now.ByStatus, err)
		}
		if n := w.count(client.Filter{Name: builtin.AllParts}); n < 2 || w.count(client.Filter{Parent: w.batch().ID}) != n || w.count(client.Filter{IDPrefix: w.first(failedParts).ID}) != 1 {
			t.Errorf("the %d parts are not found by their parent or their ID", n)
		}
	})
}

// custom starts a run whose code calls batches of the activity index, which fails with what broken holds.
func custom(t *testing.T, broken *atomic.Pointer[error], code func(*reprise.Orchestration) error) *world {
	r := reprise.NewRegistry()
	reprise.Bind(r, index, func(context.Context, int) (reprise.None, error) { return reprise.None{}, *broken.Load() })
	reprise.Bind(r, listPages, func(_ context.Context, n int) (p reprise.Page[int, int], _ error) {
		for i := range n {
			p.Items = append(p.Items, i)
		}
		return p, nil
	})
	reprise.Bind(r, importAll, func(o *reprise.Orchestration, _ job) (string, error) { return "", code(o) })
	w := &world{t: t, Node: reprisetest.Start(t, r)}
	w.c = w.Client()
	w.must(client.Run(t.Context(), w.c, importAll, job{}, client.WithID("run")))
	return w
}

func TestAllOpenPartsAreSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var broken atomic.Pointer[error]
		broken.Store(&errDown)
		w := custom(t, &broken, func(o *reprise.Orchestration) error {
			_, err := reprise.Batch(o, listPages, indexAgain, 440, reprise.From(440))
			return err
		})
		time.Sleep(20 * time.Second)
		if b := w.batch(); b.Retrying != 440 {
			t.Fatalf("the batch is %+v", b)
		}
		broken.Store(new(error))
		w.retry("run", "", "ends for 440 activities", true)
		w.ends("run", history.Completed)
	})
}

func TestItemsInTheirFirstAttemptsHaveNotFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{items: 16, broken: failing(errDown, 0, 1, 2, 3, 4, 5, 6)}
		w.broken[7] = errBroken
		w.start(t, importAll, job{Tolerate: 1, Again: true})
		time.Sleep(time.Minute)
		page, err := client.Do(t.Context(), w.c, api.ListFailedItems, api.FailedItemsParams{ID: "run", Retrying: true})
		if b := w.batch(); err != nil || b.Retrying != 7 || b.Failed != 1 || len(page.Items) != 7 || page.Items[0].Attempt != 2 {
			t.Fatalf("the batch is %+v, and being retried are %+v, %v", b, page, err)
		}
		w.hasFailed(7)
	})
}

func TestRetryOfItemsThatAreSetAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := (&world{items: 6000, broken: failing(errDown, 1)}).start(t, importAll, job{})
		time.Sleep(25 * time.Second) // its part has ended, but not the list
		page, err := client.Do(t.Context(), w.c, api.ListFailedItems, api.FailedItemsParams{ID: "run"})
		if err != nil || len(page.Items) != 1 || string(page.Items[0].Input) != "1" {
			t.Fatalf("the page is %+v, %v", page, err)
		}
		w.why("1 set aside", "reprise batch retry run")
		w.repair()
		w.retry("run", "", "runs 1 failed item again", true)
	})
}

func TestAllBatchesOfARunAreCovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const batches = api.MaxBatches + 2
		var broken atomic.Pointer[error]
		broken.Store(new(error(errBroken)))
		ctx, w := t.Context(), custom(t, &broken, func(o *reprise.Orchestration) (err error) {
			for i := 0; i < batches && err == nil; i++ {
				_, err = reprise.Batch(o, listPages, index, 2, reprise.From(1), reprise.Tolerate(1))
			}
			return err
		})
		w.ends("run", history.Completed)
		n := 0
		for _, err := range w.c.FailedItems(ctx, api.FailedItemsParams{ID: "run", Limit: 5}) {
			w.must(err)
			n++
		}
		if n != batches {
			t.Errorf("%d items are listed", n)
		}
		if _, err := w.c.WaitForBatchRetry(ctx, api.BatchRetry{ID: "run"}); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("a wait without a retry: %v", err)
		}
		if after, err := w.c.WaitForBatchRetry(ctx, api.BatchRetry{ID: "run", Time: time.Now()}); err != nil || after.Repaired {
			t.Errorf("a wait for a retry of no batch: %v, %v", after.Repaired, err)
		}
		if _, err := w.c.RetryBatch(ctx, "run", "repeats"); !errors.Is(err, client.ErrInvalid) || !strings.Contains(err.Error(), "+repeats") {
			t.Errorf("with a wrong consent: %v", err)
		}
		broken.Store(new(error))
		if retry := w.retry("run", "", "Only the batch", true); len(retry.Batches) != batches || w.count(failedRuns) != 0 {
			t.Errorf("%d batches were retried", len(retry.Batches))
		}
	})
}

// listed returns the errors of the items in the list. Its pages are short, so that they end within parts.
func (w *world) listed() map[int]error {
	w.t.Helper()
	all, rows := map[int]error{}, 0
	for f, err := range client.FailedItems[int](w.t.Context(), w.c, "run") {
		w.must(err)
		all[f.Item] = f.Err
	}
	for _, err := range w.c.FailedItems(w.t.Context(), api.FailedItemsParams{ID: "run", Limit: 7}) {
		w.must(err)
		rows++
	}
	if rows != len(all) {
		w.t.Fatalf("%d rows for %d items", rows, len(all))
	}
	return all
}

func (w *world) stop(id history.InstanceID, how history.Status) {
	w.t.Helper()
	if how == history.Canceled {
		w.must(client.Cancel(w.t.Context(), w.c, id))
	} else {
		w.must(w.c.Terminate(w.t.Context(), id, nil))
	}
	w.ends(id, how)
}

func eachStop(t *testing.T, test func(t *testing.T, how history.Status, child bool)) {
	for _, how := range []history.Status{history.Canceled, history.Terminated} {
		for _, child := range []bool{false, true} {
			t.Run(fmt.Sprint(how, " child=", child), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, how, child) })
			})
		}
	}
}

func TestAStoppedBatchListsInterruptedItems(t *testing.T) {
	eachStop(t, func(t *testing.T, how history.Status, child bool) {
		w := &world{items: 400, broken: map[int]error{1: errBroken, 2: errDown}}
		w.start(t, importAll, job{Tolerate: 9, Again: true, Child: child})
		time.Sleep(1050 * time.Millisecond)
		w.stop("run", how)
		time.Sleep(time.Minute)
		all := w.listed()
		if !errors.Is(all[1], errBroken) || !errors.Is(all[2], reprise.ErrOutcomeUnknown) || len(all) > 17 || w.batch().Failed != 1 {
			t.Errorf("the batch is %+v, and lists %v", w.batch(), all)
		}
		_, err := w.c.RetryBatch(t.Context(), "run", "")
		w.refused("reprise rewind run --allow-repeats", err)
		w.repair()
		w.must(w.c.RewindWith(t.Context(), "run", client.RewindOptions{Undone: history.Undone("").AllowRepeats()}))
		w.ends("run", history.Completed)
	})
}

// The part is stopped with items that are done, that run, and that have not begun.
func TestAStoppedPartListsWhatItsBatchCounts(t *testing.T) {
	eachStop(t, func(t *testing.T, how history.Status, child bool) {
		ctx, w := t.Context(), (&world{items: 400}).start(t, importAll, job{Child: child})
		time.Sleep(750 * time.Millisecond)
		w.stop(w.first(client.Filter{Name: builtin.AllParts, Status: []history.Status{history.Running}}).ID, how)
		w.ends("run", history.Failed)
		time.Sleep(time.Minute)
		all, notBegun := w.listed(), 0
		w.mu.Lock()
		for item, err := range all {
			if w.keys[item] == "" && errors.Is(err, reprise.ErrNotBegun) {
				notBegun++
			} else if !errors.Is(err, reprise.ErrOutcomeUnknown) {
				t.Errorf("item %d may have run, and is listed with %v", item, err)
			}
		}
		w.mu.Unlock()
		if b := w.batch(); b.Failed != int64(len(all)) || notBegun == 0 {
			t.Errorf("the batch is %+v, and lists %v", b, all)
		}
		w.retry("run", history.Undone("").AllowRepeats(), fmt.Sprintf("runs %d failed items", len(all)), true)
		w.ends("run", history.Completed)
		page, err := w.c.ListPage(ctx, client.Filter{WaitsFor: "check"})
		if b := w.batch(); err != nil || len(page.Instances) > 0 || b.Done != 400 || b.Failed != 0 {
			t.Errorf("the batch is %+v, and to check are %+v, %v", b, page.Instances, err)
		}
	})
}

// The batch tolerates the items of the part, and goes on. When the part runs again, its lease is over.
func TestRetryOfAStoppedPartWhileItsBatchRuns(t *testing.T) {
	eachStop(t, func(t *testing.T, how history.Status, child bool) {
		w := (&world{items: 3000}).start(t, importAll, job{Tolerate: 1000, Child: child})
		time.Sleep(750 * time.Millisecond)
		w.stop(w.first(client.Filter{Name: builtin.AllParts, Status: []history.Status{history.Running}}).ID, how)
		time.Sleep(12 * time.Second)
		_, err := w.c.RetryBatch(t.Context(), "run", "")
		w.must(err)
		time.Sleep(time.Minute)
		if b := w.batch(); !b.Status.Ended() || b.Ended() != 3000 || !child && b.Failed > 0 || int64(len(w.listed())) != b.Failed {
			t.Errorf("the batch is %+v, and lists %v", b, w.listed())
		}
		w.retry("run", history.Undone("").AllowRepeats(), "", true) // children that were stopped need that
		if b := w.batch(); b.Done != 3000 {
			t.Errorf("the batch is %+v", b)
		}
	})
}

func TestARetrySettlesAStoppedPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, release := reprise.NewRegistry(), make(chan struct{})
		reprise.Bind(r, index, func(context.Context, int) (reprise.None, error) { <-release; return reprise.None{}, nil })
		reprise.Bind(r, listPages, func(context.Context, int) (reprise.Page[int, int], error) {
			return reprise.Page[int, int]{Items: []int{0, 1, 2, 3}}, nil
		})
		reprise.Bind(r, importAll, func(o *reprise.Orchestration, _ job) (string, error) {
			_, err := reprise.Batch(o, listPages, index, 4)
			return "", err
		})
		w := &world{t: t, Node: reprisetest.Start(t, r)}
		w.c = w.Client()
		w.must(client.Run(t.Context(), w.c, importAll, job{}, client.WithID("run")))
		time.Sleep(2 * time.Second)
		w.stop(w.first(client.Filter{Name: builtin.AllParts}).ID, history.Terminated)
		close(release)
		w.ends("run", history.Failed)
		if all := w.listed(); len(all) != 2 || w.batch().Failed != 2 {
			t.Errorf("the batch is %+v, and lists %v", w.batch(), all)
		}
		w.retry("run", "", "2 failed items", true)
		w.ends("run", history.Completed)
		if n := w.count(client.Filter{WaitsFor: "check"}); n != 0 {
			t.Errorf("%d runs have steps to check", n)
		}
	})
}

func TestARetrySaysWhatHoldsItUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, w := t.Context(), (&world{items: 16, broken: failing(errDown, 0)}).start(t, importAll, job{Again: true})
		time.Sleep(5 * time.Second)
		w.must(w.c.Suspend(ctx, w.batch().ID, ""))
		retry, err := w.c.RetryBatch(ctx, "run", "")
		w.must(err)
		after, err := w.c.WaitForBatchRetry(ctx, retry)
		w.says("is suspended", after.HeldUp, err)
	})
}

func TestWhyLeadsFromItemsToTheirBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := (&world{items: 30, broken: failing(reprise.ErrOutcomeUnknown, 1, 2, 20)}).start(t, importAll, job{Tolerate: 3, Once: true})
		w.ends("run", history.Completed)
		a, err := w.c.Why(t.Context(), "run")
		if w.says("Some items of a batch may have had their effect", a.Sentences, err); strings.Contains(strings.Join(a.Sentences, ""), "sub-orchestration") {
			t.Errorf("why names parts: %q", a.Sentences)
		}
		now, err := w.c.Overview(t.Context())
		w.must(err)
		for _, g := range now.Troubles {
			if g.Kind == history.TroubleToCheck && (g.Example != w.batch().ID || strings.Count(g.Detail, "unknown") != 1) {
				t.Errorf("the overview has %+v", g)
			}
		}
	})
	synctest.Test(t, func(t *testing.T) {
		w := (&world{items: 100, broken: failing(errDown, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15)}).start(t, importAll, job{Child: true, Again: true})
		time.Sleep(time.Minute)
		w.why("take up its whole limit")
	})
}

func TestARunKeepsItsBatchWhenItContinuesAsNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var broken atomic.Pointer[error]
		broken.Store(new(error(errBroken)))
		began := time.Now()
		w := custom(t, &broken, func(o *reprise.Orchestration) error {
			if o.Now().Sub(began) >= time.Hour {
				return nil
			}
			_, err := reprise.Batch(o, listPages, index, 2, reprise.From(1), reprise.Tolerate(1))
			return cmp.Or(err, o.Sleep(time.Hour), importAll.ContinueAsNew(o, job{}))
		})
		if w.ends("run", history.Completed); w.batch().Failed != 1 {
			t.Errorf("the batch is %+v", w.batch())
		}
	})
}
