package bench

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var backedUpFlag = flag.Int("backedup", 0, "waiting orchestrations that BenchmarkBackup copies and restores; 0 skips it")

// BenchmarkBackup copies a cluster with many small instances while W1 runs at half of the capacity,
// and restores the copy. It tells how much longer W1 takes meanwhile.
func BenchmarkBackup(b *testing.B) {
	if *backedUpFlag == 0 {
		b.Skip("-backedup is 0")
	}
	c, api := startCluster(b)
	if _, err := startAll(b.Context(), api, listener, newValue(1), *backedUpFlag, 512, "kept"); err != nil {
		b.Fatal(err)
	}
	half := capacity(b, api, hello5) / 2

	dir := dataDir(b)
	store := backup.Dir(filepath.Join(dir, "backups"))
	before := loaded(b, api, half, "before", func(ctx context.Context) error { return wait(ctx, length()) })
	var first, second backup.Report
	began := time.Now()
	during := loaded(b, api, half, "during", func(ctx context.Context) (err error) {
		first, err = backup.Create(ctx, api, store, backup.Options{Plain: true})
		return err
	})
	copied := time.Since(began)
	began = time.Now()
	again := loaded(b, api, half, "again", func(ctx context.Context) (err error) {
		second, err = backup.Create(ctx, api, store, backup.Options{Plain: true})
		return err
	})
	copiedAgain := time.Since(began)
	c.Close()

	began = time.Now()
	if err := os.Mkdir(filepath.Join(dir, "restored"), 0o755); err != nil {
		b.Fatal(err)
	}
	to := cluster.RestoreConfig{Name: "n1", Resume: true, DataDir: filepath.Join(dir, "restored", "n1")}
	if _, _, err := backup.Restore(b.Context(), store, "", to, nil); err != nil {
		b.Fatal(err)
	}
	restored := time.Since(began)
	wakeRestored(b, filepath.Join(dir, "restored"))

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(half, "W1/s")
	b.ReportMetric(milliseconds(before.percentile(0.99)), "p99-ms-before")
	b.ReportMetric(milliseconds(during.percentile(0.99)), "p99-ms-during")
	b.ReportMetric(milliseconds(again.percentile(0.99)), "p99-ms-again")
	b.ReportMetric(copied.Seconds(), "backup-s")
	b.ReportMetric(float64(first.AddedBytes)/1e6, "backup-MB")
	b.ReportMetric(copiedAgain.Seconds(), "again-s")
	b.ReportMetric(float64(second.AddedBytes)/1e6, "again-MB")
	b.ReportMetric(restored.Seconds(), "restore-s")
	b.ReportMetric(time.Since(began).Seconds(), "restore-and-start-s")
}

// loaded runs W1 at a constant rate while something else happens, and returns how long each
// orchestration took.
func loaded(b *testing.B, api *client.Client, rate float64, prefix string, meanwhile func(context.Context) error) latencies {
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	var failed error
	go func() {
		defer cancel()
		failed = meanwhile(ctx)
	}()
	runs, late := hello5.openLoop(ctx, api, rate, 4096, time.Minute, prefix)
	if failed != nil {
		b.Fatal(failed)
	}
	if late > 0 {
		b.Fatalf("%d orchestrations were not started, because too many were under way", late)
	}
	var all latencies
	for _, d := range runs {
		if d.err != nil {
			b.Fatal(d.err)
		}
		all = append(all, d.ended.Sub(d.began))
	}
	return all
}

// wakeRestored starts the restored node, and checks that the orchestrations still wait.
func wakeRestored(b *testing.B, dir string) {
	ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
	defer cancel()
	c, err := testcluster.Start(ctx, testcluster.Config{Dir: dir, Nodes: 1, Role: roleNode})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	if err := c.Ready(ctx); err != nil {
		b.Fatal(err)
	}
	api, err := client.Dial(c.APIAddrs())
	if err != nil {
		b.Fatal(err)
	}
	defer api.Close()
	wakeSome(ctx, b, api, *backedUpFlag)
}

// wakeSome checks that a hundred of so many orchestrations still wait.
func wakeSome(ctx context.Context, b *testing.B, api *client.Client, kept int) {
	for i := 0; i < kept; i += max(kept/100, 1) {
		if err := wake(ctx, api, history.InstanceID(fmt.Sprintf("kept-%d", i))); err != nil {
			b.Fatal(err)
		}
	}
}
