package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// copyDisk returns a copy of a running node's disk, as a volume snapshot makes it.
func (n *testNode) copyDisk() *vfs.MemFS { return n.disk.CrashClone(vfs.CrashCloneCfg{}) }

// restore crashes a node and gives it another disk.
func (n *testNode) restore(disk *vfs.MemFS) {
	n.crash(0)
	n.disk, n.fs = disk, nil
}

// putMany writes keys with a prefix.
func (c *testCluster) putMany(prefix string, count int) {
	c.t.Helper()
	for i := range count {
		c.put(1, fmt.Sprint(prefix, i), "v")
	}
}

func (n *testNode) wantMany(prefix string, count int) {
	n.c.t.Helper()
	for i := range count {
		if key := fmt.Sprint(prefix, i); n.read(1, key) != "v" {
			n.c.t.Errorf("%s lacks %s, which was acknowledged", n.id, key)
		}
	}
}

// TestOldDisk restores the disk of a follower from a copy. What was written since then is on the
// leader and on this follower only. The leader dies right after the restored node has started.
// The two others would be a majority, but they must not elect a leader without that data.
func TestOldDisk(t *testing.T) {
	t.Run("of this version", func(t *testing.T) { testOldDisk(t, func(*testing.T, *vfs.MemFS) {}) })
	t.Run("of an earlier version", func(t *testing.T) { testOldDisk(t, writeEarlierMarks) })
}

func testOldDisk(t *testing.T, change func(*testing.T, *vfs.MemFS)) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a", "b", "c")
		c.bootstrap(1)
		leader := c.put(1, "first", "v")
		restored, behind := c.others(leader)[0], c.others(leader)[1]
		c.eventually("all have it", func() bool { return restored.read(1, "first") == "v" && behind.read(1, "first") == "v" })
		time.Sleep(2 * marksEvery)
		old := restored.copyDisk()
		change(t, old)
		c.net.Isolate([]nodeID{behind.id}, []nodeID{leader.id, restored.id})
		c.putMany("later", 20)
		time.Sleep(2 * marksEvery)
		if now, _ := c.leader(1); now != leader {
			t.Fatal("the leader has changed: the test is void")
		}
		id := restored.group[1].Server()
		restored.restore(old)
		c.net.Heal()
		restored.open()
		restored.start(1)
		c.eventually("the leader has seen the old disk", func() bool { return restored.host.ages.hasAnswered(leader.id) })
		leader.crash(0)
		time.Sleep(30 * time.Second) // enough for many elections
		for _, n := range []*testNode{restored, behind} {
			if n.lead[1].current() != nil {
				t.Errorf("%s leads without what was acknowledged", n.id)
			}
		}
		if reason := restored.host.Damaged()[1]; !strings.Contains(reason, "old copy") {
			t.Errorf("damage %q", reason)
		}
		leader.open()
		leader.start(1)
		c.put(1, "the good ones", "go on")
		now, _ := c.leader(1)
		now.wantMany("later", 20)
		c.replaceReplica(restored, id)
		c.eventually("replicas are equal", func() bool { return restored.contents(1) == leader.contents(1) })
		restored.wantMany("later", 20)
	})
}

