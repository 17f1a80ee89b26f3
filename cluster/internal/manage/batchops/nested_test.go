//go:build long

package batchops_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// A run of shelves has a batch of shelves, and each shelf has a batch with two items: twice its number, and the next.
var (
	shelves     = reprise.NewOrchestrator[int, reprise.None]("shelves")
	town        = reprise.NewOrchestrator[int, reprise.None]("town")    // has a library as its child
	library     = reprise.NewOrchestrator[int, reprise.None]("library") // has shelves as its child
	shelf       = reprise.NewOrchestrator[int, reprise.None]("shelf")
	listShelves = reprise.NewActivity[int, reprise.Page[int, int]]("list-shelves")
	listShelf   = reprise.NewActivity[int, reprise.Page[int, int]]("list-shelf")
)

// startShelves starts "run". The batches of the strict shelves tolerate no failure.
func startShelves(t *testing.T, d reprise.Orchestrator[int, reprise.None], count, strict int, broken ...int) *world {
	w := &world{t: t, broken: failing(errBroken, broken...), done: map[int]int{}, keys: map[int]string{}}
	r := reprise.NewRegistry()
	reprise.Bind(r, index, w.act)
	reprise.Bind(r, town, func(o *reprise.Orchestration, n int) (reprise.None, error) { return library.Call(o, n) })
	reprise.Bind(r, library, func(o *reprise.Orchestration, n int) (reprise.None, error) { return shelves.Call(o, n) })
	reprise.Bind(r, shelves, func(o *reprise.Orchestration, n int) (none reprise.None, err error) {
		_, err = reprise.Batch(o, listShelves, shelf, 4, reprise.From(n), reprise.Tolerate(n))
		return none, err
	})
	reprise.Bind(r, shelf, func(o *reprise.Orchestration, n int) (none reprise.None, err error) {
		tolerate := 2
		if n < strict {
			tolerate = 0
		}
		_, err = reprise.Batch(o, listShelf, index, 2, reprise.From(n), reprise.Tolerate(tolerate))
		return none, err
	})
	reprise.Bind(r, listShelves, func(_ context.Context, n int) (p reprise.Page[int, int], _ error) {
		for i := range n {
			p.Items = append(p.Items, i)
		}
		return p, nil
	})
	reprise.Bind(r, listShelf, func(_ context.Context, n int) (reprise.Page[int, int], error) {
		return reprise.Page[int, int]{Items: []int{2 * n, 2*n + 1}}, nil
	})
	w.Node = reprisetest.Start(t, r, reprisetest.Keep())
	w.c = w.Client()
	w.must(client.Run(t.Context(), w.c, d, count, client.WithID("run")))
	w.ends("run", history.Completed)
	return w
}

func TestRetryNamesTheNestedBatchesThatItLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ctx := startShelves(t, shelves, 3, 1, 0, 2, 10), t.Context() // the first shelf fails, and the second tolerates
		w.must(client.Execute(ctx, w.c, shelf, 5, client.WithID("unrelated")))
		w.repair()
		preview, err := client.Do(ctx, w.c, api.PreviewRetryBatch, api.RetryBatchParams{ID: "run"})
		w.says("Not retried", preview.Consequences, err)
		retry := w.retry("run", "", "Not retried", false)
		after, err := w.c.WaitForBatchRetry(ctx, retry)
		if err != nil || len(retry.RetryNext) != 1 || fmt.Sprint(after.RetryNext) != fmt.Sprint(retry.RetryNext) {
			t.Fatalf("%+v, and then %+v, %v", retry, after, err)
		}
		_, err = w.c.RetryBatch(ctx, "run", "")
		w.refused(string(retry.RetryNext[0]), err)
		w.retry(retry.RetryNext[0], "", "1 failed item", true)
		w.retry("run", "", "No item has failed", true)
		for item := range 6 {
			if w.done[item] != 1 {
				t.Errorf("item %d was done %d times", item, w.done[item])
			}
		}
	})
}

func TestNestedBatchesOfAChildAreFoundAcrossGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var broken []int
		for i := range api.MaxBatches + 1 {
			broken = append(broken, 2*i)
		}
		w, ctx := startShelves(t, town, len(broken), 0, broken...), t.Context()
		child := w.first(client.Filter{Name: library.Name()}).ID
		for _, id := range []history.InstanceID{"run", child} {
			_, err := w.c.RetryBatch(ctx, id, "")
			w.refused("Further nested batches", err)
		}
		w.must(w.c.Purge(ctx, child)) // as retention may
		_, err := w.c.RetryBatch(ctx, "run", "")
		w.refused("Not retried", err)
	})
}

func TestNestedBatchesOfAnEarlierRunDoNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ctx := startShelves(t, library, 1, 0, 0), t.Context()
		w.repair()
		time.Sleep(time.Second) // simulated; the next run begins after the first has ended
		w.must(w.c.Purge(ctx, "run"))
		w.must(client.Execute(ctx, w.c, library, 0, client.WithID("run")))
		if _, err := w.c.RetryBatch(ctx, "run", ""); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("got %v, want that it has no batch", err)
		}
	})
}
