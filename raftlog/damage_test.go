package raftlog

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// ensure asks a node for a replica, as a leader does.
func (n *testNode) ensure(lineage Lineage) ServerID {
	n.c.t.Helper()
	id, err := n.host.CreateIn(1, lineage)
	if err != nil {
		n.c.t.Fatal(err)
	}
	return id
}

// replaceReplica does what a leader does about a replica that does not run: it removes the old
// one and adds what the node has now.
func (c *testCluster) replaceReplica(n *testNode, old ServerID) ServerID {
	c.t.Helper()
	fresh := n.ensure(old.Lineage())
	if fresh == old {
		c.t.Fatalf("%s was not replaced", old)
	}
	ctx := context.Background()
	c.change("remove the old replica", func(g *Group) error { return g.RemoveServer(ctx, old) })
	c.takeIn(n)
	return fresh
}

// damageLog deletes entries from the log of a stopped node.
func (n *testNode) damageLog(g GroupID, from, to uint64) {
	n.c.t.Helper()
	db, err := pebble.Open("data/log", &pebble.Options{FS: n.disk, FormatMajorVersion: storeFormat})
	if err == nil {
		err = errors.Join(db.DeleteRange(entryKey(g, from), entryKey(g, to+1), pebble.Sync), db.Close())
	}
	if err != nil {
		n.c.t.Fatal(err)
	}
}

// TestDamagedReplicaStays deletes the end of a log, as if a WAL had been cut off. The replica
// must not run, but stay as it is until its group has a leader that asks for another one.
// That one takes over what is left and gets only the rest.
func TestDamagedReplicaStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a", "b", "c")
		c.bootstrap(1)
		for i := range 20 {
			c.put(1, fmt.Sprint(i), "v")
		}
		n := c.nodes["a"]
		c.eventually("a has all", func() bool { return n.read(1, "19") == "v" })
		time.Sleep(2 * marksEvery) // until the marks are written
		old, last := n.group[1].Server(), n.group[1].Stats().LastIndex
		n.stop()
		n.damageLog(1, last-3, last)
		for range 2 {
			n.open()
			if reason := n.host.Damaged()[1]; !strings.Contains(reason, fmt.Sprintf("ends at %d, but reached %d", last-4, last)) {
				t.Fatalf("damage %q", reason)
			}
			if n.create(1) != old || n.read(1, "3") != "v" {
				t.Fatal("the damaged replica is not as it was")
			}
			if _, err := n.host.Start(1, nil); err == nil {
				t.Fatal("a damaged replica was started")
			}
			n.stop()
		}
		c.put(1, "later", "v")
		n.open()
		fresh := c.replaceReplica(n, old)
		c.eventually("replicas are equal", func() bool { return n.contents(1) == c.nodes["b"].contents(1) })
		if s := n.group[1].Stats(); s.Server != fresh || s.Installs > 0 {
			t.Fatalf("the new replica did not go on with what was left: %+v", s)
		}
		c.nodes["b"].stop() // the new one has a vote that counts
		c.put(1, "without", "b")
	})
}

// TestOnlyReplicaDamaged damages the only replica of a group.
func TestOnlyReplicaDamaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a")
		c.bootstrap(1)
		for i := range 20 {
			c.put(1, fmt.Sprint(i), "v")
		}
		time.Sleep(2 * marksEvery) // until the marks are written
		n := c.nodes["a"]
		last := n.group[1].Stats().LastIndex
		n.crash(0)
		n.damageLog(1, last, last)
		if err := n.tryOpen(); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "reprise recover") {
			t.Fatalf("the only copy with a short log: %v, want ErrCorrupt and what to do", err)
		}
		if plans := n.recoverAll(t); plans[0].Need != NeedRecovery || plans[0].Missing == "" {
			t.Fatalf("%+v", plans[0])
		}
		n.open()
		n.start(1)
		c.put(1, "after", "it")
		if n.read(1, "18") != "v" {
			t.Fatal("more is lost than the damage")
		}
	})
}

