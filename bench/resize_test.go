package bench

import (
	"context"
	"flag"
	"log/slog"
	"os"
	"runtime/debug"
	"testing"
	"time"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var resizedFlag = flag.Int("resized", 0, "waiting orchestrations with which BenchmarkResize doubles the partitions; 0 skips it")

// BenchmarkResize doubles the partitions as docs/deploy/scaling.md says, and tells how long each step takes.
func BenchmarkResize(b *testing.B) {
	if *resizedFlag == 0 {
		b.Skip("-resized is 0")
	}
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	c, api := startCluster(b)
	_, err := startAll(b.Context(), api, listener, newValue(1), *resizedFlag, 512, "kept")
	must(err)
	ctx, cancel := context.WithTimeout(b.Context(), 20*time.Minute)
	defer cancel()
	store := backup.Dir(dataDir(b))
	first, err := backup.Create(ctx, api, store, backup.Options{Plain: true})
	must(err)

	began, last := time.Now(), time.Now()
	done := func(step string) {
		b.ReportMetric(time.Since(last).Seconds(), step+"-s")
		last = time.Now()
	}
	must(api.FreezeCluster(ctx))
	done("freeze")
	second, err := backup.Create(ctx, api, store, backup.Options{Plain: true})
	must(err)
	done("backup")
	debug.FreeOSMemory()
	must(testcluster.ResetOwnPeak())
	to := cluster.RestoreConfig{Name: c.Nodes[0].Name(), Resume: true, StillFrozen: true, DataDir: c.Nodes[0].Dir() + "-new", Partitions: 2 * first.Partitions, Logger: slog.New(slog.DiscardHandler)}
	_, _, err = backup.Restore(ctx, store, "", to, nil)
	must(err)
	done("restore")
	for _, n := range c.Nodes {
		must(n.Stop())
		must(os.Rename(n.Dir(), n.Dir()+"-old"))
	}
	done("stop")
	must(os.Rename(to.DataDir, c.Nodes[0].Dir()))
	for _, n := range c.Nodes {
		must(n.Start(ctx))
	}
	wakeSome(ctx, b, api, *resizedFlag)
	done("start")
	b.ReportMetric(time.Since(began).Seconds(), "down-s")
	must(c.Balanced(ctx))
	done("replicas")

	own, err := testcluster.OwnUsage()
	must(err)
	b.ReportMetric(float64(own.PeakRSSBytes)/1e6, "restore-rss-MB")
	b.ReportMetric(float64(second.Bytes)/1e6, "rows-MB")
	b.ReportMetric(0, "ns/op")
}
