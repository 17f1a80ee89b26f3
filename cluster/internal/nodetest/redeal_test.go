//go:build long

package nodetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/schedule"
)

// tardyLanes brings messages to other partitions late, so that a backup finds many on their way.
type tardyLanes struct{ leader.Transport }

func (s tardyLanes) Send(run leader.LaneRun, done func(leader.LaneAnswer, error)) {
	time.AfterFunc(150*time.Millisecond, func() { s.Transport.Send(run, done) })
}

// redeal replaces the only node by one with another number of partitions. It has the same name and address.
func (w *testCluster) redeal(backup cluster.RestoreSource, to cluster.RestoreConfig) *testNode {
	w.t.Helper()
	w.crash("a")
	pass(2 * testDeathDelay)
	w.disks["a"] = vfs.NewMem()
	to.Name, to.DataDir, to.FS, to.Logger = "a", "/data", w.disks["a"], w.logger()
	made, err := cluster.Restore(w.t.Context(), to, backup)
	if err != nil || made.Partitions != to.Partitions {
		w.t.Fatalf("restore into %d partitions: %+v, %v", to.Partitions, made, err)
	}
	if _, err := to.FS.Stat("/data/raft/piles"); err == nil {
		w.t.Error("the restore has left its temporary files")
	}
	n := w.start("a", 1)
	w.ready()
	return n
}

var (
	trickle  = reprise.NewLimiter("trickle", reprise.AtMost(2, time.Second))
	drip     = reprise.NewActivity[reprise.None, time.Time]("drip")
	dripping = reprise.NewOrchestrator[reprise.None, time.Time]("dripping")
)

func bindRedealt(r *reprise.Registry, node string) {
	bindLodgers(r, node)
	bindScheduled(r, node)
	reprise.Bind(r, drip, func(context.Context, reprise.None) (time.Time, error) { return time.Now(), nil })
	reprise.Bind(r, dripping, func(o *reprise.Orchestration, none reprise.None) (time.Time, error) {
		return drip.Call(o, none, reprise.Uses(trickle))
	})
}

