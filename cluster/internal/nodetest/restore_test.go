//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition"
)

// backUp takes a backup by way of a node. It returns how many messages between partitions were on
// their way, and how many rows each table has.
func (w *testCluster) backUp(n *testNode) (backup cluster.RestoreSource, inTransit int, tables map[partition.Table]int) {
	w.t.Helper()
	cut, err := n.BeginBackup(w.within(time.Minute))
	if err != nil {
		w.t.Fatal(err)
	}
	parts, err := w.readCut(n, cut)
	if err != nil {
		w.t.Fatal(err)
	}
	n.EndBackup(w.within(time.Minute), cut.Number)
	backup.FormatLevel, backup.Settings, backup.Partitions, tables = cut.FormatLevel, cut.Settings, cut.Partitions, make(map[partition.Table]int)
	for _, p := range cut.Partitions {
		for _, key := range parts[p.ID].keys {
			tables[partition.Table(key[4])]++
		}
	}
	backup.Rows = func(_ context.Context, id uint32, row func(key, value []byte) error) error {
		for _, key := range parts[id].keys {
			if err := row([]byte(key), parts[id].values[key]); err != nil {
				return err
			}
		}
		return nil
	}
	return backup, checkCut(w.t, parts), tables
}

// restore makes a new cluster of one node, while no other node runs.
func (w *testCluster) restore(name string, backup cluster.RestoreSource) *testNode {
	w.t.Helper()
	w.disks[name] = vfs.NewMem()
	restored, err := cluster.Restore(w.t.Context(), cluster.RestoreConfig{Name: name, DataDir: "/data", FS: w.disks[name], Resume: true, Logger: w.logger()}, backup)
	if err != nil {
		w.t.Fatal(err)
	}
	n := w.start(name, 1)
	w.ready()
	d := w.eventually(n, "the layout has the addresses of the node", func(d api.Cluster) bool { return d.Nodes[0].APIAddress == name+":1" })
	if d.ID != restored.Cluster {
		w.t.Errorf("the new cluster is %s, not %s", d.ID, restored.Cluster)
	}
	return n
}

var (
	once   = reprise.NewActivity[reprise.None, reprise.None]("once")
	daring = reprise.NewOrchestrator[reprise.None, string]("daring")
	nap    = reprise.NewOrchestrator[time.Duration, string]("nap")
)

// bindWaiting binds orchestrations that wait for something for long. Tokens of attempts go to the ledger.
func bindWaiting(w *testCluster, tokens *ledger) {
	pending := bindJobs(func(ctx context.Context, _, _ string) (string, error) {
		tokens.write("%s", reprise.Attempt(ctx).Token())
		return "", reprise.ErrPending
	})
	w.bind = func(r *reprise.Registry, node string) {
		pending(r, node)
		reprise.Bind(r, once, func(ctx context.Context, _ reprise.None) (reprise.None, error) {
			<-ctx.Done()
			return reprise.None{}, ctx.Err()
		})
		reprise.Bind(r, daring, func(o *reprise.Orchestration, _ reprise.None) (string, error) {
			_, err := once.Call(o, reprise.None{}, reprise.AtMostOnce())
			return fmt.Sprint(errors.Is(err, reprise.ErrOutcomeUnknown)), nil
		})
		reprise.Bind(r, nap, func(o *reprise.Orchestration, d time.Duration) (string, error) { return "awake", o.Sleep(d) })
	}
}

