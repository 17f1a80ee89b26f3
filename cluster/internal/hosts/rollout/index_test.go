package rollout

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster/internal/hosts/lastwords"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/wiretest"
)

func TestANameIsFreedAfterAMonthOrWithItsTaskHub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var connected atomic.Pointer[[]history.Worker]
		cfg := IndexConfig{FS: vfs.NewMem(), Log: slog.New(slog.DiscardHandler), Workers: func() []history.Worker { return *connected.Load() }, Freed: func() {}}
		cfg.Replace = func(file string, b []byte) error { return lastwords.Save(cfg.FS, cfg.FS.PathJoin(cfg.Dir, file), b) }
		x := OpenIndex(cfg)
		go x.Run(t.Context())
		connect := func(hubs ...history.TaskHub) {
			var all []history.Worker
			for _, hub := range hubs {
				all = append(all, history.Worker{Hub: hub, Go: &history.GoWorker{Code: "1"}, Names: &[history.WorkKinds][]string{history.OrchestratorWork: {"order"}}})
			}
			connected.Store(&all)
			x.Observe()
		}
		after := func(d time.Duration, hub history.TaskHub, want bool) {
			t.Helper()
			time.Sleep(d) // of the bubble's time
			synctest.Wait()
			work := history.WorkOf(hub, "order", "7")
			if has, stored := x.Has(work), OpenIndex(cfg).RanLast(work, "1"); has != want || stored != want {
				t.Errorf("%v later, %s has the name: %t; in the file: %t", d, hub, has, stored)
			}
		}
		connect("a", "b")
		after(2*keepNames, "a", true)
		connect()
		after(keepNames-time.Hour, "a", true)
		x.ForgetHubs([]history.TaskHub{"b"})
		after(0, "b", false)
		after(0, "a", true)
		after(3*time.Hour, "a", false)
	})
}

func TestActivitiesStayWithSDKsForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gone atomic.Bool
		cfg := IndexConfig{FS: vfs.NewMem(), Log: slog.New(slog.DiscardHandler), Workers: func() []history.Worker { return nil }, Freed: func() {}}
		cfg.Replace = func(file string, b []byte) error { return lastwords.Save(cfg.FS, cfg.FS.PathJoin(cfg.Dir, file), b) }
		cfg.SDKActivities = func() map[history.Work]bool {
			if gone.Load() {
				return nil
			}
			return map[history.Work]bool{{Hub: "listed", Name: "crop"}: true, {Hub: "all"}: true}
		}
		x := OpenIndex(cfg)
		go x.Run(t.Context())
		x.Observe()
		after := func(d time.Duration, hub history.TaskHub, name string, want bool) {
			t.Helper()
			time.Sleep(d) // of the bubble's time
			synctest.Wait()
			work := history.Work{Hub: hub, Kind: history.ActivityWork, Name: name}
			if left, stored := x.LeftToSDK(work), OpenIndex(cfg).LeftToSDK(work); left != want || stored != want {
				t.Errorf("%v later, %s in %s is left to an SDK: %t; in the file: %t", d, name, hub, left, stored)
			}
			if x.Has(work) || len(x.Hubs()) > 0 {
				t.Errorf("%s counts as a name of Go workers", name)
			}
		}
		after(0, "listed", "resize", false)
		after(2*keepNames, "listed", "Crop", true)
		gone.Store(true)
		after(keepAllNames-2*time.Hour, "all", "resize", true)
		after(4*time.Hour, "all", "resize", false)
		after(keepNames-keepAllNames-4*time.Hour, "listed", "crop", true)
		after(4*time.Hour, "listed", "crop", false)
	})
}

// A leader does not try a parked instance again with a program that its row names.
func TestAReleaseThatStopsIsNoPartOfTheProgram(t *testing.T) {
	programOf := func(copies ...history.GoWorker) string {
		x := OpenIndex(IndexConfig{FS: vfs.NewMem(), Log: slog.New(slog.DiscardHandler), Workers: func() (all []history.Worker) {
			for _, c := range copies {
				all = append(all, history.Worker{Hub: "a", Node: c.Process, Go: &c, Names: &[history.WorkKinds][]string{history.OrchestratorWork: {"order"}}})
			}
			return all
		}, Drained: func(node peer.NodeID) bool { return node == "drained" }})
		x.Observe()
		program, _ := x.Program(history.WorkOf("", "order", ""))
		return program
	}
	wrong, fits, stops := history.GoWorker{Code: "1"}, history.GoWorker{Code: "2"}, history.GoWorker{Code: "2", Stopping: true}
	alone, both := programOf(wrong), programOf(wrong, fits)
	if got := programOf(wrong, stops); got != alone || got == both {
		t.Errorf("while the only copy of a release stops, the program is %q; without it %q, with it %q", got, alone, both)
	}
	drained := history.GoWorker{Code: "2", Process: "drained"} // which is also the name of its node
	if only, oneOfTwo := programOf(wrong, drained), programOf(wrong, drained, fits); only != alone || oneOfTwo != both {
		t.Errorf("with the only copy on a drained node, the program is %q, want %q; with one of two %q, want %q", only, alone, oneOfTwo, both)
	}
	if got := programOf(wrong, stops, fits); got != both {
		t.Errorf("while one of two copies stops, the program is %q, want %q", got, both)
	}
}

func TestWireNames(t *testing.T) {
	wiretest.CheckNames(t, map[string]any{"use": use{}, "sightings": sightings{}}, nil)
}
