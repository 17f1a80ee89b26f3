//go:build long

package nodetest

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/grpc/test/bufconn"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/valuewatch"
)

// These tests have the thresholds of production. purge_test.go and smalldisk_test.go have large values, too.

var (
	binder    = reprise.NewEntity[string]("binder")
	fileAway  = reprise.NewOperation[string, reprise.None](binder, "file")
	interview = reprise.NewOrchestrator[interviewPlan, int]("interview")
	respond   = reprise.NewActivity[question, string]("respond")
)

type interviewPlan struct{ Rounds, MessageBytes int }

type question struct {
	MessageBytes int
	Messages     []string
}

// largeSizes has a value of one row, one that is staged, and one of many rows.
var largeSizes = []int{40 << 10, 300 << 10, 1100 << 10}

// randomText returns a text that no compression changes much.
func randomText(seed, size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(b) // never fails
	return base64.StdEncoding.EncodeToString(b)[:size]
}

func bindLarge(r *reprise.Registry, node string) {
	bindSecretive(r, node)
	reprise.Bind(r, fileAway, func(_ *reprise.EntityContext, state *string, text string) (none reprise.None, _ error) {
		*state = text
		return none, nil
	})
	reprise.Bind(r, respond, func(_ context.Context, q question) (string, error) {
		return randomText(len(q.Messages), q.MessageBytes), nil
	})
	reprise.Bind(r, interview, func(o *reprise.Orchestration, p interviewPlan) (int, error) {
		q := question{MessageBytes: p.MessageBytes}
		for range p.Rounds {
			answer, err := respond.Call(o, q)
			if err != nil {
				return 0, err
			}
			q.Messages = append(q.Messages, answer)
		}
		return len(q.Messages), nil
	})
}

// putLarge completes a run with a child for each size, and replaces the state of an entity. Each round has other texts.
func putLarge(w *testCluster, by *testNode, round int) {
	w.t.Helper()
	for i, size := range largeSizes {
		id, text := fmt.Sprint("large-", round, "-", i), randomText(10*round+i, size)
		w.run(by, by, startOf("confide", id, text))
		w.signal(by, binder.Key(fmt.Sprint(i)).ID(), "file", text, requestNow(id))
	}
	wantLarge(w, by, round)
}

// wantLarge checks what the rounds of putLarge have left, up to the last one.
func wantLarge(w *testCluster, by *testNode, last int) {
	w.t.Helper()
	for i, size := range largeSizes {
		for round := range last + 1 {
			wantOutput(w, by, fmt.Sprint("large-", round, "-", i), randomText(10*round+i, size))
		}
		w.settled(by, binder.Key(fmt.Sprint(i)).ID(), hasState(strconv.Quote(randomText(10*last+i, size))))
	}
}

// wantOutput checks a run that has returned its input.
func wantOutput(w *testCluster, by *testNode, id, text string) {
	w.t.Helper()
	got, want := w.status(by, entityRef(history.InstanceID(id))), strconv.Quote(text)
	if string(got.Input) != want || string(got.Output) != want {
		w.t.Errorf("%s is %v with a wrong input or output, of %d and %d bytes; want %d", id, got.Status, len(got.Input), len(got.Output), len(want))
	}
}

func valueFileBytes(n *testNode) (sum int64) {
	for _, bytes := range n.Values().Bytes() {
		sum += bytes
	}
	return sum
}

func wantValueFiles(w *testCluster) {
	w.t.Helper()
	for name, n := range w.nodes {
		w.until(name+" has files of values", func() bool { return valueFileBytes(n) > int64(slices.Max(largeSizes)) })
	}
}

// clientOf returns a client of one node.
func clientOf(w *testCluster, n *testNode) (_ *client.Client, hangUp func()) {
	w.t.Helper()
	port, s := bufconn.Listen(1<<20), server.New(n.Node, server.Config{Logger: slog.New(slog.DiscardHandler)})
	go func() { _ = s.Serve(port) }() // ends with Stop
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return port.DialContext(ctx) }
	c, err := client.Dial([]string{string(n.self) + ":1"}, client.WithGivenAddressesOnly(), client.WithDialer(dial))
	if err != nil {
		w.t.Fatal(err)
	}
	return c, func() { _ = c.Close(); s.Stop(w.within(0)) }
}