// TestRestoreIntoOtherPartitions changes the number of partitions three times, in the middle of work of every kind. A
// Go worker lives through all of it.
func TestRestoreIntoOtherPartitions(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindRedealt
		w.configure = func(c *cluster.Config) {
			c.Partitions = 6
			c.TuneLeader = func(l *leader.Config) {
				l.Transport = tardyLanes{l.Transport}
				l.Limits.LaneMessages = 8 // so that instances are parked for full lanes
			}
		}
		n := w.start("a", 1)
		w.ready()
		r := reprise.NewRegistry()
		bindCountsUp(r)
		worker := w.goWorker("w1", "a", r)
		for i := range accounts {
			w.signal(n, accountOf(i).ID(), "change", 100, requestNow("money ", i))
			w.settled(n, accountOf(i).ID(), hasState("100"))
		}
		w.signal(n, accountOf(0).ID(), "change", -1000, requestNow("a signal that fails"))
		spec := &schedule.Spec{
			Name: "often", Every: schedule.Duration(2 * time.Second), Missed: schedule.RunAll, Overlap: schedule.Allow,
			Target: schedule.Target{Orchestration: "on-time", Template: atTemplate},
		}
		if _, err := w.schedule(n, schedule.Command{Action: schedule.Create, Spec: spec}, "often"); err != nil {
			t.Fatal(err)
		}
		for i := range 10 {
			w.launch(n, startOf("list", fmt.Sprint("waits-", i), collection{Want: 1}))
		}
		pass(2 * partition.SettledAfter)

		outputs, seen := map[string]string{}, map[partition.Table]int{}
		var lodgers []int
		var drips, streams []string
		for round, partitions := range []int{12, 5, 1} {
			begin := func(name string, i int, input any) string {
				return string(w.launch(n, startOf(name, fmt.Sprint(round, "-", i, "-", name), input)).ID)
			}
			streams = append(streams, begin(countsUp.Name(), 0, round == 1))
			for i := range 12 {
				outputs[begin("tree", i, branch{3, 2})] = "9"
				outputs[begin("count", i, fmt.Sprint(round, "-", i))] = "5"
				outputs[begin("transfer", i, payment{i % accounts, (i + 1 + i/accounts) % accounts, 5})] = ""
				drips, lodgers = append(drips, begin("dripping", i, nil)), append(lodgers, len(lodgers))
				w.until("the lane to the queue has room", func() bool {
					_, err := n.StartInstance(w.within(time.Minute), lodgerStart(len(lodgers)-1))
					return err == nil
				})
				pass(40 * time.Millisecond)
			}
			for i := range 8 {
				outputs[begin("tree", 100+i, branch{60, 1})] = "60"
			}
			pass(30 * time.Millisecond)
			reader := api.StreamRequest{Instance: refOf(streams[round]), Stream: counted.Name(), Wait: true}
			page, err := n.ReadStream(w.within(time.Minute), reader)
			if err != nil || len(page.Items) == 0 {
				t.Fatalf("read %+v: %v", page, err)
			}
			backup, inTransit, tables := w.backUp(n)
			if inTransit == 0 || round == 0 && tables[partition.TableOutbox] <= inTransit {
				t.Errorf("%d of %d messages are on their way", inTransit, tables[partition.TableOutbox])
			}
			for table, rows := range tables {
				seen[table] += rows
			}
			n = w.redeal(backup, cluster.RestoreConfig{Partitions: partitions, Resume: round != 1})
			worker.moveTo(n)
			if again, _, _ := w.backUp(n); len(again.Partitions) != partitions { // which checks all partitions
				t.Fatalf("the cluster has %d partitions, not %d", len(again.Partitions), partitions)
			}
			waiting, err := n.CountInstances(w.within(time.Minute), cluster.CountQuery{Hub: "default", Filter: history.Filter{Name: "list", WaitsFor: "event:" + item.Name()}})
			if err != nil || waiting.Groups[""] != 10 {
				t.Errorf("with %d partitions, %+v wait for an event: %v", partitions, waiting, err)
			}
			if err := n.ResumeCluster(w.within(time.Minute)); err != nil {
				t.Fatal(err)
			}
			reader.After, reader.Epoch, reader.Run = page.Next, page.Epoch, page.Run
			if page, err = n.ReadStream(w.within(time.Minute), reader); err != nil {
				t.Errorf("with %d partitions, a reader goes on from its cursor: %v", partitions, err)
			}
		}
		for _, table := range []partition.Table{
			partition.TableChildren, partition.TableCalls, partition.TableSections, partition.TableSignals, partition.TableTickets, partition.TableLimiterKeys,
			partition.TableStreamItems, partition.TableWaits, partition.TableEnded, partition.TableFailedSignals, partition.TableParked, partition.TableIndex,
		} {
			if seen[table] == 0 {
				t.Errorf("no backup had rows in the table %s", table)
			}
		}

		for id, want := range outputs {
			if in := w.end("a", refOf(id)); in.Status != history.Completed || want != "" && string(in.Output) != want {
				t.Errorf("%s is %v with %s, not %s: %+v", id, in.Status, in.Output, want, in.Failure)
			}
		}
		w.settled(n, tally.Key("total").ID(), hasState(fmt.Sprint(3*12*5)))
		if in := w.run(n, n, startOf("audit", "audit", accounts)); string(in.Output) != fmt.Sprint(100*accounts) {
			t.Errorf("the bank has %s", in.Output)
		}
		if failed, err := n.FailedSignals(w.within(time.Minute), manage.FailedSignalsQuery{Hub: "default"}); err != nil || len(failed.Signals) != 1 {
			t.Errorf("the failed signals are %+v, %v", failed, err)
		}
		w.checkLodgers(n, lodgers)
		checkDrips(w, drips)
		for _, id := range streams {
			items, _, err := readCounted(w.within(5*time.Minute), n, refOf(id))
			for i := range countedItems + 1 {
				if err != nil || len(items) != countedItems+1 || string(items[i].Value) != fmt.Sprint(i) {
					t.Fatalf("the stream of %s has %d items, and is wrong at %d: %v", id, len(items), i, err)
				}
			}
		}
		checkEachTimeRanOnce(w, n, "often", 2*time.Second)
		w.backUp(n)
	})
}