// TestTwoOldDisks restores the disks of a majority. Nothing may be discarded: the group stops, and
// a recovery finds everything on the third node.
func TestTwoOldDisks(t *testing.T) {
	for _, late := range []time.Duration{0, 900 * time.Millisecond} { // when the good node starts
		synctest.Test(t, func(t *testing.T) {
			c := newTestCluster(t, nil, "a", "b", "c")
			c.bootstrap(1)
			c.putMany("early", 5)
			time.Sleep(2 * marksEvery)
			a, b, good := c.nodes["a"], c.nodes["b"], c.nodes["c"]
			oldA, oldB := a.copyDisk(), b.copyDisk()
			c.putMany("later", 20)
			c.eventually("c has all", func() bool { return good.read(1, "later19") == "v" })
			time.Sleep(2 * marksEvery)
			good.crash(0)
			a.restore(oldA)
			b.restore(oldB)
			a.open()
			a.start(1)
			b.open()
			b.start(1)
			time.Sleep(late)
			good.open()
			good.start(1)
			time.Sleep(30 * time.Second) // enough for many elections
			for _, id := range c.order {
				if c.nodes[id].lead[1].current() != nil {
					t.Errorf("%s leads", id)
				}
			}
			for _, n := range []*testNode{a, b} {
				for range 2 { // it stays so after a restart
					if reason := n.host.Damaged()[1]; !strings.Contains(reason, "old copy") {
						t.Errorf("%s: damage %q", n.id, reason)
					}
					n.stop()
					n.open()
				}
				n.stop()
			}
			good.stop()
			var shown []StoppedNode
			for _, id := range c.order {
				s := c.nodes[id].look(t)
				shown = append(shown, StoppedNode{id, s.Replicas()})
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
			}
			plan := PlanRecovery(shown, nil)[0]
			if plan.Need != NeedRecovery || plan.From.Server.Node() != "c" || !strings.Contains(plan.Missing, "a: its disk is an old copy") {
				t.Fatalf("%+v", plan)
			}
			s := good.look(t)
			if _, err := s.Recover([]Recovery{plan.Recovery}); err != nil {
				t.Fatal(err)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			good.open()
			good.start(1)
			c.put(1, "after", "it")
			good.wantMany("early", 5)
			good.wantMany("later", 20)
		})
	}
}

// TestOldDiskOfSingleNode restores a copy from when the node was alone. It knows no other node, and
// leads its group alone, until the others reach it.
func TestOldDiskOfSingleNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a")
		c.bootstrap(1)
		c.put(1, "first", "v")
		a := c.nodes["a"]
		old := a.copyDisk()
		for _, id := range []nodeID{"b", "c"} {
			n := &testNode{c: c, id: id, disk: vfs.NewCrashableMem()}
			c.nodes[id] = n
			n.open()
			c.takeIn(n)
			c.order = append(c.order, id)
		}
		c.putMany("later", 20)
		time.Sleep(2 * marksEvery) // until the others know the age of a
		id := a.group[1].Server()
		a.restore(old)
		a.open()
		a.start(1)
		c.eventually("the others have noticed the old disk", func() bool { return strings.Contains(a.host.Damaged()[1], "old copy") })
		c.replaceReplica(a, id)
		c.eventually("replicas are equal", func() bool { return a.contents(1) == c.nodes["b"].contents(1) })
		a.wantMany("later", 20)
		a.stop() // it must not count as the only voter
		a.open()
		a.start(1)
		c.put(1, "it goes", "on")
	})
}

// TestRestartIsNotStale restarts nodes again and again, also by a power failure. None may be taken
// for an old copy, and an idle group must come to rest.
func TestRestartIsNotStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a", "b", "c")
		c.bootstrap(1)
		for i := range 30 {
			c.putMany(fmt.Sprint("round", i, "-"), 5)
			n := c.nodes[c.order[i%3]]
			time.Sleep(time.Duration(i) * 97 * time.Millisecond)
			if i%2 == 0 {
				n.crash(i * 3)
			} else {
				n.stop()
			}
			n.open()
			n.start(1)
		}
		c.put(1, "all", "work")
		for _, id := range c.order {
			if d := c.nodes[id].host.Damaged(); len(d) > 0 {
				t.Errorf("%s: %v", id, d)
			}
		}
		time.Sleep(10 * time.Second)
		before := c.nodes["a"].host.Fsyncs()
		time.Sleep(time.Minute)
		if now := c.nodes["a"].host.Fsyncs(); now != before {
			t.Errorf("%d fsyncs in an idle minute", now-before)
		}
	})
}

