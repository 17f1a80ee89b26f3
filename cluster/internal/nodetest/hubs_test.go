//go:build long

package nodetest

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/raftlog"
)

// TestHubLimits: a small limit holds exactly, although the instances are in different partitions and the
// requests come to different nodes.
func TestHubLimits(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		nodes := []*testNode{w.nodes["a"], w.nodes["b"], w.nodes["c"]}
		set := func(limits history.HubLimits) {
			t.Helper()
			if err := nodes[1].SetTaskHub(t.Context(), "default", &history.HubSettings{Limits: limits}); err != nil {
				t.Fatal(err)
			}
			w.until("all nodes know the limits", func() bool {
				for _, n := range nodes {
					if n.Layouts.Hub("default").Limits != limits {
						return false
					}
				}
				return true
			})
		}
		// start starts instances that wait for an event, and returns how many were refused.
		start := func(prefix string, n int) (refused int, last *api.LimitError) {
			t.Helper()
			for i := range n {
				_, err := nodes[i%3].StartInstance(t.Context(), startOf("list", fmt.Sprint(prefix, i), collection{Want: 1}))
				switch {
				case errors.As(err, &last):
					refused++
				case err != nil:
					t.Fatal(err)
				}
			}
			return refused, last
		}
		set(history.HubLimits{OpenInstances: 5})
		refused, why := start("open-", 9)
		if refused != 4 || !strings.Contains(why.Error(), "5 open orchestrations") || why.RetryAfter <= 0 {
			t.Fatalf("refused %d of 9: %v", refused, why)
		}
		// A copy of a request that was executed gets its answer, not a refusal.
		if a, err := nodes[2].StartInstance(t.Context(), startOf("list", "open-0", collection{Want: 1})); err != nil || !a.Started {
			t.Errorf("a copy: %+v, %v", a, err)
		}
		ref := startOf("list", "open-0", nil).Instance
		if err := nodes[0].Terminate(t.Context(), api.TerminateRequest{Instance: ref}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(why.RetryAfter) // as long as the refusal has said
		if refused, why := start("more-", 2); refused != 1 {
			t.Errorf("with one place, refused %d of 2: %v", refused, why)
		}
		hub, err := nodes[0].TaskHub(t.Context(), "default")
		if err != nil || hub.Open != 5 || hub.Ended != 1 || !hub.Own {
			t.Errorf("%+v, %v", hub, err)
		}

		set(history.HubLimits{StartsPerSecond: 3})
		time.Sleep(time.Second) // the starts before do not count any more
		refused, why = start("fast-", 30)
		if refused < 25 { // 3 at once, and another one if the starts took a third of a second
			t.Errorf("refused %d of 30 starts", refused)
		}
		time.Sleep(why.RetryAfter) // as long as the refusal has said
		if refused, why := start("late-", 1); refused != 0 {
			t.Errorf("refused after the time that it was told: %v", why)
		}
	})
}

// TestHubSettingsTogether: clients change different settings of a task hub by way of different nodes. A
// node that does not know the last change yet must not take it back.
func TestHubSettingsTogether(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		a, b, c := w.nodes["a"], w.nodes["b"], w.nodes["c"]
		for i := 1; i <= 10; i++ {
			hub := history.TaskHub(fmt.Sprint("hub-", i))
			want := history.HubSettings{Retain: history.DefaultHubSettings().Retain, Limits: history.HubLimits{OpenInstances: i, StartsPerSecond: i, StoredBytes: int64(i)}}
			for _, change := range []struct {
				by    *testNode
				field history.HubField
			}{{a, history.HubOpenInstances}, {b, history.HubStartsPerSecond}, {c, history.HubStoredBytes}} {
				if err := change.by.SetTaskHub(t.Context(), hub, &history.HubSettings{Limits: want.Limits}, change.field); err != nil {
					t.Fatal(err)
				}
			}
			if got, err := a.TaskHub(t.Context(), hub); err != nil || got.Settings != want {
				t.Errorf("%+v, %v; want %+v", got.Settings, err, want)
			}
		}
		if err := a.SetTaskHub(t.Context(), "x", &history.HubSettings{}, "color"); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("an unknown setting: %v", err)
		}
		// This must not drop the other settings: the retention of all other task hubs may be shorter.
		if err := a.SetTaskHub(t.Context(), "hub-1", nil, history.HubOpenInstances); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("a field without settings: %v", err)
		}
	})
}

// With many task hubs, the layout is a large value. Each later leader of the system group must read it from its file.
func TestLayoutInAFile(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.TuneRaft = func(c *raftlog.Config) { c.ValueFilesFrom = 100 } }
		w.three()
		for _, name := range []string{"a", "b", "c"} {
			if err := w.nodes[name].SetTaskHub(t.Context(), history.TaskHub("hub-"+name), &history.HubSettings{}); err != nil {
				t.Fatal(err)
			}
			w.kill(name)
			w.start(name, 3)
			w.ready()
		}
		if err := w.nodes["a"].SetTaskHub(t.Context(), "last", &history.HubSettings{}); err != nil || len(w.nodes["a"].Values().Of(0)) == 0 {
			t.Errorf("error %v, and files %v", err, w.nodes["a"].Values().All())
		}
	})
}

