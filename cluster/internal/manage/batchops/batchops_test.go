//go:build long

package batchops_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	outer      = reprise.NewOrchestrator[job, string]("outer")
	importAll  = reprise.NewOrchestrator[job, string]("import")
	listPages  = reprise.NewActivity[int, reprise.Page[int, int]]("list")
	index      = reprise.NewActivity[int, reprise.None]("index")
	indexOnce  = reprise.NewActivity[int, reprise.None]("index", reprise.AtMostOnce())
	indexAgain = reprise.NewActivity[int, reprise.None]("index", reprise.RetryForever(time.Hour, reprise.NotOn(errBroken)))
	indexChild = reprise.NewOrchestrator[int, reprise.None]("index-child")
	listTexts  = reprise.NewActivity[int, reprise.Page[string, int]]("list-texts")
	indexText  = reprise.NewActivity[string, reprise.None]("index-text")
	announce   = reprise.NewActivity[int, reprise.None]("announce")
	errBroken  = reprise.NewError("broken", "the document is broken")
)

// announced is the item for which the step after the batch acts.
const announced = -1

type job struct {
	Tolerate           int
	Child, Once, Again bool
	InSaga, Large      bool
}

// world is a cluster, and the ledger of the effects outside it.
type world struct {
	*reprisetest.Node
	t     *testing.T
	c     *client.Client
	items int
	more  []reprise.RegistryOption

	mu     sync.Mutex // guards the fields below
	broken map[int]error
	done   map[int]int
	keys   map[int]string
}

func (w *world) act(ctx context.Context, item int) (reprise.None, error) {
	time.Sleep(100 * time.Millisecond)
	w.mu.Lock()
	defer w.mu.Unlock()
	key := reprise.Attempt(ctx).Key
	if old := w.keys[item]; old != "" && old != key {
		w.t.Errorf("item %d has the keys %s and %s", item, old, key)
	}
	if w.keys[item] = key; w.broken[item] == nil {
		w.done[item]++
	}
	return reprise.None{}, w.broken[item]
}

func (w *world) run(o *reprise.Orchestration, j job) (_ string, err error) {
	var each reprise.ItemStep[int] = index
	switch {
	case j.Child:
		each = indexChild
	case j.Once:
		each = indexOnce
	case j.Again:
		each = indexAgain
	}
	var saga reprise.Saga
	defer saga.Compensate(o, &err)
	if j.InSaga {
		if _, err := reprise.Step(o, &saga, announce, announce, -2).Await(o); err != nil {
			return "", err
		}
	}
	var report reprise.BatchReport
	if j.Large {
		report, err = reprise.Batch(o, listTexts, indexText, 16, reprise.Tolerate(j.Tolerate))
	} else {
		report, err = reprise.Batch(o, listPages, each, 16, reprise.Tolerate(j.Tolerate))
	}
	if err == nil {
		_, err = announce.Call(o, announced)
	}
	return fmt.Sprint(report.Done, " ", report.Failed), err
}

func (w *world) start(t *testing.T, d reprise.Orchestrator[job, string], j job, opts ...reprisetest.Option) *world {
	w.t, w.done, w.keys = t, map[int]int{}, map[int]string{}
	r := reprise.NewRegistry(w.more...)
	reprise.Bind(r, importAll, w.run)
	reprise.Bind(r, outer, func(o *reprise.Orchestration, j job) (string, error) { return importAll.Call(o, j) })
	reprise.Bind(r, index, w.act)
	reprise.Bind(r, announce, func(ctx context.Context, item int) (reprise.None, error) {
		if item != announced {
			return reprise.None{}, nil
		}
		return w.act(ctx, item)
	})
	reprise.Bind(r, indexChild, func(o *reprise.Orchestration, item int) (reprise.None, error) {
		if j.Again {
			return indexAgain.Call(o, item)
		}
		return index.Call(o, item)
	})
	reprise.Bind(r, listPages, func(_ context.Context, from int) (p reprise.Page[int, int], _ error) {
		for i := from; i < min(from+100, w.items); i++ {
			p.Items = append(p.Items, i)
		}
		if from+100 < w.items {
			p.Next = from + 100
		}
		return p, nil
	})
	reprise.Bind(r, listTexts, func(_ context.Context, from int) (p reprise.Page[string, int], _ error) {
		for i := from; i < from+20; i++ {
			p.Items = append(p.Items, strings.Repeat("x", 20_000+i))
		}
		p.Next = (from + 20) % w.items
		return p, nil
	})
	reprise.Bind(r, indexText, func(ctx context.Context, text string) (reprise.None, error) { return w.act(ctx, len(text)-20_000) })
	w.Node = reprisetest.Start(t, r, append(opts, reprisetest.Keep())...)
	w.c = w.Client()
	w.must(client.Run(t.Context(), w.c, d, j, client.WithID("run")))
	return w
}