// TestAllReplicasDamaged damages the logs of one group on all nodes. Nothing may be deleted, and
// the group continues from the replica with most data. The other group works at once.
func TestAllReplicasDamaged(t *testing.T) {
	// Each damage is done to the replicas on a, b and c. lost is how many of the newest keys may
	// be gone after it. A clean stop makes the state durable, so then the logs are not needed.
	for name, test := range map[string]struct {
		stop   func(n *testNode)
		damage func(n *testNode, last uint64)
		lost   int
	}{
		"ends of logs after a crash": {
			func(n *testNode) { n.crash(0) },
			func(n *testNode, last uint64) {
				n.damageLog(1, last-map[nodeID]uint64{"a": 5, "b": 2, "c": 9}[n.id], last)
			}, 3,
		},
		"ends of logs after a stop":       {(*testNode).stop, func(n *testNode, last uint64) { n.damageLog(1, last-5, last) }, 0},
		"beginnings of logs after a stop": {(*testNode).stop, func(n *testNode, last uint64) { n.damageLog(1, 0, last-2) }, 0},
		"whole logs after a stop":         {(*testNode).stop, func(n *testNode, last uint64) { n.damageLog(1, 0, last) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTestCluster(t, nil, "a", "b", "c")
				c.bootstrap(1, 2)
				const count = 30
				for i := range count {
					c.put(1, fmt.Sprint(i), "v")
					c.put(2, fmt.Sprint(i), "v")
				}
				for _, id := range c.order {
					c.eventually("it has all", func() bool { return c.nodes[id].read(1, fmt.Sprint(count-1)) == "v" })
				}
				time.Sleep(2 * marksEvery) // until the marks are written
				for _, id := range c.order {
					last := c.nodes[id].group[1].Stats().LastIndex
					test.stop(c.nodes[id])
					test.damage(c.nodes[id], last)
				}
				for _, id := range c.order {
					n := c.nodes[id]
					n.open()
					if d := n.host.Damaged(); len(d) != 1 || d[1] == "" {
						t.Fatalf("%s: %v", id, d)
					}
					n.start(2)
				}
				c.put(2, "the other group", "works")
				var shown []StoppedNode
				for _, id := range c.order {
					c.nodes[id].stop()
					s := c.nodes[id].look(t)
					shown = append(shown, StoppedNode{id, s.Replicas()})
					if err := s.Close(); err != nil {
						t.Fatal(err)
					}
				}
				plan := PlanRecovery(shown, nil)[0]
				if plan.Group != 1 || plan.Need != NeedRecovery || (plan.Missing != "") != (test.lost > 0) {
					t.Fatalf("%+v", plan)
				}
				n := c.nodes[plan.From.Server.Node()]
				s := n.look(t)
				if _, err := s.Recover([]Recovery{plan.Recovery}); err != nil {
					t.Fatal(err)
				}
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				n.open()
				n.start(1)
				c.put(1, "after", "it")
				for i := range count - test.lost {
					if n.read(1, fmt.Sprint(i)) != "v" {
						t.Errorf("key %d of %d is gone", i, count)
					}
				}
				for _, id := range c.order {
					if c.nodes[id] != n {
						c.nodes[id].open()
						c.takeIn(c.nodes[id])
					}
				}
				c.eventually("replicas are equal", func() bool {
					return c.nodes["a"].contents(1) == c.nodes["b"].contents(1) && c.nodes["a"].contents(1) == c.nodes["c"].contents(1)
				})
			})
		})
	}
}