// checkDrips waits for the runs, and checks that their activities kept to the limiter.
func checkDrips(w *testCluster, ids []string) {
	times := make([]time.Time, len(ids))
	for i, id := range ids {
		if err := json.Unmarshal(w.end("a", refOf(id)).Output, &times[i]); err != nil {
			w.t.Fatalf("%s: %v", id, err)
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	for i := 2; i < len(times); i++ {
		if times[i].Sub(times[i-2]) < time.Second {
			w.t.Errorf("three calls in one second: %v", times[i-2:i+1])
		}
	}
}

// checkEachTimeRanOnce pauses a schedule, and compares its runs with the logbook.
func checkEachTimeRanOnce(w *testCluster, n *testNode, name string, every time.Duration) {
	if _, err := w.schedule(n, schedule.Command{Action: schedule.Pause}, name); err != nil {
		w.t.Fatal(err)
	}
	pass(10 * time.Second) // until the last run has ended
	view, err := n.Schedule(w.within(time.Minute), "default", name)
	var times []time.Time
	err = errors.Join(err, json.Unmarshal(w.settled(n, logbook.Key("").ID(), func(api.Entity) bool { return true }).State, &times))
	if err != nil || len(times) != int(view.Started) || len(view.Running) > 0 {
		w.t.Fatalf("%d times are noted of %+v: %v", len(times), view, err)
	}
	slices.SortFunc(times, time.Time.Compare)
	for i := 1; i < len(times); i++ {
		if times[i].Sub(times[i-1]) != every {
			w.t.Errorf("the schedule ran at %v and then at %v", times[i-1], times[i])
		}
	}
}

// A restore into other partitions that fails leaves nothing with which a node starts, and can be repeated.
func TestRedealFailures(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("a", 1)
		w.ready()
		early, _, _ := w.backUp(n)
		for i := range 5 {
			w.run(n, n, startOf("tree", fmt.Sprint("tree", i), branch{3, 1}))
		}
		backup, _, _ := w.backUp(n)
		w.crash("a")
		pass(2 * testDeathDelay)

		for _, partitions := range []int{-1, cluster.MaxPartitions + 1} {
			cfg := cluster.RestoreConfig{Name: "x", DataDir: "/data", FS: vfs.NewMem(), Partitions: partitions, Logger: w.logger()}
			_, err := cluster.Restore(t.Context(), cfg, backup)
			if _, missing := cfg.FS.Stat("/data"); !errors.Is(err, cluster.ErrConfig) || missing == nil {
				t.Errorf("%d partitions: %v; the directory: %v", partitions, err, missing)
			}
		}
		broken := errors.New("broken")
		withThird := func(third func(ctx context.Context, row func(key, value []byte) error) error) cluster.RestoreSource {
			changed := backup
			changed.Rows = func(ctx context.Context, p uint32, row func(key, value []byte) error) error {
				if p == 3 {
					return third(ctx, row)
				}
				return backup.Rows(ctx, p, row)
			}
			return changed
		}
		interrupted, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		halfway := backup
		halfway.Dealt = func(_, _ uint64) { interrupt() }
		for _, c := range []struct {
			what   string
			ctx    context.Context
			source cluster.RestoreSource
			op     errorfs.OpKind // fails for the paths with file
			file   string
			want   error
		}{
			{what: "a source that fails", source: withThird(func(context.Context, func(_, _ []byte) error) error { return broken }), want: broken},
			{what: "different moments", source: withThird(func(ctx context.Context, row func(_, _ []byte) error) error { return early.Rows(ctx, 3, row) }), want: cluster.ErrCorrupt},
			{what: "another partition", source: withThird(func(ctx context.Context, row func(_, _ []byte) error) error { return backup.Rows(ctx, 1, row) }), want: cluster.ErrCorrupt},
			{what: "an unknown table", source: withThird(func(_ context.Context, row func(_, _ []byte) error) error { return row([]byte{0, 0, 0, 3, 200}, nil) }), want: cluster.ErrCorrupt},
			{what: "an interruption", ctx: interrupted, source: halfway, want: context.Canceled},
			{what: "no room for piles", source: backup, op: errorfs.OpFileWrite, file: "piles/", want: cluster.ErrNotWritable},
			{what: "piles that cannot be read", source: backup, op: errorfs.OpFileRead, file: "piles/", want: cluster.ErrNotWritable},
			{what: "no room for stores", source: backup, op: errorfs.OpCreate, file: "spool/2-", want: cluster.ErrNotWritable},
		} {
			disk := vfs.NewMem()
			cfg := cluster.RestoreConfig{Name: "x", DataDir: "/data", Partitions: 7, Resume: true, Logger: w.logger()}
			cfg.FS = errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if c.file != "" && op.Kind == c.op && strings.Contains(op.Path, c.file) {
					return broken
				}
				return nil
			}))
			if c.ctx == nil {
				c.ctx = t.Context()
			}
			if _, err := cluster.Restore(c.ctx, cfg, c.source); !errors.Is(err, c.want) {
				t.Errorf("%s: %v", c.what, err)
			}
			w.disks["x"], cfg.FS = disk, disk
			if _, err := w.tryStart("x", 1); !errors.Is(err, cluster.ErrCorrupt) {
				t.Fatalf("start after %s: %v", c.what, err)
			}
			var dealt, of atomic.Uint64
			again := backup
			again.Dealt = func(rows, all uint64) { dealt.Store(rows); of.Store(all) }
			if _, err := cluster.Restore(t.Context(), cfg, again); err != nil || dealt.Load() == 0 || dealt.Load() != of.Load() {
				t.Errorf("another try after %s has dealt out %d of %d rows: %v", c.what, dealt.Load(), of.Load(), err)
			}
		}
		x := w.start("x", 1)
		w.ready()
		w.run(x, x, startOf("tree", "new", branch{3, 1}))
	})
}