func (w *world) must(results ...any) {
	w.t.Helper()
	if err, _ := results[len(results)-1].(error); err != nil {
		w.t.Fatal(err)
	}
}

func failing(err error, items ...int) map[int]error {
	all := map[int]error{}
	for _, item := range items {
		all[item] = err
	}
	return all
}

func (w *world) repair(stillBroken ...int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.broken, func(item int, _ error) bool { return !slices.Contains(stillBroken, item) })
}

func (w *world) ends(id history.InstanceID, want history.Status) client.Instance {
	w.t.Helper()
	in, err := w.c.Wait(w.t.Context(), id)
	if err != nil || in.Status != want {
		w.t.Fatalf("%s is %v with %+v, %v; want %v", id, in.Status, in.Failure, err, want)
	}
	return in
}

func (w *world) batch() history.BatchStatus {
	w.t.Helper()
	all, err := w.c.Batches(w.t.Context(), "run")
	if err != nil || len(all) != 1 {
		w.t.Fatalf("the batches are %+v, %v", all, err)
	}
	return all[0]
}

func (w *world) hasFailed(want ...int) {
	w.t.Helper()
	var got []int
	for f, err := range client.FailedItems[int](w.t.Context(), w.c, "run") {
		if err != nil || !errors.Is(f.Err, w.broken[f.Item]) {
			w.t.Fatalf("got %+v, %v", f, err)
		}
		got = append(got, f.Item)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		w.t.Fatalf("the failed items are %v, want %v", got, want)
	}
}

func (w *world) retry(id history.InstanceID, undone history.Undone, says string, repaired bool) api.BatchRetry {
	w.t.Helper()
	retry, err := w.c.RetryBatch(w.t.Context(), id, undone)
	w.says(says, retry.Sentences, err)
	if after, err := w.c.WaitForBatchRetry(w.t.Context(), retry); err != nil || after.Repaired != repaired {
		w.t.Fatalf("after %+v: %+v, %v", retry, after, err)
	}
	return retry
}

func (w *world) says(want string, got any, err error) {
	w.t.Helper()
	if text := fmt.Sprintf("%+v", got); err != nil || !strings.Contains(text, want) {
		w.t.Fatalf("want %q, got %s, %v", want, text, err)
	}
}

func (w *world) why(has ...string) {
	w.t.Helper()
	a, err := w.c.Why(w.t.Context(), "run")
	text := fmt.Sprint(a.Sentences, a.Advice)
	for _, want := range has {
		w.says(want, text, err)
	}
	if strings.Contains(text, "Deploy a fix first") || strings.Contains(text, builtin.PartOf("")) {
		w.t.Errorf("why says: %s", text)
	}
}

func (w *world) refused(want string, results ...any) {
	w.t.Helper()
	if err, _ := results[len(results)-1].(error); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), want) {
		w.t.Errorf("got %v, want a refusal with %q", err, want)
	}
}

func (w *world) allDoneOnce() {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	for item := announced; item < w.items; item++ {
		if w.done[item] != 1 {
			w.t.Fatalf("item %d was done %d times", item, w.done[item])
		}
	}
}