// TestRestore takes a backup of a cluster in the middle of everything. A new cluster must continue
// all of it, and take nothing from the old one.
func TestRestore(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		var tokens ledger
		bindWaiting(w, &tokens)
		old := w.start("a", 3)
		w.start("b", 3)
		w.start("c", 3)
		w.ready()
		start := func(n *testNode, req api.StartRequest) error {
			_, err := n.StartInstance(w.within(time.Minute), req)
			return err
		}
		raise := func(n *testNode, id string, number int) {
			t.Helper()
			err := n.Raise(w.within(time.Minute), api.RaiseRequest{
				Instance: entityRef(history.InstanceID(id)), Name: "item", Data: history.Payload(fmt.Sprint(number)), Identity: requestNow(id, number),
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		for i := range accounts {
			w.signal(old, accountOf(i).ID(), "change", 100, requestNow("money ", i))
			w.settled(old, accountOf(i).ID(), hasState("100"))
		}
		running := map[string]string{ // and the results
			"daring": "true", "nap": `"awake"`, "jobs": `["done"]`, "list": "[1,2,3,4,5,6,7,8,9]", "holdup": "",
		}
		known := startOf("daring", "daring", nil)
		for _, req := range []api.StartRequest{
			known, startOf("nap", "nap", 10*time.Minute), startOf("jobs", "jobs", 1), startOf("list", "list", collection{Want: 9}), startOf("holdup", "holdup", accounts),
		} {
			if err := start(old, req); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 4 {
			raise(old, "list", i+1)
		}
		w.until("an activity waits for its token", func() bool { return len(tokens.read()) == 1 })
		var backup cluster.RestoreSource
		for i, inTransit, tables := 0, 0, map[partition.Table]int(nil); inTransit == 0 || tables[partition.TableSections] < 2; i++ {
			if i == 1000 {
				t.Fatal("no backup has messages in transit, and locks")
			}
			id := fmt.Sprint("t", i)
			if err := start(old, startOf("transfer", id, payment{i % accounts, (i + 1 + i/accounts) % accounts, 5})); err != nil {
				t.Fatal(err)
			}
			running[id] = ""
			if i%10 == 0 {
				id = fmt.Sprint("tree", i)
				if err := start(old, startOf("tree", id, branch{3, 2})); err != nil {
					t.Fatal(err)
				}
				running[id] = "9"
			}
			backup, inTransit, tables = w.backUp(old)
		}

		// The old cluster goes on after the backup.
		raise(old, "list", 99)
		late := startOf("chain", "late", 1)
		w.run(old, old, late)
		for _, name := range []string{"a", "b", "c"} {
			w.crash(name)
		}
		time.Sleep(2 * testDeathDelay)

		// Somebody tries the backup. That cluster has the same state, and gives out tokens too.
		w.restore("x", backup)
		w.until("the activity has another token", func() bool { return len(tokens.read()) == 2 })
		w.crash("x")
		time.Sleep(2 * testDeathDelay)

		x := w.restore("x", backup)
		if _, err := w.tryStart("a", 3); !errors.Is(err, cluster.ErrOtherCluster) {
			t.Errorf("an old node comes back: %v", err)
		}
		if err := start(x, late); !errors.Is(err, api.ErrRequestExpired) {
			t.Errorf("a request that the old cluster has executed after the backup: %v", err)
		}
		if err := start(x, known); err != nil {
			t.Errorf("a request that the old cluster has answered before the backup: %v", err)
		}
		w.until("the activity waits for its third token", func() bool {
			in, err := x.Status(w.within(time.Minute), api.StatusRequest{Instance: entityRef("jobs")})
			return err == nil && len(tokens.read()) == 3 && strings.Contains(strings.Join(in.Waiting, "\n"), "waits for completion by token")
		})
		for i, want := range []error{api.ErrStale, api.ErrStale, nil} {
			token, err := history.ParseAttemptToken(tokens.read()[i])
			if err != nil {
				t.Fatal(err)
			}
			err = x.CompleteActivity(w.within(time.Minute), api.CompleteRequest{Token: token, Result: history.Payload(`"done"`), Identity: requestNow("token ", i)})
			if !errors.Is(err, want) {
				t.Errorf("complete by the token of cluster %d: %v, not %v", i, err, want)
			}
		}

		// Other nodes get replicas, and the first one dies.
		w.start("y", 0)
		w.start("z", 0)
		w.eventually(x, "all groups have three voters", everyGroup(func(p api.Partition) bool {
			voters := 0
			for _, r := range p.Replicas {
				if r.Voter && r.Reachable {
					voters++
				}
			}
			return voters == 3
		}))
		w.crash("x")
		y := w.nodes["y"]

		// Everything goes on.
		for i := 4; i < 9; i++ {
			raise(y, "list", i+1)
		}
		raise(y, "holdup", 1)
		for id, want := range running {
			in, err := y.Wait(w.within(2*time.Hour), api.WaitRequest{Instance: entityRef(history.InstanceID(id)), Ended: true, Payloads: true})
			if err != nil || in.Status != history.Completed || !strings.Contains(string(in.Output), want) {
				t.Errorf("%s is %v with %s, not %s: %v, %+v", id, in.Status, in.Output, want, err, in.Failure)
			}
		}
		if in := w.run(y, y, startOf("audit", "audit", accounts)); string(in.Output) != fmt.Sprint(100*accounts) {
			t.Errorf("the bank has %s", in.Output)
		}
		w.backUp(y) // which checks the state, and that no message is lost
	})
}

// TestRestoreFailures restores into directories and from backups that do not fit. No node may start
// with what is left.
func TestRestoreFailures(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("a", 1)
		w.ready()
		early, _, _ := w.backUp(n)
		for i := range 5 {
			w.run(n, n, startOf("tree", fmt.Sprint("tree", i), branch{3, 1}))
		}
		backup, _, _ := w.backUp(n)
		w.crash("a")
		time.Sleep(2 * testDeathDelay)

		broken := errors.New("broken source")
		for _, c := range []struct {
			what   string
			change func(*cluster.RestoreSource)
			want   error
		}{
			{"a newer format", func(b *cluster.RestoreSource) { b.FormatLevel = 1000 }, cluster.ErrNewerFormat},
			{"a missing partition", func(b *cluster.RestoreSource) { b.Partitions = b.Partitions[1:] }, cluster.ErrCorrupt},
			{"a source that fails", func(b *cluster.RestoreSource) {
				b.Rows = func(ctx context.Context, p uint32, row func(key, value []byte) error) error {
					if p == 3 {
						return broken
					}
					return backup.Rows(ctx, p, row)
				}
			}, broken},
			{"partitions of different moments", func(b *cluster.RestoreSource) {
				b.Rows = func(ctx context.Context, p uint32, row func(key, value []byte) error) error {
					if p == 3 {
						return early.Rows(ctx, p, row)
					}
					return backup.Rows(ctx, p, row)
				}
			}, cluster.ErrCorrupt},
			{"rows of another partition", func(b *cluster.RestoreSource) {
				b.Rows = func(ctx context.Context, p uint32, row func(key, value []byte) error) error {
					return backup.Rows(ctx, 1, row)
				}
			}, cluster.ErrCorrupt},
		} {
			cfg := cluster.RestoreConfig{Name: "x", DataDir: "/data", FS: vfs.NewMem(), Resume: true, Logger: w.logger()}
			source := backup
			c.change(&source)
			_, err := cluster.Restore(t.Context(), cfg, source)
			if !errors.Is(err, c.want) {
				t.Errorf("%s: %v", c.what, err)
			}
			if c.want == cluster.ErrNewerFormat && (strings.Contains(err.Error(), "data directory") || !strings.Contains(err.Error(), "restore with the release that made the backup")) {
				t.Errorf("%s has the error of something else: %v", c.what, err)
			}
			if w.disks["x"] = cfg.FS.(*vfs.MemFS); c.want == broken {
				if _, err := w.tryStart("x", 1); !errors.Is(err, cluster.ErrCorrupt) || !strings.Contains(err.Error(), "restore the backup again") {
					t.Errorf("start after %s: %v", c.what, err)
				}
			}
			if _, err := cluster.Restore(t.Context(), cfg, backup); err != nil {
				t.Errorf("another try after %s: %v", c.what, err)
			}
			if _, err := cluster.Restore(t.Context(), cfg, backup); !errors.Is(err, cluster.ErrConfig) {
				t.Errorf("restore into the directory of a node: %v", err)
			}
		}
		x := w.start("x", 1)
		w.ready()
		w.run(x, x, startOf("chain", "new", 3))
	})
}

