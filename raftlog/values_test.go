package raftlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/valuefiles"
)

const testValueBytes = 10_000

func withValueFiles(cfg *Config) {
	cfg.ValueFilesFrom, cfg.ValueFileBytes, cfg.CompactAtOnce = 1000, 10*testValueBytes, true
	cfg.SnapshotLogBytes, cfg.TrailingLogBytes, cfg.TruncateEntries = 20*testValueBytes, testValueBytes, 1
}

// large returns a value that goes to a file.
func large(n int) string { return randomValue(n, testValueBytes) }

// putLarge writes the values from ≤ n < to, each in an entry of its own.
func (c *testCluster) putLarge(from, to int) {
	for n := from; n < to; n++ {
		c.put(1, fmt.Sprint(n), large(n))
	}
}

func (c *testCluster) deleteKeys(numbers ...int) {
	var b pebble.Batch
	for _, n := range numbers {
		_ = b.Delete(testKey(1, fmt.Sprint(n)), nil)
	}
	_, l := c.leader(1)
	if sequence, err := l.Propose(b.Repr()); err != nil || !waitApplied(l, sequence) {
		c.t.Fatalf("delete: %v", err)
	}
}

func (n *testNode) awaitLarge(from, to int) {
	n.c.t.Helper()
	for i := from; i < to; i++ {
		n.c.eventually(fmt.Sprintf("%s has value %d", n.id, i), func() bool { return n.read(1, fmt.Sprint(i)) == large(i) })
	}
}

// filesWith returns the files of a node that contain a value.
func (n *testNode) filesWith(value string) (paths []string) {
	var walk func(path string)
	walk = func(path string) {
		names, err := n.disk.List(path)
		for _, name := range names {
			walk(path + "/" + name)
		}
		if err == nil {
			return
		}
		if f, err := n.disk.Open(path); err == nil {
			data, _ := io.ReadAll(f)
			if _ = f.Close(); bytes.Contains(data, []byte(value[100:200])) {
				paths = append(paths, path)
			}
		}
	}
	walk("data")
	return paths
}

func (n *testNode) restart(keepPercent int) {
	n.crash(keepPercent)
	n.open()
	n.start(1)
}

func (n *testNode) others() []*testNode {
	var all []*testNode
	for _, id := range n.c.order {
		if id != n.id {
			all = append(all, n.c.nodes[id])
		}
	}
	return all
}

func TestValueIsWrittenOnce(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, _ *testNode) {
		before := leads.group[1].Stats().Logged
		leads.c.put(1, "0", large(0), "small", "x", "1", large(1))
		if logged := leads.group[1].Stats().Logged - before; logged > 100 {
			t.Errorf("the log has got %d bytes", logged)
		}
		for _, n := range leads.c.nodes {
			n.awaitLarge(0, 2)
			if err := n.host.flusher.flush(); err != nil {
				t.Fatal(err)
			}
			if paths := n.filesWith(large(1)); len(paths) != 1 || !strings.HasSuffix(paths[0], ".values") {
				t.Errorf("%s has the value in %v", n.id, paths)
			}
		}
	})
}

func TestValuesWaitForTheFormatLevel(t *testing.T) {
	tune := func(cfg *Config) {
		withValueFiles(cfg)
		cfg.MayFileValues = func() bool { return false }
	}
	withLeaderOfThree(t, tune, func(t *testing.T, leads, follows *testNode) {
		_, l := leads.c.leader(1)
		defer l.Stage(t.Context(), nil, [][]byte{[]byte(large(0))})()
		leads.c.putLarge(0, 1)
		follows.awaitLarge(0, 1)
		if files := slices.Concat(leads.host.values.All(), follows.host.values.All()); len(files) > 0 {
			t.Errorf("files: %v", files)
		}
	})
}

func TestForgedReferenceIsRefused(t *testing.T) {
	forged := valuefiles.Ref{Number: 1, Size: 1}.AppendTo(nil)
	if err := checkBatch(1, testBatch(1, "k", string(forged))); !errors.Is(err, ErrBadBatch) {
		t.Errorf("error: %v", err)
	}
}

// A write counts only when a majority has synced its values. Then it outlasts a power cut and the loss of the leader.
func TestValueNeedsAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlowCluster(t, Faults{}, "a", "b", "c")
		leads, l := c.leader(1)
		for _, d := range c.disks {
			d.values.Store(true)
		}
		c.putLarge(0, 1)
		synctest.Wait()
		others := leads.others()
		for _, n := range others {
			c.disks[n.id].hold()
		}
		sequence, err := l.Propose(testBatch(1, "1", large(1)))
		if time.Sleep(200 * time.Millisecond); err != nil || l.Applied() >= sequence {
			t.Fatalf("the write is applied although no follower has its value: %v", err)
		}
		c.disks[others[0].id].release()
		if !waitApplied(l, sequence) {
			t.Fatal("the write was lost")
		}
		if err := c.cutPower(c.order...); err != nil {
			t.Fatal(err)
		}
		for _, n := range others {
			n.start(1)
		}
		for _, n := range others {
			n.awaitLarge(0, 2)
		}
	})
}