func (w *world) first(f client.Filter) client.Instance {
	w.t.Helper()
	page, err := w.c.ListPage(w.t.Context(), f)
	if err != nil || len(page.Instances) == 0 {
		w.t.Fatalf("nothing fits %+v: %v", f, err)
	}
	return page.Instances[0]
}

var failedParts = client.Filter{Name: builtin.AllParts, Status: []history.Status{history.Failed}}

func TestRetryOfAFailedRunThroughAKill(t *testing.T) {
	for name, j := range map[string]job{"activities": {Tolerate: 2}, "children": {Tolerate: 2, Child: true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := (&world{items: 300, broken: failing(errBroken, 3, 40, 41)}).start(t, importAll, j, reprisetest.Nodes(3))
				w.ends("run", history.Failed)
				b := w.batch()
				if b.Failed != 3 || !b.Stopped || b.Done != int64(len(w.done)) || b.Running != 0 {
					t.Fatalf("the batch is %+v", b)
				}
				w.Kill(w.Leader(b.ID))
				w.hasFailed(3, 40, 41)
				w.why("3 failed", "reprise batch failed run", "reprise batch retry run")
				p, err := w.c.Preview(t.Context(), "run", client.Change{Action: history.Rewind})
				w.says("runs its failed items again: 3 of", p.Consequences, err)
				w.repair(40)
				if retry := w.retry("run", "", `"run" has failed because of the batch`, false); retry.Batches[0].Rewound != "run" {
					t.Errorf("the retry is %+v", retry)
				}
				w.ends("run", history.Completed)
				w.hasFailed(40)
				w.why("1 failed (tolerated)", "reprise batch failed run", "reprise batch retry run")
				w.repair()
				w.retry("run", "", "Only the batch is rewound", true)
				w.retry("run", "", "No item has failed", true)
				w.hasFailed()
				w.allDoneOnce()
			})
		})
	}
}

func TestRetryWhileTheBatchRuns(t *testing.T) {
	for name, j := range map[string]job{"activities": {Tolerate: 9, Again: true}, "children": {Tolerate: 9, Again: true, Child: true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &world{items: 100, broken: map[int]error{2: errors.New("the index is down"), 90: errBroken}}
				w.start(t, importAll, j)
				time.Sleep(time.Minute)
				if b := w.batch(); b.Done != 98 || b.Failed != 1 || b.Retrying != 1 || b.Running != 0 || !strings.Contains(b.LastError, "the index is down") {
					t.Fatalf("the batch is %+v", b)
				}
				page, err := client.Do(t.Context(), w.c, api.ListFailedItems, api.FailedItemsParams{ID: "run", Retrying: true})
				if err != nil || len(page.Items) != 1 || string(page.Items[0].Input) != "2" || page.Items[0].Attempt != 2 {
					t.Fatalf("being retried: %+v, %v", page, err)
				}
				w.why("98 of 100 done, 1 failed, 1 being retried", "the index is down", "--retrying")
				w.repair(2)
				w.retry("run", "", "ends for 1 activity", false)
				w.hasFailed()
				w.repair()
				w.retry(w.batch().ID, "", "ends for 1 activity", true)
				w.ends("run", history.Completed)
				w.allDoneOnce()
				for u := range w.c.Unhandled(t.Context(), history.UnhandledFilter{}) {
					t.Errorf("unhandled: %+v", u)
				}
			})
		})
	}
}

func TestRetrySaysWhatMustWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{items: 16, broken: map[int]error{0: errors.New("the index is down"), 1: errBroken}}
		w.start(t, importAll, job{Tolerate: 9, Again: true})
		time.Sleep(time.Minute)
		w.repair()
		w.retry("run", "", "Not yet retried: 1 failed item", false)
		w.ends("run", history.Completed)
		w.retry("run", "", "runs 1 failed item again", true)
		w.allDoneOnce()
	})
}

