package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var (
	itemsFlag    = flag.Int("items", 20_000, "items of W21")
	bigBatchFlag = flag.Int("bigbatch", 0, "items of BenchmarkBigBatch; 0 skips it")
)

// itemList is the numbers from From to To, for a Map or a batch.
type itemList struct {
	From, To, Limit int
	// Ledger is a directory in which each item notes its effect; empty: none.
	Ledger string `json:",omitempty"`
}

// ledgerItem fails while its directory has the file brokenFile, if it is Fragile.
type ledgerItem struct {
	N       int
	Ledger  string
	Fragile bool `json:",omitempty"`
}

const brokenFile, fragileItems, itemsOfPage = "broken", 50, 1000

var (
	mapOfItems   = reprise.NewOrchestrator[itemList, int]("bench.map")
	batchOfItems = reprise.NewOrchestrator[itemList, int]("bench.batch")
	listValues   = reprise.NewActivity[itemList, reprise.Page[value, itemList]]("bench.list-values")
	listForProof = reprise.NewActivity[itemList, reprise.Page[ledgerItem, itemList]]("bench.list-ledger-items")
	noteItem     = reprise.NewActivity[ledgerItem, reprise.None]("bench.note-item")

	errFragile = reprise.NewError("bench.fragile", "the item is broken")
)

func init() { badDayCode = append(badDayCode, bindBatches) }

func bindBatches(r *reprise.Registry) {
	reprise.Bind(r, mapOfItems, func(o *reprise.Orchestration, l itemList) (int, error) {
		results, err := reprise.Map(o, pageOf(l, l.To, newValue).Items, reprise.Limit(l.Limit),
			func(o *reprise.Orchestration, v value) reprise.Future[value] { return step.Start(o, v) })
		return len(results), err
	})
	reprise.Bind(r, batchOfItems, func(o *reprise.Orchestration, l itemList) (int, error) {
		if l.Ledger != "" {
			report, err := reprise.Batch(o, listForProof, noteItem, reprise.Limit(l.Limit), reprise.From(l), reprise.Tolerate(fragileItems))
			return int(report.Done), err
		}
		report, err := reprise.Batch(o, listValues, step, reprise.Limit(l.Limit), reprise.From(l))
		return int(report.Done), err
	})
	reprise.Bind(r, listValues, func(_ context.Context, l itemList) (reprise.Page[value, itemList], error) {
		return pageOf(l, itemsOfPage, newValue), nil
	})
	reprise.Bind(r, listForProof, func(_ context.Context, l itemList) (reprise.Page[ledgerItem, itemList], error) {
		return pageOf(l, itemsOfPage, func(n int) ledgerItem { return ledgerItem{n, l.Ledger, n%(l.To/fragileItems) == 0} }), nil
	})
	var files sync.Map
	reprise.Bind(r, noteItem, reprise.NoOutput(func(ctx context.Context, item ledgerItem) error {
		if item.Fragile {
			if _, err := os.Stat(filepath.Join(item.Ledger, brokenFile)); !errors.Is(err, fs.ErrNotExist) {
				return errors.Join(errFragile, err)
			}
		}
		open, _ := files.LoadOrStore(item.Ledger, sync.OnceValues(func() (*os.File, error) { return os.CreateTemp(item.Ledger, "effects-") }))
		file, err := open.(func() (*os.File, error))()
		if err != nil {
			return err
		}
		key := fnv.New64a()
		key.Write([]byte(reprise.Attempt(ctx).Key))
		_, err = fmt.Fprintf(file, "%d %d\n", item.N, key.Sum64()) // a kill does not lose what is written
		return err
	}))
}

func pageOf[Item any](l itemList, size int, item func(int) Item) (page reprise.Page[Item, itemList]) {
	for ; l.From < l.To && len(page.Items) < size; l.From++ {
		page.Items = append(page.Items, item(l.From))
	}
	if l.From < l.To {
		page.Next = l
	}
	return page
}