func TestFollowerThatWasAwayGetsValues(t *testing.T) {
	for name, count := range map[string]int{"from the log": 5, "in a snapshot": 150} {
		t.Run(name, func(t *testing.T) {
			withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, follows *testNode) {
				follows.crash(0)
				leads.c.putLarge(0, count)
				time.Sleep(2 * holdPatience)
				leads.restart(0) // so the values come from a disk
				follows.restart(0)
				follows.awaitLarge(0, count)
				if installed := follows.group[1].Stats().Installs > 0; installed != (count > 20) {
					t.Errorf("installed a snapshot: %t", installed)
				}
				leads.c.eventually("the states are equal", func() bool { return follows.contents(1) == leads.contents(1) })
			})
		})
	}
}

func TestStagedValueIsNotWrittenAgain(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, follows *testNode) {
		_, l := leads.c.leader(1)
		defer l.Stage(t.Context(), []byte{1}, [][]byte{[]byte(large(0)[1:]), []byte(large(1)[1:])})()
		leads.c.put(1, "0", large(0), "2", large(2), "1", large(1))
		for _, n := range leads.c.nodes {
			n.awaitLarge(0, 3)
			if bytes := n.host.values.Bytes()[1]; bytes/testValueBytes != 3 {
				t.Errorf("%s has %d bytes of values", n.id, bytes)
			}
		}
	})
}

// Followers cannot know whether an entry will come for a value. If they have dropped it, they get it again.
func TestEntryComesLongAfterItsValue(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, follows *testNode) {
		_, l := leads.c.leader(1)
		drop := l.Stage(t.Context(), nil, [][]byte{[]byte(large(0))})
		leads.c.eventually("the follower has deleted the orphan", func() bool { return len(follows.filesWith(large(0))) == 0 })
		time.Sleep(time.Minute)
		leads.c.putLarge(0, 1)
		drop()
		for _, n := range leads.c.nodes {
			n.awaitLarge(0, 1)
		}
	})
}

func TestOrphansAreCollected(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, follows *testNode) {
		_, l := leads.c.leader(1)
		ctx, cancel := context.WithCancel(t.Context())
		l.Stage(ctx, nil, [][]byte{[]byte(large(0))})
		drop := l.Stage(t.Context(), nil, [][]byte{[]byte(large(1))}) // into the same file
		if len(leads.filesWith(large(0))) == 0 {
			t.Fatal("the value was not written")
		}
		cancel()
		drop()
		follows.restart(100)
		for _, n := range leads.c.nodes {
			leads.c.eventually("the orphan is gone", func() bool { return len(n.filesWith(large(0))) == 0 })
		}
	})
}

func TestDeletedValuesFreeTheirSpace(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, follows *testNode) {
		c := leads.c
		c.putLarge(0, 100)
		follows.awaitLarge(0, 100)
		old, err := follows.host.groupIter(1)
		if err != nil {
			t.Fatal(err)
		}
		want := rowsOf(t, old)
		for n := range 100 {
			if n%10 != 0 {
				c.deleteKeys(n)
			}
		}
		c.putLarge(100, 125) // until the log is cut
		small := func(n *testNode) func() bool {
			return func() bool { return n.host.values.Bytes()[1] < 40*testValueBytes }
		}
		c.eventually("the leader has freed the space", small(leads))
		time.Sleep(time.Minute)
		if got := rowsOf(t, old); got != want {
			t.Error("a reader has lost values")
		}
		if err := old.Close(); err != nil {
			t.Fatal(err)
		}
		c.eventually("the follower has freed the space", small(follows))
		for _, n := range c.nodes {
			n.restart(0)
			for i := range 10 {
				n.awaitLarge(10*i, 10*i+1)
			}
			n.awaitLarge(100, 125)
			n.wantDamaged(false)
		}
	})
}

func TestCompactionErasesDeletedValues(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, _ *testNode) {
		leads.c.putLarge(0, 15)
		leads.c.deleteKeys(3, 14)
		index, err := leads.group[1].Barrier()
		if err != nil {
			t.Fatal(err)
		}
		leads.c.putLarge(15, 16)
		for _, n := range leads.c.nodes {
			if err := n.host.Compact(t.Context(), map[GroupID]uint64{1: index}); err != nil {
				t.Fatal(err)
			}
			if paths := slices.Concat(n.filesWith(large(3)), n.filesWith(large(14))); len(paths) > 0 {
				t.Errorf("%s has deleted values in %v", n.id, paths)
			}
			n.awaitLarge(4, 14)
			n.awaitLarge(15, 16)
		}
	})
}