func TestRetryKeepsTheGuards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := (&world{items: 30, broken: failing(reprise.ErrOutcomeUnknown, 7)}).start(t, importAll, job{Tolerate: 1, Once: true})
		w.ends("run", history.Completed)
		w.repair()
		if w.retry("run", "", "stays failed if it may act twice", false); w.done[7] != 0 {
			t.Fatal("the item has run again without consent")
		}
		w.retry("run", history.Undone("").AllowRepeats(), "Repeats are allowed", true)
		w.allDoneOnce()
	})
	synctest.Test(t, func(t *testing.T) {
		w := (&world{items: 30, broken: failing(errBroken, 7)}).start(t, importAll, job{InSaga: true})
		w.ends("run", history.Failed)
		w.repair()
		_, err := w.c.RetryBatch(t.Context(), "run", "")
		w.refused("--undone", err)
		w.refused("a saga above it", w.c.Rewind(t.Context(), w.batch().ID, ""))
		w.retry("run", history.KeepUndone, "is rewound", true)
		w.ends("run", history.Completed)
		w.allDoneOnce()
	})
}

func TestRetryRewindsOnlyWhatHasFailedForTheBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := (&world{items: 30, broken: failing(errBroken, 7, announced)}).start(t, importAll, job{Tolerate: 1})
		before := w.ends("run", history.Failed)
		w.repair()
		w.retry("run", "", "Only the batch is rewound", true)
		if after := w.ends("run", history.Failed); after.Execution != before.Execution {
			t.Error("the run was rewound for another step")
		}
	})
	synctest.Test(t, func(t *testing.T) {
		w := (&world{items: 30, broken: failing(errBroken, 7)}).start(t, outer, job{})
		w.ends("run", history.Failed)
		w.repair()
		w.retry(w.first(client.Filter{Name: "import"}).ID, "", `"run" has failed because of the batch`, true)
		w.ends("run", history.Completed)
		w.allDoneOnce()
	})
}

func TestFailedItemsInPagesAndEncrypted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		codec, err := encryption.FromText("encrypt " + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 32))))
		if err != nil {
			t.Fatal(err)
		}
		var broken []int
		for i := 0; i < 400; i += 3 {
			broken = append(broken, i)
		}
		w := (&world{items: 400, more: []reprise.RegistryOption{reprise.WithCodec(codec)}, broken: failing(errBroken, broken...)}).start(t, importAll, job{Tolerate: 400})
		w.ends("run", history.Completed)
		w.hasFailed(broken...)
		seen := map[string]bool{}
		for item, err := range w.c.Decrypted().FailedItems(t.Context(), api.FailedItemsParams{ID: "run", Limit: 7}) {
			if err != nil || seen[string(item.Input)] || !strings.Contains(item.Failure.Text(), "is broken") {
				t.Fatalf("got %+v, %v", item, err)
			}
			seen[string(item.Input)] = true
		}
		in, err := w.c.Decrypted().Status(t.Context(), w.batch().ID)
		if w.says(`"failed":134`, string(in.CustomStatus), err); len(seen) != len(broken) || !seen["399"] {
			t.Errorf("the pages have %d items", len(seen))
		}
		if _, err := client.Do(t.Context(), w.c, api.ListFailedItems, api.FailedItemsParams{ID: "run", Cursor: "x"}); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("with a wrong cursor: %v", err)
		}
		w.repair()
		w.retry("run", "", "134 failed items", true)
		w.allDoneOnce()
	})
}