func TestBackupsHaveLargeValues(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindLarge
		w.three()
		a, store := w.nodes["a"], backup.Dir(t.TempDir())
		c, hangUp := clientOf(w, a)
		var ids []string
		for round := range 2 {
			putLarge(w, a, round)
			for i := 0; round == 0 && i < 40; i++ { // a partition gets an increment only if that is small beside it
				w.run(a, a, startOf("keep", fmt.Sprint("ballast-", i), randomText(100+i, 200<<10)))
			}
			r, err := backup.Create(t.Context(), c, store, backup.Options{Plain: true})
			if err != nil || r.Increments != round {
				t.Errorf("backup %d: %+v, %v", round, r, err)
			}
			ids = append(ids, r.ID)
		}
		hangUp()
		wantValueFiles(w)
		for round, partitions := range []int{4, 3} {
			for name := range w.nodes {
				w.crash(name)
			}
			time.Sleep(2 * testDeathDelay) // until they count as dead
			w.disks["a"] = vfs.NewMem()
			to := cluster.RestoreConfig{Name: "a", DataDir: "/data", FS: w.disks["a"], Resume: true, Partitions: partitions, Logger: w.logger()}
			if _, _, err := backup.Restore(t.Context(), store, ids[round], to, nil); err != nil {
				t.Fatal(err)
			}
			a = w.start("a", 1)
			w.ready()
			wantLarge(w, a, round)
			putLarge(w, a, round+1)
			wantValueFiles(w)
		}
	})
}

// The survivor has had a power cut, so only its log refers to the values.
func TestRecoverKeepsLargeValues(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind, w.disks["a"] = bindLarge, vfs.NewCrashableMem()
		w.written(0)
		putLarge(w, w.nodes["b"], 0)
		w.eventually(w.nodes["a"], "all three have the same", level)
		wantValueFiles(w)
		left := w.disks["a"].CrashClone(vfs.CrashCloneCfg{})
		for name := range w.nodes {
			w.crash(name)
		}
		w.disks = map[string]*vfs.MemFS{"a": left}
		if _, err := cluster.Recover(w.recovering("a", "b", "c")); err != nil {
			t.Fatal(err)
		}
		a := w.start("a", 3)
		w.ready()
		wantLarge(w, a, 0)
		b := w.start("b", 0)
		w.start("c", 0)
		w.eventually(a, "all three vote again", func(d api.Cluster) bool { return allVote(d, 3) })
		w.crash("a")
		wantLarge(w, b, 0)
	})
}

func TestRetentionFreesFilesOfValues(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		const runs, size, diskBytes = 40, 500 << 10, 256 << 20
		w.bind, w.disks["a"] = bindLarge, vfs.NewMem()
		// A small disk has a short log, and small files. This one never looks full.
		w.disks["a"].TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: diskBytes, TotalBytes: diskBytes})
		w.configure = func(c *cluster.Config) { c.Partitions = 1 }
		a := w.start("a", 1)
		w.ready()
		if err := a.SetTaskHub(t.Context(), "", &history.HubSettings{Retain: history.Retention{Completed: 2 * time.Minute}}); err != nil {
			t.Fatal(err)
		}
		for i := range runs {
			w.run(a, a, startOf("keep", fmt.Sprint("k", i), randomText(i, size)))
		}
		time.Sleep(90 * time.Second) // sweeps have examined all files
		before := valueFileBytes(a)
		if before < runs*size {
			t.Fatalf("the files have only %d bytes", before)
		}
		time.Sleep(time.Minute) // the retention is over
		w.until("retention has purged the runs", func() bool {
			_, err := a.Status(w.within(time.Minute), api.StatusRequest{Instance: entityRef(history.InstanceID(fmt.Sprint("k", runs-1)))})
			return errors.Is(err, api.ErrNotFound)
		})
		w.until("only the files of the log are left", func() bool { return valueFileBytes(a) < runs*size/3 })
	})
}

// Each input has all earlier messages. Neither staging nor the files may undo that it is stored as a difference. So a
// message is written as a result and in the next input, and never again.
func TestConversationIsWrittenAsDifferences(t *testing.T) {
	for _, plan := range []interviewPlan{{Rounds: 12, MessageBytes: 40 << 10}, {Rounds: 6, MessageBytes: 300 << 10}} {
		bubble(t, func(t *testing.T, w *testCluster) {
			var watch valuewatch.Watch
			w.bind, w.configure = bindLarge, func(c *cluster.Config) { c.FS = watch.Disk(c.Name, c.FS) }
			a := w.start("a", 1)
			w.ready()
			w.run(a, a, startOf("interview", "i", plan))
			written, all := watch.Counts().Bytes, int64(plan.Rounds*plan.MessageBytes)
			if t.Logf("%+v: %d bytes were written for %d", plan, written, all); written < all || written > 2*all {
				t.Error("each message must be written once or twice")
			}
		})
	}
}

// The previous release could not read a reference, and the others may still go back to it.
func TestNoFilesOfValuesBesideAnOlderNode(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindLarge
		w.release(history.ValueFilesLevel - 1)
		w.start("a", 3)
		w.release(newer)
		b := w.start("b", 3)
		w.start("c", 3)
		w.ready()
		w.eventually(b, "leaders are spread", spreadAsPreferred)
		putLarge(w, b, 0)
		for name, disk := range w.disks {
			if files, _ := disk.List("/data/raft/values"); len(files) > 0 {
				t.Errorf("%s has the files %s", name, strings.Join(files, ", "))
			}
		}
		w.upgrade("a", newer)
		w.until("the level rises", func() bool { _, err := b.UpgradeCluster(w.within(time.Minute)); return err == nil })
		putLarge(w, b, 1)
		wantValueFiles(w)
	})
}