func TestDamagedValue(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, follows *testNode) {
		leads.c.putLarge(0, 1)
		follows.awaitLarge(0, 1)
		path := follows.filesWith(large(0))[0]
		follows.flipAt(path, 50)
		for range 2 { // a pass forgets what it does not find again
			if err := follows.host.Scrub(t.Context()); err != nil {
				t.Fatal(err)
			}
			follows.wantDamaged(false, path)
		}
		if _, err := follows.host.values.Get(follows.host.state, testKey(1, "0")); !pebble.IsCorruptionError(err) {
			t.Errorf("a read returns %v", err)
		}
		follows.stop()
		s, err := OpenStopped(StoppedConfig{Self: follows.id, Dir: "data", FS: follows.fs})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if got := s.Replicas()[0].DamagedFiles; !slices.Equal(got, []string{path}) {
			t.Errorf("the stopped node names %v", got)
		}
	})
}

// After a power cut, only the log refers to the newest values. A recovery must know of their damage all the same, because
// people then destroy the other copies.
func TestDamagedValueOfTheLog(t *testing.T) {
	for _, lost := range []bool{false, true} {
		withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, follows *testNode) {
			leads.c.putLarge(0, 1)
			follows.awaitLarge(0, 1)
			follows.crash(0)
			path := follows.filesWith(large(0))[0]
			if !lost {
				follows.flipAt(path, 50)
			} else if err := follows.disk.Remove(path); err != nil {
				t.Fatal(err)
			}
			s, err := OpenStopped(StoppedConfig{Self: follows.id, Dir: "data", FS: follows.disk})
			if err != nil {
				t.Fatal(err)
			}
			if r := s.Replicas()[0]; s.Close() != nil || !slices.Equal(r.DamagedFiles, []string{path}) || (r.Damage != "") != lost {
				t.Errorf("file lost: %v; the stopped node names %v, and the damage %q", lost, r.DamagedFiles, r.Damage)
			}
			follows.open()
			if err := follows.tryStart(1); errors.Is(err, ErrDamaged) != lost {
				t.Errorf("file lost: %v; start: %v", lost, err)
			}
		})
	}
}

// A follower that lags needs a value as long as the log has its entry.
func TestScrubReadsDeletedValuesOfTheLog(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, _ *testNode) {
		leads.c.putLarge(0, 1)
		leads.c.deleteKeys(0)
		path := leads.filesWith(large(0))[0]
		leads.flipAt(path, 50)
		if err := leads.host.Scrub(t.Context()); err != nil {
			t.Fatal(err)
		}
		leads.wantDamaged(false, path)
	})
}

func TestReplicaWithoutItsValuesIsReplaced(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, follows *testNode) {
		leads.c.putLarge(0, 15)
		follows.awaitLarge(0, 15)
		old := follows.group[1].Server()
		follows.stop()
		if err := follows.disk.Remove(follows.filesWith(large(0))[0]); err != nil {
			t.Fatal(err)
		}
		follows.open()
		if err := follows.tryStart(1); !errors.Is(err, ErrDamaged) {
			t.Fatalf("start: %v", err)
		}
		follows.ensure("")
		s, err := OpenStopped(StoppedConfig{Self: follows.id, Dir: "data/aside/" + asideName(1, old), FS: follows.fs})
		if err != nil {
			t.Fatal(err)
		}
		if aside := (&testNode{host: s.host}); aside.read(1, "14") != large(14) || s.Close() != nil {
			t.Error("the replica that was set aside lacks a value")
		}
		leads.c.replaceReplica(follows, old)
		follows.awaitLarge(0, 15)
	})
}

func TestRemovedReplicaLeavesNoValues(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, follows *testNode) {
		leads.c.putLarge(0, 1)
		follows.awaitLarge(0, 1)
		if err := follows.host.Remove(1); err != nil {
			t.Fatal(err)
		}
		if paths := follows.filesWith(large(0)); len(paths) > 0 {
			t.Errorf("the value is in %v", paths)
		}
	})
}