// The token of a list of entities names a partition. With other partitions, it would skip or repeat entities.
func TestTokenOfOtherPartitionsIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("a", 1)
		w.ready()
		for i := range accounts {
			w.signal(n, accountOf(i).ID(), "change", 1, requestNow(i))
			w.settled(n, accountOf(i).ID(), hasState("1"))
		}
		first, err := n.Entities(t.Context(), cluster.EntitiesQuery{Hub: "default", Limit: 2})
		if err != nil {
			t.Fatal(err)
		}
		backup, _, _ := w.backUp(n)
		rest := cluster.EntitiesQuery{Hub: "default", Token: first.Token}
		if list, err := w.redeal(backup, cluster.RestoreConfig{Partitions: 4, Resume: true}).Entities(t.Context(), rest); err != nil || len(list.Entities) != accounts-2 {
			t.Errorf("with as many partitions: %+v, %v", list, err)
		}
		n = w.redeal(backup, cluster.RestoreConfig{Partitions: cluster.MaxPartitions, Resume: true})
		_, err = n.Entities(t.Context(), rest)
		_, other := n.FailedSignals(t.Context(), manage.FailedSignalsQuery{Hub: "default", Token: first.Token})
		if !errors.Is(err, api.ErrInvalid) || !errors.Is(other, api.ErrInvalid) {
			t.Errorf("with more partitions: %v; %v", err, other)
		}
		if list, err := n.Entities(t.Context(), cluster.EntitiesQuery{Hub: "default"}); err != nil || len(list.Entities) != accounts {
			t.Errorf("from the beginning: %+v, %v", list, err)
		}
	})
}

// Any new partition may get rows with the fences of the old one that has had the most leaders.
func TestEpochsBeginAboveAllOldOnes(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("a", 1)
		w.ready()
		backup, _, _ := w.backUp(n)
		const highest = 1 << 60 // more than a restore adds
		backup.Partitions[2].Epoch = highest
		again, _, _ := w.backUp(w.redeal(backup, cluster.RestoreConfig{Partitions: 5, Resume: true}))
		for _, p := range again.Partitions {
			if p.Epoch <= highest {
				t.Errorf("partition %d has the epoch %d", p.ID, p.Epoch)
			}
		}
	})
}