// TestReplaceCrashAtEveryWrite crashes a node before each disk operation of a replacement. What
// the replica had must be there until the new one votes: in its place, or set aside.
func TestReplaceCrashAtEveryWrite(t *testing.T) {
	dose.FullOnly(t, "opens the stores again for each write")
	const keys = 20
	for _, wrong := range []bool{false, true} { // a short log, or a wrong state
		var disk *vfs.MemFS
		var old ServerID
		synctest.Test(t, func(t *testing.T) {
			c := newTestCluster(t, nil, "a", "b", "c")
			c.bootstrap(1, 2)
			for i := range keys {
				c.put(1, fmt.Sprint(i), "v")
				c.put(2, fmt.Sprint(i), "v")
			}
			a := c.nodes["a"]
			c.eventually("a has all", func() bool { return a.read(1, fmt.Sprint(keys-1)) == "v" && a.read(2, fmt.Sprint(keys-1)) == "v" })
			time.Sleep(2 * marksEvery) // until the marks are written
			old = a.group[1].Server()
			if wrong {
				a.group[1].quarantineWrong("its state is wrong")
			}
			last := a.group[1].Stats().LastIndex
			a.stop()
			if !wrong {
				a.damageLog(1, last, last)
			}
			disk = a.disk
		})
		outcomes := map[string]int{}
		for at, begun := int64(1), true; begun && !t.Failed(); at++ {
			begun = false
			synctest.Test(t, func(t *testing.T) {
				kept := disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
				c := newTestCluster(t, nil)
				n := &testNode{c: c, id: "a", disk: kept}
				c.nodes["a"], c.order = n, []nodeID{"a"}
				counted, source := &countingFS{FS: kept}, kept
				n.fs = counted
				n.open()
				synctest.Wait() // Pebble deletes old files in the background
				first := counted.ops.Load()
				counted.at = func(op int64) {
					if op == first+at {
						begun = true
						kept = source.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: int(at%2) * 100, RNG: rand.New(rand.NewPCG(7, uint64(at)))})
					}
				}
				n.ensure("") // writes after the crash are not on the disk
				counted.at = nil
				n.stop()
				n.disk, n.fs = kept, kept
				n.open()
				id := n.create(1)
				switch {
				case id != old:
					outcomes["replaced"]++
				case n.host.Damaged()[1] == "":
					t.Errorf("crash at %d: the damaged replica %s may vote", at, old)
				default:
					outcomes["damaged"]++
				}
				if n.read(2, "3") != "v" || n.host.Damaged()[2] != "" {
					t.Errorf("crash at %d: the other group is damaged: %v", at, n.host.Damaged())
				}
				there := n.keys(keys)
				dir := "data/aside/" + asideName(1, old)
				if _, err := n.fs.Stat(dir + "/marks"); err == nil {
					outcomes["set aside"]++
					there = asideKeys(t, n, dir, keys)
				}
				if there < keys {
					t.Errorf("crash at %d: %d of %d keys are left, and the replica is %s", at, there, keys, id)
				}
				if n.ensure("") == old {
					t.Errorf("crash at %d: a second try did not replace %s", at, old)
				}
			})
		}
		t.Logf("wrong state %v: %v", wrong, outcomes)
		if outcomes["replaced"] == 0 || outcomes["damaged"] == 0 || (outcomes["set aside"] > 0) != wrong {
			t.Error("the crashes do not cover the replacement: the test is void")
		}
	}
}

// keys counts the keys 0 to count-1 of group 1.
func (n *testNode) keys(count int) (there int) {
	for i := range count {
		if n.read(1, fmt.Sprint(i)) == "v" {
			there++
		}
	}
	return there
}

// asideKeys counts the keys of a replica that was set aside, like keys.
func asideKeys(t *testing.T, n *testNode, dir string, count int) int {
	t.Helper()
	s, err := OpenStopped(StoppedConfig{Self: n.id, Dir: dir, FS: n.fs})
	if err != nil {
		t.Fatal(err)
	}
	if r := s.Replicas(); len(r) != 1 || !r[0].Wrong {
		t.Errorf("in %s: %+v", dir, r)
	}
	there := (&testNode{c: n.c, host: s.host}).keys(count)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return there
}