// writeEarlierMarks writes the marks of a disk in the form of versions that knew no ages.
func writeEarlierMarks(t *testing.T, disk *vfs.MemFS) {
	t.Helper()
	m, err := openMarks(disk, "data", "data/marks", false)
	if err != nil {
		t.Fatal(err)
	}
	b := binary.BigEndian.AppendUint64(nil, marksMagic1)
	b = binary.BigEndian.AppendUint64(b, m.slot)
	b = binary.BigEndian.AppendUint32(b, 0)
	b = binary.BigEndian.AppendUint32(b, uint32(len(m.table)))
	for g, k := range m.table {
		b = appendString(binary.BigEndian.AppendUint32(b, uint32(g)), string(k.server))
		b = binary.BigEndian.AppendUint64(b, k.term)
		b = binary.BigEndian.AppendUint64(b, k.voteTerm)
		b = appendString(b, k.candidate)
		b = appendBool(binary.BigEndian.AppendUint64(b, k.last), k.onlyVoter)
	}
	binary.BigEndian.PutUint32(b[16:], uint32(len(b)))
	b = binary.BigEndian.AppendUint64(b, xxhash.Sum64(b))
	f, err := disk.Create("data/marks", vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = f.Write(b)
	}
	if err = errors.Join(err, f.Sync(), f.Close(), m.file.Close(), syncDir(disk, "data")); err != nil {
		t.Fatal(err)
	}
}

// TestOldVoterSparesGoodCopy: of two nodes, a votes, and b follows and has everything. The disk of a is
// restored from an old copy. b must keep what it has, so that a recovery finds it.
func TestOldVoterSparesGoodCopy(t *testing.T) {
	for name, x := range map[string]struct {
		alone bool          // the copy is from before b came
		late  time.Duration // b starts later than a
	}{"b runs": {alone: true}, "b starts later": {late: 2 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTestCluster(t, nil, "a")
				c.bootstrap(1)
				c.put(1, "first", "v")
				a, b := c.nodes["a"], &testNode{c: c, id: "b", disk: vfs.NewCrashableMem()}
				old := a.copyDisk()
				c.nodes["b"] = b
				b.open()
				id, err := b.host.CreateIn(1, "")
				if err != nil {
					t.Fatal(err)
				}
				b.start(1)
				c.change("add b", func(g *Group) error { return g.AddNonvoter(t.Context(), id) })
				c.order = append(c.order, "b")
				if !x.alone {
					time.Sleep(2 * marksEvery)
					old = a.copyDisk()
				}
				c.putMany("later", 20)
				c.eventually("b has all", func() bool { return b.read(1, "later19") == "v" })
				time.Sleep(2 * marksEvery)
				if x.late > 0 {
					b.stop()
				}
				a.restore(old)
				a.open()
				a.start(1)
				for range 30 {
					c.put(1, "new", "v") // more than b has
				}
				time.Sleep(x.late)
				if x.late > 0 {
					b.open()
					b.start(1)
				} else {
					_ = a.group[1].AddNonvoter(t.Context(), id) // it may have noticed already
				}
				c.eventually("the old disk is noticed", func() bool { return a.host.Damaged()[1] != "" })
				a.stop()
				b.stop()
				var shown []StoppedNode
				for _, n := range []*testNode{a, b} {
					s := n.look(t)
					shown = append(shown, StoppedNode{n.id, s.Replicas()})
					if err := s.Close(); err != nil {
						t.Fatal(err)
					}
				}
				if plan := PlanRecovery(shown, nil)[0]; plan.Need != NeedRecovery || plan.From.Server != id {
					t.Errorf("recovery %s from %s: %s", plan.Need, plan.From.Server, plan.Why)
				}
				b.open()
				b.wantMany("later", 20)
			})
		})
	}
}

// The disk of a failed host may lack its newest age. If others remembered that age, they would call the disk an old copy.
func TestFailedHostTellsNoAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a", "b", "c")
		c.bootstrap(1)
		c.put(1, "k", "v")
		b := c.nodes["b"].host
		for _, mute := range []bool{false, true} {
			b.mute.Store(mute)
			if err := b.marks.update(1, func(*mark) {}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * ageRetry) // long enough for b to tell its age
			own, _ := b.marks.get(1)
			if other, _ := c.nodes["a"].host.marks.get(1); (other.ageOf(own.server) == own.age) == mute {
				t.Errorf("b has failed: %v; its age is %d, and a remembers %d", mute, own.age, other.ageOf(own.server))
			}
		}
	})
}