// Values are overwritten and collected while nodes lose power and messages get lost. No acknowledged one may go.
func TestValuesThroughFaults(t *testing.T) {
	for i := range dose.Of(3, 30) {
		seed := dose.Seed(uint64(i))
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, uint64(i)))
			c := newTestCluster(t, withValueFiles, "a", "b", "c")
			c.net.SetUsual(peer.Fault{Drop: 0.002, Duplicate: 0.02, Reorder: 0.02, MaxDelay: 2 * time.Millisecond})
			c.bootstrap(1)
			want := make(map[string]string)
			for step := range 200 {
				key := fmt.Sprint(random.IntN(1 + random.IntN(40)))
				switch _, l := c.leader(1); random.IntN(20) {
				case 0, 1: // between a value and its entry
					_, _ = l.Propose(testBatch(1, key, large(1000+step)))
					time.Sleep(time.Duration(random.IntN(4000)) * time.Microsecond)
					c.nodes[c.order[random.IntN(3)]].restart(random.IntN(101))
				case 2:
					time.Sleep(time.Duration(random.IntN(100)) * time.Second)
				case 3:
					l.Stage(t.Context(), nil, [][]byte{[]byte(large(step))})
				}
				want[key] = large(step)
				c.put(1, key, want[key])
			}
			for _, n := range c.nodes {
				for key, value := range want {
					c.eventually(fmt.Sprintf("seed %d: %s has key %s", seed, n.id, key), func() bool { return n.read(1, key) == value })
				}
				if err := n.host.Scrub(t.Context()); err != nil {
					t.Fatal(err)
				}
				n.wantDamaged(false)
			}
		})
	}
}

func TestValuesOfTheOnlyVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, withValueFiles, "a")
		c.bootstrap(1)
		c.putLarge(0, 15)
		n := c.nodes["a"]
		n.restart(0)
		n.awaitLarge(0, 15)
		n.stop()
		path := n.filesWith(large(0))[0]
		if err := n.disk.Remove(path); err != nil {
			t.Fatal(err)
		}
		n.open()
		n.start(1) // it has nobody to copy from, and serves what is left
		n.awaitLarge(10, 15)
		if n.read(1, "0") != "" {
			t.Error("a lost value was read")
		}
		time.Sleep(time.Minute)
		n.wantDamaged(false, path)
	})
}

// A deposed leader loses entries whose indexes are behind the barrier. They must not keep a file.
func TestCompactOnDeposedLeader(t *testing.T) {
	tune := func(cfg *Config) { withValueFiles(cfg); cfg.ValueFileBytes = 16 << 20 }
	withLeaderOfThree(t, tune, func(t *testing.T, old, _ *testNode) {
		c := old.c
		c.putLarge(0, 1)
		_, l := c.leader(1)
		o := old.others()
		c.net.Isolate([]nodeID{old.id}, []nodeID{o[0].id, o[1].id})
		for i := range 20 {
			_, _ = l.Propose(testBatch(1, "small", fmt.Sprint(i)))
		}
		time.Sleep(10 * time.Millisecond)
		_, _ = l.Propose(testBatch(1, "lost", large(99)))
		time.Sleep(10 * time.Second)
		c.deleteKeys(0)
		c.net.Heal()
		time.Sleep(30 * time.Second)
		leads, _ := c.leader(1)
		index, err := leads.group[1].Barrier()
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range c.nodes {
			if err := n.host.Compact(t.Context(), map[GroupID]uint64{1: index}); err != nil {
				t.Fatal(err)
			}
			if paths := n.filesWith(large(0)); len(paths) > 0 {
				t.Errorf("Compact has succeeded, but %s (deposed: %t) has the deleted value in %v", n.id, n == old, paths)
			}
		}
	})
}

// After a crash, only the log refers to the newest files.
func TestFileOfTheLogIsGone(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, follows *testNode) {
		leads.c.putLarge(0, 1)
		follows.awaitLarge(0, 1)
		follows.crash(0)
		if err := follows.disk.Remove(follows.filesWith(large(0))[0]); err != nil {
			t.Fatal(err)
		}
		follows.open()
		if err := follows.tryStart(1); !errors.Is(err, ErrDamaged) {
			t.Errorf("start: %v", err)
		}
	})
}

func TestLostFileOfDeletedRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, withValueFiles, "a")
		c.bootstrap(1)
		c.putLarge(0, 1)
		n := c.nodes["a"]
		n.stop()
		if err := n.disk.Remove(n.filesWith(large(0))[0]); err != nil {
			t.Fatal(err)
		}
		n.open()
		n.start(1)
		c.deleteKeys(0)
		index, _ := n.group[1].Barrier()
		if err := n.host.Compact(t.Context(), map[GroupID]uint64{1: index}); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			time.Sleep(time.Minute)
			_ = n.host.Scrub(t.Context())
		}
		if p := n.host.FileProblem(); p != "" {
			t.Errorf("no row needs the file, but: %s", p)
		}
	})
}