// TestRetention: a new cluster purges what has completed, and goes on with that after a change of leader.
// A cluster from a release without settings keeps everything until it is told otherwise.
func TestRetention(t *testing.T) {
	dose.FullOnly(t, "it simulates many minutes of a cluster")
	gone := func(w *testCluster, id string) bool {
		ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
		defer cancel()
		_, err := w.nodes["a"].Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: "default", ID: history.InstanceID(id)}})
		return errors.Is(err, api.ErrNotFound)
	}

	t.Run("new", func(t *testing.T) {
		bubble(t, func(t *testing.T, w *testCluster) {
			w.three()
			if keep := w.nodes["c"].Layouts.Hub("default"); keep != history.DefaultHubSettings() {
				t.Fatalf("a new cluster has the settings %+v", keep)
			}
			dir := t.TempDir()
			err := w.nodes["a"].SetTaskHub(t.Context(), "", &history.HubSettings{Retain: history.Retention{Completed: time.Minute}, Archive: dir, PlainArchive: true})
			if err != nil {
				t.Fatal(err)
			}
			w.run(w.nodes["a"], w.nodes["b"], startOf("chain", "x", 1))
			w.crash("b")
			time.Sleep(30 * time.Second) // half of the retention
			if gone(w, "x") {
				t.Fatal("purged too early")
			}
			time.Sleep(time.Minute) // the retention is over
			w.until("it is purged", func() bool { return gone(w, "x") })
			lines := readArchive(t, dir)
			if len(lines) != 1 || lines[0].ID != "x" || lines[0].Status != "Completed" || len(lines[0].History) < 5 ||
				!strings.Contains(fmt.Sprint(lines[0].History), fmt.Sprintf("position:%d time:", len(lines[0].History))) ||
				!strings.Contains(fmt.Sprint(lines[0].History), "type:ExecutionCompleted") {
				t.Errorf("the archive has %+v", lines)
			}
		})
	})
	t.Run("upgraded", func(t *testing.T) {
		bubble(t, func(t *testing.T, w *testCluster) {
			old := w.start("old", 1)
			w.ready()
			w.run(old, old, startOf("chain", "x", 1))
			backup, _, _ := w.backUp(old)
			w.crash("old")
			time.Sleep(2 * testDeathDelay) // until it counts as dead
			backup.Settings = nil          // as in a backup of release 0.1
			a := w.restore("a", backup)
			if got := a.Layouts.Hub("default"); got != (history.HubSettings{}) {
				t.Errorf("an upgraded cluster has the settings %+v", got)
			}
			if err := a.SetTaskHub(t.Context(), "default", &history.HubSettings{Retain: history.Retention{Completed: time.Second}}); err != nil {
				t.Fatal(err)
			}
			w.until("it is purged", func() bool { return gone(w, "x") })
		})
	})
}

// archivedLine is a line of an archive.
type archivedLine struct {
	ID, Status string
	History    []map[string]any
}

func readArchive(t *testing.T, dir string) (lines []archivedLine) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "hub-default", "*", "*.jsonl.gz"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		z, err := gzip.NewReader(f)
		if err != nil {
			t.Fatal(err)
		}
		for d := json.NewDecoder(z); ; {
			var line archivedLine
			if err := d.Decode(&line); err == io.EOF {
				break
			} else if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			lines = append(lines, line)
		}
	}
	return lines
}

// TestDeleteTaskHub: everything goes, also if the leaders change meanwhile, and other task hubs stay.
func TestDeleteTaskHub(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		a := w.nodes["a"]
		for i := range 30 {
			req := startOf("list", fmt.Sprint("open-", i), collection{Want: 1})
			if i%2 == 0 {
				req = startOf("chain", fmt.Sprint("done-", i), 1)
			}
			if _, err := a.StartInstance(t.Context(), req); err != nil {
				t.Fatal(err)
			}
			req.Instance.Hub = "other"
			if _, err := a.StartInstance(t.Context(), req); err != nil {
				t.Fatal(err)
			}
		}
		w.signal(a, "@tally@x", "add", 1, api.RequestIdentity{})
		if err := a.DeleteTaskHub(t.Context(), "default"); err != nil {
			t.Fatal(err)
		}
		if _, err := a.StartInstance(t.Context(), startOf("chain", "late", 1)); !errors.Is(err, api.ErrHubLimit) {
			t.Errorf("a start meanwhile: %v", err)
		}
		if err := a.SetTaskHub(t.Context(), "default", nil); !errors.Is(err, manage.ErrHubRefused) {
			t.Errorf("new settings meanwhile: %v", err)
		}
		w.crash("b")
		w.until("it is deleted", func() bool { return !a.Layouts.Hub("default").Deleted })
		hubs, err := a.TaskHubs(t.Context())
		if err != nil || len(hubs) != 2 || hubs[1].Name != "other" || hubs[1].Open != 15 || hubs[1].Ended != 15 {
			t.Errorf("%+v, %v", hubs, err)
		}
		if list, err := a.Entities(t.Context(), cluster.EntitiesQuery{Hub: "default", Transient: true}); err != nil || len(list.Entities) > 0 {
			t.Errorf("entities %+v, %v", list, err)
		}
		w.run(a, a, startOf("chain", "new", 1))
	})
}