// BenchmarkW21 runs the same items with Map and as a batch, in turns.
func BenchmarkW21(b *testing.B) {
	c, api := startCluster(b)
	warm(b, api)
	for _, limit := range concurrencies(b, 20, 200) {
		b.Run(fmt.Sprintf("at=%d", limit), func(b *testing.B) {
			var took [2]time.Duration
			for i := range 4 {
				began, d := time.Now(), []reprise.Orchestrator[itemList, int]{mapOfItems, batchOfItems}[i%2]
				if done, err := client.Execute(b.Context(), api, d, itemList{To: *itemsFlag, Limit: limit}); err != nil || done != *itemsFlag {
					b.Fatal(done, err, c.Died())
				}
				took[i%2] += time.Since(began)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(2**itemsFlag)/took[1].Seconds(), "items/s")
			b.ReportMetric(took[0].Seconds()/took[1].Seconds(), "of-Map")
		})
	}
}

// BenchmarkBigBatch runs a batch of a tenth of the items, and then one of all, each on new nodes of 512 MiB. A node is
// killed after each tenth of the items. Fifty items fail, and one request repairs them.
func BenchmarkBigBatch(b *testing.B) {
	if *bigBatchFlag == 0 {
		b.Skip("-bigbatch is 0")
	}
	for _, items := range []int{*bigBatchFlag / 10, *bigBatchFlag} {
		b.Run(fmt.Sprint("items=", items), func(b *testing.B) { bigBatch(b, items) })
	}
}

func bigBatch(b *testing.B, items int) {
	c, api := startCluster(b, func(c *testcluster.Config) { c.Env = []string{"GOMEMLIMIT=512MiB"} })
	ctx, ledger := b.Context(), dataDir(b)
	must := func(err error) {
		if b.Helper(); err != nil {
			b.Fatal(errors.Join(err, c.Died()))
		}
	}
	must(os.WriteFile(filepath.Join(ledger, brokenFile), nil, 0o644))
	began := time.Now()
	h, err := client.Run(ctx, api, batchOfItems, itemList{To: items, Limit: 200, Ledger: ledger})
	must(err)

	var peak int64
	notePeak := func(n *testcluster.Node) {
		u, err := n.Usage()
		must(err)
		peak = max(peak, u.PeakRSSBytes)
	}
	kills := 0
	for ended := false; !ended; time.Sleep(200 * time.Millisecond) {
		all, err := api.Batches(ctx, h.ID())
		if must(err); len(all) == 0 {
			continue
		}
		if ended = all[0].Status.Ended(); !ended && all[0].Done > int64((kills+1)*items/10) {
			n := c.Nodes[kills%len(c.Nodes)]
			notePeak(n)
			must(n.Kill())
			must(n.Start(ctx))
			must(c.Ready(ctx))
			kills++
		}
	}
	done, err := h.Result(ctx)
	took := time.Since(began)
	if must(err); done != items-fragileItems {
		b.Fatalf("%d items are done", done)
	}

	began = time.Now()
	must(os.Remove(filepath.Join(ledger, brokenFile)))
	retry, err := api.RetryBatch(ctx, h.ID(), "")
	must(err)
	after, err := api.WaitForBatchRetry(ctx, retry)
	if must(err); !after.Repaired || after.Batches[0].Status != history.Completed {
		b.Fatalf("after the retry: %+v", after)
	}
	repair := time.Since(began)
	for _, n := range c.Nodes {
		notePeak(n)
	}
	repeats, err := checkLedger(ledger, items)
	must(err)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(items)/took.Seconds(), "items/s")
	b.ReportMetric(float64(peak)/1e6, "rss-MB")
	b.ReportMetric(float64(kills), "kills")
	b.ReportMetric(float64(repeats), "repeated-attempts")
	b.ReportMetric(repair.Seconds(), "repair-s")
}

// checkLedger checks that each item has had exactly one key, and that no other item had it. It counts the repeated attempts.
func checkLedger(dir string, items int) (repeats int, _ error) {
	files, err := filepath.Glob(filepath.Join(dir, "effects-*"))
	if err != nil {
		return 0, err
	}
	keyOf, keys := make([]string, items), make(map[string]bool, items)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return 0, err
		}
		for line := range strings.Lines(string(text)) {
			number, key, _ := strings.Cut(line, " ")
			n, err := strconv.Atoi(number)
			switch {
			case err != nil:
				return 0, err
			case keyOf[n] == key:
				repeats++
			case keyOf[n] != "":
				return 0, fmt.Errorf("item %d has had two keys", n)
			}
			keyOf[n], keys[key] = key, true
		}
	}
	if len(keys) != items {
		return 0, fmt.Errorf("%d items have had %d effects", items, len(keys))
	}
	return repeats, nil
}