// TestRestoreWithWrongClock: the clock is an hour ahead during the restore, and is set right before the
// node starts. Timers must not fire early for that, and clients can start instances.
func TestRestoreWithWrongClock(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		bindWaiting(w, new(ledger))
		a := w.start("a", 1)
		w.ready()
		if _, err := a.StartInstance(w.within(time.Minute), startOf("nap", "nap", 30*time.Minute)); err != nil {
			t.Fatal(err)
		}
		backup, _, _ := w.backUp(a)
		w.crash("a")
		time.Sleep(2 * testDeathDelay)
		w.disks["x"] = vfs.NewMem()
		ahead := func() time.Time { return time.Now().Add(time.Hour) }
		if _, err := cluster.Restore(t.Context(), cluster.RestoreConfig{Name: "x", DataDir: "/data", FS: w.disks["x"], Now: ahead, Resume: true, Logger: w.logger()}, backup); err != nil {
			t.Fatal(err)
		}
		x := w.start("x", 1)
		w.ready()
		time.Sleep(20 * time.Minute)
		in, err := x.Status(w.within(time.Minute), api.StatusRequest{Instance: entityRef("nap")})
		if err != nil || in.Status != history.Running {
			t.Errorf("a timer of 30 minutes, after 20: %v, %v", in.Status, err)
		}
		req := startOf("chain", "new", 1)
		_, err = x.StartInstance(w.within(time.Minute), req)
		var expired *api.ExpiredError
		if !errors.As(err, &expired) {
			t.Fatalf("a request from before the restore: %v", err)
		}
		req.Identity.Sent = expired.Clock // as clients do
		w.run(x, x, req)
	})
}

