//go:build long

package nodetest

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/schedule"
)

// levelOfRelease03 is the format level of backups from before clusters could be paused.
const levelOfRelease03 = 4

// bindRehearsed binds code that notes each of its runs in a ledger. In the old cluster, the activities and the
// operation never return, so a backup has them open.
func bindRehearsed(ran *ledger, old bool) func(*reprise.Registry, string) {
	charge := reprise.NewActivity[string, reprise.None]("charge")
	order := reprise.NewOrchestrator[string, reprise.None]("rehearsed")
	return func(r *reprise.Registry, _ string) {
		reprise.Bind(r, charge, func(ctx context.Context, how string) (reprise.None, error) {
			if ran.write("%s", how); old {
				<-ctx.Done()
			}
			return reprise.None{}, ctx.Err()
		})
		reprise.Bind(r, order, func(o *reprise.Orchestration, how string) (reprise.None, error) {
			//reprisevet:ignore the test must see each run of this code
			ran.write("orchestrator")
			switch how {
			case "local":
				return charge.Call(o, how, reprise.Local())
			case "timer":
				if err := o.Sleep(10 * time.Minute); err != nil {
					return reprise.None{}, err
				}
			}
			return charge.Call(o, how)
		})
		if !old {
			reprise.Bind(r, noteTime, func(*reprise.EntityContext, *[]time.Time, time.Time) (reprise.None, error) {
				ran.write("entity")
				return reprise.None{}, nil
			})
		}
	}
}

// A cluster that is restored with a pause runs nothing, also after a restart and on nodes that join. When it
// is resumed, everything continues.
func TestPausedRestore(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var before, ran ledger
		w.bind = bindRehearsed(&before, true)
		old := w.start("a", 1)
		w.ready()
		archive := t.TempDir()
		if err := old.SetTaskHub(t.Context(), "", &history.HubSettings{Retain: history.Retention{Completed: time.Minute}, Archive: archive, PlainArchive: true}); err != nil {
			t.Fatal(err)
		}
		w.run(old, old, startOf("chain", "ended", 1))
		for _, how := range []string{"activity", "local", "timer", "unwanted"} {
			w.launch(old, startOf("rehearsed", how, how))
		}
		spec := &schedule.Spec{
			Name: "nightly", Every: schedule.Duration(10 * time.Minute), From: time.Now().Add(5 * time.Minute), Missed: schedule.RunAll,
			Target: schedule.Target{Orchestration: "rehearsed", Input: []byte(`"schedule"`)},
		}
		if _, err := w.schedule(old, schedule.Command{Action: schedule.Create, Spec: spec}, "nightly"); err != nil {
			t.Fatal(err)
		}
		w.signal(old, logbook.Key("x").ID(), "note", time.Now(), requestNow("note"))
		w.until("the activities run", func() bool {
			return slices.Contains(before.read(), "activity") && slices.Contains(before.read(), "local")
		})
		backup, _, _ := w.backUp(old)
		w.crash("a")
		time.Sleep(20 * time.Minute) // the timer and the schedule are due

		w.bind = bindRehearsed(&ran, false)
		w.disks["x"], backup.FormatLevel = vfs.NewMem(), levelOfRelease03
		if _, err := cluster.Restore(t.Context(), cluster.RestoreConfig{Name: "x", DataDir: "/data", FS: w.disks["x"], Logger: w.logger()}, backup); err != nil {
			t.Fatal(err)
		}
		w.start("x", 1)
		w.ready()
		w.crash("x")
		x := w.start("x", 1)
		y := w.start("y", 0)
		w.start("z", 0)
		w.ready()
		w.eventually(x, "the new nodes lead, too", func(d api.Cluster) bool { return len(d.Nodes) == 3 && spreadAsPreferred(d) })
		time.Sleep(70 * time.Second) // the retention is over
		w.everyNodeSays("reprise_cluster_paused", 1)
		if d, err := y.Describe(w.within(time.Minute)); err != nil || !d.Paused || d.FormatLevel < layout.OldestLevel {
			t.Errorf("the cluster: %+v, %v", d, err)
		}
		if o, err := y.Overview(w.within(time.Minute), "idle"); err != nil || !strings.Contains(strings.Join(o.NodeProblems, " "), "cluster resume") {
			t.Errorf("the overview of a task hub without instances: %+v, %v", o.NodeProblems, err)
		}
		for _, id := range []history.InstanceID{"activity", "local", "timer", logbook.Key("x").ID()} {
			a, err := y.Why(w.within(time.Minute), entityRef(id))
			if err != nil || !strings.Contains(strings.Join(a.Sentences, " "), "the cluster's pause") || !slices.Contains(a.Advice[0].Command, "resume") {
				t.Errorf("why %s: %+v, %v", id, a, err)
			}
		}
		if _, err := y.StartInstance(w.within(time.Minute), startOf("chain", w.idLedBy("z", "new"), 1)); !errors.Is(err, api.ErrPaused) {
			t.Errorf("a start: %v", err)
		}
		if _, err := y.Query(w.within(time.Minute), api.QueryRequest{Instance: entityRef("timer"), Name: "any"}); !errors.Is(err, api.ErrPaused) {
			t.Errorf("a query: %v", err)
		}
		if err := y.Terminate(w.within(time.Minute), api.TerminateRequest{Instance: entityRef("unwanted"), Identity: requestNow("end")}); err != nil {
			t.Errorf("terminate: %v", err)
		}
		if v, err := y.Schedule(w.within(time.Minute), "default", "nightly"); err != nil || len(v.Running) > 0 {
			t.Errorf("the schedule: %+v, %v", v, err)
		}
		w.backUp(y)
		w.status(y, entityRef("ended"))
		if files, err := os.ReadDir(archive); err != nil || len(files) > 0 || len(ran.read()) > 0 {
			t.Fatalf("in the pause, %v ran, and the archive has %v: %v", ran.read(), files, err)
		}

		for range 2 {
			if err := y.ResumeCluster(w.within(time.Minute)); err != nil {
				t.Fatal(err)
			}
		}
		w.run(x, x, startOf("chain", w.idLedBy("z", "new"), 1))
		for _, what := range []string{"activity", "local", "timer", "schedule", "entity"} {
			w.until(what+" runs", func() bool { return slices.Contains(ran.read(), what) })
		}
		w.until("retention purges", func() bool {
			_, err := y.Status(w.within(time.Minute), api.StatusRequest{Instance: entityRef("ended")})
			return errors.Is(err, api.ErrNotFound)
		})
		if slices.Contains(ran.read(), "unwanted") {
			t.Error("the activity of a terminated instance ran")
		}
		w.crash("z")
		w.start("z", 0)
		w.everyNodeSays("reprise_cluster_paused", 0)
	})
}

