//go:build long

package nodetest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/valuewatch"
)

var (
	confide = reprise.NewOrchestrator[string, string]("confide")
	keep    = reprise.NewOrchestrator[string, string]("keep")
)

// bindSecretive binds a parent whose input and result go through a child.
func bindSecretive(r *reprise.Registry, _ string) {
	reprise.Bind(r, confide, func(o *reprise.Orchestration, secret string) (string, error) { return keep.Call(o, secret) })
	reprise.Bind(r, keep, func(_ *reprise.Orchestration, secret string) (string, error) { return secret, nil })
}

// filesWith returns the files of a disk that contain a text.
func filesWith(t *testing.T, fs vfs.FS, dir, text string) (found []string) {
	t.Helper()
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		path := fs.PathJoin(dir, name)
		info, err := fs.Stat(path)
		if err != nil {
			continue // deleted meanwhile
		}
		if info.IsDir() {
			found = append(found, filesWith(t, fs, path, text)...)
			continue
		}
		f, err := fs.Open(path)
		if err != nil {
			continue
		}
		data, err := io.ReadAll(f)
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(data, []byte(text)) {
			found = append(found, path)
		}
	}
	return found
}

// TestPurgeLeavesNoByte purges an instance and its child, and looks for their payload in all files of all
// nodes. Before the stores are compacted, it is there.
func TestPurgeLeavesNoByte(t *testing.T) {
	for name, size := range map[string]int{"small": 26, "in a file": 40 << 10, "staged": 300 << 10} {
		t.Run(name, func(t *testing.T) { purgeAndSearch(t, size) })
	}
}

func purgeAndSearch(t *testing.T, size int) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindSecretive
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		secret, neighbour := randomText(1, size), randomText(2, size)
		search := func(node string) (files []string) {
			for at := 0; at+26 <= size; at += 32 << 10 { // a long payload has several rows
				files = append(files, filesWith(t, w.disks[node], "/data", secret[at:at+26])...)
			}
			return files
		}
		for i := range 8 { // in several partitions
			w.run(w.nodes["a"], w.nodes["b"], startOf("confide", fmt.Sprint("s", i), secret))
			w.run(w.nodes["a"], w.nodes["b"], startOf("keep", fmt.Sprint("k", i), neighbour)) // it shares their files
		}
		w.run(w.nodes["a"], w.nodes["b"], startOf("chain", "other", 3))
		for i := range 8 {
			id := fmt.Sprint("s", i)
			req := api.PurgeRequest{
				Instance: api.InstanceRef{Hub: "default", ID: history.InstanceID(id)},
				Identity: api.RequestIdentity{ID: "purge " + id, Sent: time.Now()},
			}
			for _, by := range []string{"a", "c"} { // the second request is a repetition
				if purged, err := w.nodes[by].Purge(w.within(time.Minute), req, true); err != nil || purged != 2 {
					t.Fatalf("purge of %s: %d purged, want 2: %v", id, purged, err)
				}
			}
			if _, err := w.nodes["b"].Status(w.within(time.Minute), api.StatusRequest{Instance: req.Instance}); !errors.Is(err, api.ErrNotFound) {
				t.Fatalf("status of %s after the purge: %v", id, err)
			}
		}
		for _, name := range []string{"a", "b", "c"} {
			if files := search(name); len(files) == 0 || slices.ContainsFunc(files, valuewatch.IsFile) != (size > 32<<10) {
				t.Errorf("%s has the payload in %v before the stores are compacted, so this test shows nothing", name, files)
			}
		}
		for _, name := range []string{"a", "b", "c"} {
			done, err := w.nodes["a"].CompactNode(w.within(10*time.Minute), name)
			if err != nil || done.Before == 0 || done.After == 0 {
				t.Fatalf("compact %s: %+v, %v", name, done, err)
			}
		}
		for _, name := range []string{"a", "b", "c"} {
			if files := search(name); len(files) > 0 {
				t.Errorf("%s still has the payload in %s", name, strings.Join(files, ", "))
			}
		}
		got, err := w.nodes["c"].Status(w.within(time.Minute), api.StatusRequest{Instance: api.InstanceRef{Hub: "default", ID: "other"}})
		if err != nil || got.Status != history.Completed {
			t.Errorf("an instance that was not purged: %v, %v", got.Status, err)
		}
		for i := range 8 {
			wantOutput(w, w.nodes["c"], fmt.Sprint("k", i), neighbour)
		}
		w.run(w.nodes["a"], w.nodes["b"], startOf("chain", "after", 3))
	})
}

// A compaction writes entries that change nothing. If they are the last ones, the replicas must not look damaged.
func TestRestartAfterCompaction(t *testing.T) {
	for _, names := range [][]string{{"a"}, {"a", "b", "c"}} {
		bubble(t, func(t *testing.T, w *testCluster) {
			for _, name := range names {
				w.start(name, len(names))
			}
			w.ready()
			w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
			before := startOf("chain", "before", 3)
			w.run(w.nodes["a"], w.nodes["a"], before)
			for _, name := range names {
				if _, err := w.nodes["a"].CompactNode(w.within(time.Minute), name); err != nil {
					t.Fatal(err)
				}
			}
			for _, name := range names {
				w.crash(name)
			}
			for _, name := range names {
				w.start(name, len(names))
			}
			w.ready()
			if logged := w.logged(); strings.Contains(logged, "damaged") {
				t.Errorf("%d nodes have logged:\n%s", len(names), logged)
			}
			if got := w.status(w.nodes["a"], before.Instance); got.Status != history.Completed {
				t.Errorf("after the restart it is %v", got.Status)
			}
		})
	}
}