// TestSlowRestore: the old cluster still runs during the restore. The new one must refuse what clients
// sent until the end, also in partitions that were ready long before.
func TestSlowRestore(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 1)
		w.ready()
		backup, _, _ := w.backUp(a)
		w.crash("a")
		time.Sleep(2 * testDeathDelay)
		slow := backup
		var late time.Time
		slow.Rows = func(ctx context.Context, p uint32, row func(key, value []byte) error) error {
			if p == backup.Partitions[0].ID {
				time.Sleep(time.Hour)
				late = time.Now().Add(-time.Second)
			}
			return backup.Rows(ctx, p, row)
		}
		x := w.restore("x", slow)
		for i := range 20 {
			req := startOf("chain", fmt.Sprint("late", i), 1)
			req.Identity.Sent = late
			if _, err := x.StartInstance(w.within(time.Minute), req); !errors.Is(err, api.ErrRequestExpired) {
				t.Errorf("a request that was sent during the restore: %v", err)
			}
		}
		w.run(x, x, startOf("chain", "new", 1))
	})
}

// TestRestoreOntoFullDisk: the disk fails while another partition still waits for the backup. The error
// must name the disk.
func TestRestoreOntoFullDisk(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("a", 1)
		w.ready()
		backup, _, _ := w.backUp(n)
		first, second := backup.Partitions[0].ID, backup.Partitions[1].ID
		waits := make(chan struct{})
		source := backup
		source.Rows = func(ctx context.Context, p uint32, row func(key, value []byte) error) error {
			switch p {
			case first:
				<-waits
			case second:
				close(waits)
				<-ctx.Done()
				return ctx.Err()
			}
			return backup.Rows(ctx, p, row)
		}
		full := errors.New("disk full")
		disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSync && strings.HasSuffix(op.Path, fmt.Sprintf("spool/%d-0.sst", first)) {
				return full
			}
			return nil
		}))
		_, err := cluster.Restore(t.Context(), cluster.RestoreConfig{Name: "x", DataDir: "/data", FS: disk, Logger: w.logger()}, source)
		if !errors.Is(err, cluster.ErrNotWritable) || !errors.Is(err, full) {
			t.Errorf("the error is: %v", err)
		}
	})
}

// The call waits for its code at the backup, so it does not know yet that it must run at most once.
func TestRestoreKeepsABoundAtMostOnce(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, node string) {
			reprise.Bind(r, daring, func(o *reprise.Orchestration, _ reprise.None) (string, error) {
				_, err := once.Call(o, reprise.None{})
				return fmt.Sprint(errors.Is(err, reprise.ErrOutcomeUnknown)), nil
			})
			if node == "n1" {
				bound := reprise.NewActivity[reprise.None, reprise.None](once.Name(), reprise.AtMostOnce())
				reprise.Bind(r, bound, func(context.Context, reprise.None) (reprise.None, error) { return reprise.None{}, nil })
			}
		}
		start := func(n *testNode, id string) {
			if _, err := n.StartInstance(w.within(time.Minute), startOf("daring", id, nil)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		old := w.start("a", 1)
		w.ready()
		start(old, "before")
		backup, _, _ := w.backUp(old)
		w.crash("a")
		time.Sleep(2 * testDeathDelay)
		start(w.restore("n1", backup), "after")
		w.endsAs(entityRef("before"), history.Completed, `"true"`)
		w.endsAs(entityRef("after"), history.Completed, `"false"`)
	})
}