// A restore raises the format level. The schedules that release 0.3 has misread are corrected all the same.
func TestPausedRestoreCorrectsSchedules(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		const stored, misread = "10 0 1 12 5", "0 0 1 12 05" // only release 0.3 stores the second
		old := w.start("a", 1)
		w.ready()
		spec := &schedule.Spec{Name: "fridays", Cron: stored, Target: schedule.Target{Orchestration: "chain"}}
		if _, err := w.schedule(old, schedule.Command{Action: schedule.Create, Spec: spec}, spec.Name); err != nil {
			t.Fatal(err)
		}
		backup, _, _ := w.backUp(old)
		w.crash("a")
		time.Sleep(2 * testDeathDelay) // until membership has forgotten it
		rows := backup.Rows
		backup.Rows = func(ctx context.Context, p uint32, row func(key, value []byte) error) error {
			return rows(ctx, p, func(key, value []byte) error {
				return row(key, bytes.ReplaceAll(value, []byte(stored), []byte(misread)))
			})
		}
		w.disks["x"], backup.FormatLevel = vfs.NewMem(), levelOfRelease03
		if _, err := cluster.Restore(t.Context(), cluster.RestoreConfig{Name: "x", DataDir: "/data", FS: w.disks["x"], Logger: w.logger()}, backup); err != nil {
			t.Fatal(err)
		}
		x := w.start("x", 1)
		w.ready()
		warns := func(want string) {
			t.Helper()
			time.Sleep(2 * time.Minute) // of simulated time: the node looks at the schedules in the background
			if v, err := x.Schedule(w.within(time.Minute), "default", spec.Name); err != nil || !strings.Contains(strings.Join(v.Warnings, " "), want) {
				t.Fatalf("got %q, %v; want %q", v.Warnings, err, want)
			}
		}
		warns("its days will change")
		if err := x.ResumeCluster(w.within(time.Minute)); err != nil {
			t.Fatal(err)
		}
		warns("its days have changed")
	})
}

// cutLanes loses all messages between partitions.
type cutLanes struct{}

func (cutLanes) Send(_ leader.LaneRun, done func(leader.LaneAnswer, error)) {
	go done(leader.LaneAnswer{}, errors.New("the lane is cut"))
}

// The message that rewinds a child is still in an outbox when the pause begins.
func TestRewindOfAChildInAPause(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var ran ledger
		var cut, paused atomic.Bool
		parent := reprise.NewOrchestrator[history.InstanceID, reprise.None]("parent")
		w.bind = func(r *reprise.Registry, node string) {
			bindRehearsed(&ran, true)(r, node)
			reprise.Bind(r, parent, func(o *reprise.Orchestration, child history.InstanceID) (reprise.None, error) {
				return reprise.NewOrchestrator[string, reprise.None]("rehearsed").Call(o, "activity", reprise.ChildID(child))
			})
		}
		w.configure = func(c *cluster.Config) {
			c.TuneLeader = func(c *leader.Config) {
				if c.Paused = paused.Load; cut.Load() {
					c.Transport = cutLanes{}
				}
			}
		}
		restart := func() *testNode {
			w.crash("a")
			n := w.start("a", 1)
			w.ready()
			return n
		}
		charges := func() int { return strings.Count(strings.Join(ran.read(), " "), "activity") }
		a := w.start("a", 1)
		w.ready()
		home, _ := a.Router.PartitionOf(refOf("parent"))
		child := "child"
		for p, _ := a.Router.PartitionOf(refOf(child)); p == home; p, _ = a.Router.PartitionOf(refOf(child)) {
			child += "x"
		}
		w.launch(a, startOf("parent", "parent", child))
		w.until("the activity runs", func() bool { return charges() == 1 })
		w.terminateTree(child)
		w.end("a", refOf("parent"))

		cut.Store(true)
		if err := restart().Rewind(w.within(time.Minute), api.RewindRequest{Instance: refOf("parent")}); err != nil {
			t.Fatal(err)
		}
		cut.Store(false)
		paused.Store(true)
		a = restart()
		w.until("the child is rewound", func() bool { return !w.status(a, refOf(child)).Status.Ended() })
		time.Sleep(time.Minute) // of simulated time, in which nothing may happen
		if charges() != 1 {
			t.Fatal("the activity ran in the pause")
		}
		paused.Store(false)
		for _, l := range a.Router.AllHere() {
			l.HubsChanged() // as a new layout does
		}
		w.until("the activity runs again", func() bool { return charges() == 2 })
	})
}