func TestABatchIsOneThing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, w := t.Context(), (&world{items: 60, broken: failing(errBroken, 7, 8)}).start(t, importAll, job{Child: true})
		w.ends("run", history.Failed)
		b, part, item := w.batch().ID, w.first(failedParts).ID, w.first(client.Filter{Name: indexChild.Name(), Status: failedParts.Status}).ID
		for _, id := range []history.InstanceID{b, part, item} {
			w.refused("reprise batch retry", w.c.RewindWith(ctx, id, client.RewindOptions{Guard: &history.Guard{From: "index", WithParents: id == item}}))
		}
		for _, id := range []history.InstanceID{part, item} {
			w.refused("reprise batch retry", w.c.Rewind(ctx, id, ""))
		}
		for _, id := range []history.InstanceID{b, part} {
			_, err := w.c.Restart(ctx, id, client.AllowRepeats())
			w.refused("reprise batch retry", err)
			_, err = w.c.ForkWith(ctx, id, 2, client.ForkOptions{})
			w.refused("reprise batch retry", err)
		}
		_, err := w.c.Restart(ctx, "run")
		w.refused("all its items again", err)
		w.refused("index", w.c.RewindWith(ctx, "run", client.RewindOptions{Guard: &history.Guard{From: "index"}}))
		now, err := w.c.Overview(ctx)
		if err != nil || slices.ContainsFunc(now.Troubles, func(t history.Trouble) bool { return builtin.IsPart(t.Name) }) {
			t.Errorf("the overview is %+v, %v", now.Troubles, err)
		}

		w.repair()
		id, _, err := w.c.StartJob(ctx, client.Filter{Status: failedParts.Status}, client.Change{Action: history.Rewind})
		w.must(err)
		time.Sleep(time.Minute)
		if j, err := w.c.Job(ctx, id); err != nil || j.Done != 1 || j.Failed != 0 {
			t.Errorf("the job is %+v, %v", j, err)
		}
		w.ends("run", history.Completed)
		w.allDoneOnce()
	})
}

func TestSuspendTerminateAndPurgeCoverAll(t *testing.T) {
	for _, opts := range [][]client.PurgeOption{nil, {client.WithChildren()}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, w := t.Context(), (&world{items: 1 << 20}).start(t, importAll, job{Child: true})
			time.Sleep(time.Second)
			w.why("running", "It is under way")
			b := w.batch().ID
			count := func(status ...history.Status) int64 {
				time.Sleep(time.Minute)
				return w.count(client.Filter{Status: status}) + w.count(client.Filter{Status: status, Name: builtin.AllParts})
			}
			w.must(w.c.Suspend(ctx, b, "", client.WithoutChildren()))
			if n := count(history.Running); n != 1 {
				t.Errorf("%d runs go on", n)
			}
			w.must(w.c.Terminate(ctx, b, nil, client.WithoutChildren()))
			if n := count(history.Running, history.Pending, history.Suspended); n != 0 {
				t.Errorf("%d runs are open", n)
			}
			_, err := w.c.RetryBatch(ctx, b, "")
			w.refused("was terminated", err)
			all := count()
			if n, err := w.c.Purge(ctx, "run", opts...); err != nil || int64(n) != all || count() != 0 {
				t.Errorf("purged %d of %d: %v", n, all, err)
			}
		})
	}
}

func TestPurgeAfterContinueAsNewAndRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{items: 600, broken: failing(errBroken, 7, 590)}
		w.start(t, importAll, job{Tolerate: 1, Large: true}).ends("run", history.Failed)
		w.repair()
		w.retry("run", "", "2 failed items", true)
		w.ends("run", history.Completed)
		w.allDoneOnce()
		parts := map[history.InstanceID]bool{}
		for e, err := range w.c.History(t.Context(), w.batch().ID, "") {
			w.must(err)
			if b, ok := e.Body.(*history.SubOrchestrationInstanceCreated); ok {
				parts[b.Instance] = true
			}
		}
		if n, err := w.c.Count(t.Context(), client.Filter{Name: builtin.AllParts}); err != nil || n <= int64(len(parts)) {
			t.Fatalf("the history names all %d parts: %v", n, err)
		}
		w.must(w.c.Purge(t.Context(), "run"))
		if n := w.count(client.Filter{}) + w.count(client.Filter{Name: builtin.AllParts}); n != 0 {
			t.Errorf("%d runs are left", n)
		}
	})
}
