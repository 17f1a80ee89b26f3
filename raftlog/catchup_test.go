package raftlog

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// copying is a group with the leader "a" and the new replica "b". Its tests sleep in simulated time.
type copying struct {
	*testCluster
	a, b *testNode
	lead *Leadership
	id   ServerID // of b

	blockBytes   atomic.Int64
	loseFinish   atomic.Bool // the next answer to the end of a stream is lost
	refuseBlocks atomic.Bool
}

type watchedNetwork struct {
	*peer.MemoryNode
	c *copying
}

func (n watchedNetwork) Request(ctx context.Context, to peer.NodeID, m peer.Method, class peer.Class, body []byte, done func([]byte, error)) {
	if m == methodS2Block {
		if n.c.refuseBlocks.Load() {
			done(nil, &peer.RemoteError{Node: to, Method: m, Message: "no space left"})
			return
		}
		n.c.blockBytes.Add(int64(len(body)))
	}
	n.MemoryNode.Request(ctx, to, m, class, body, func(answer []byte, err error) {
		if m == methodFinish && n.c.loseFinish.Swap(false) {
			answer, err = nil, peer.ErrUnreachable
		}
		done(answer, err)
	})
}

func withCopying(t *testing.T, tune func(*Config), test func(*testing.T, *copying)) {
	synctest.Test(t, func(t *testing.T) {
		c := &copying{}
		c.testCluster = newTestCluster(t, func(cfg *Config) {
			smallLogs(cfg)
			cfg.FS, cfg.CompactAtOnce, cfg.HashInterval = vfs.NewMem(), true, 0
			cfg.Network = watchedNetwork{cfg.Network.(*peer.MemoryNode), c}
			if tune != nil {
				tune(cfg)
			}
		}, "a", "b")
		c.a, c.b = c.nodes["a"], c.nodes["b"]
		if err := c.a.host.Bootstrap(1, []ServerID{c.a.create(1)}); err != nil {
			t.Fatal(err)
		}
		c.a.start(1)
		_, c.lead = c.leader(1)
		c.id = c.b.create(1)
		c.b.start(1)
		test(t, c)
	})
}

func noise(bytes int) string {
	b := make([]byte, bytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return string(b)
}

func (c *copying) write(key, value string) {
	if sequence, err := c.lead.Propose(testBatch(1, key, value)); err != nil || !waitApplied(c.lead, sequence) {
		c.t.Errorf("write: %v", err)
	}
}

// fill writes a state that cannot be compressed, and deletes the log.
func (c *copying) fill(megabytes int) {
	all := noise(megabytes * 1e6)
	for i := 0; i < len(all); i += 50_000 {
		c.write(fmt.Sprint("k", i), all[i:i+50_000])
	}
	c.a.barrier()()
}

// load writes 20 entries a second.
func (c *copying) load(bytesPerSecond int) (stop func()) {
	var over atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for value := noise(bytesPerSecond / 20); !over.Load(); c.pass(50 * time.Millisecond) {
			c.write("load", value)
		}
	})
	stop = func() { over.Store(true); wg.Wait() }
	c.t.Cleanup(stop)
	return stop
}

func (c *copying) pass(d time.Duration) { time.Sleep(d) } // of simulated time

// link has a round trip of 60 ms.
func (c *copying) link(bytesPerSecond int) {
	c.net.SetUsual(peer.Fault{MinDelay: 30 * time.Millisecond, MaxDelay: 30 * time.Millisecond, BytesPerSecond: bytesPerSecond})
}

func (c *copying) join() {
	if err := c.a.group[1].AddNonvoter(c.t.Context(), c.id); err != nil {
		c.t.Fatal(err)
	}
}

func (c *copying) status() CatchUp { return c.a.group[1].Stats().CatchingUp[c.id] }

// takes waits until b has the log as it is now.
func (c *copying) takes(least, most time.Duration) {
	c.t.Helper()
	began, last := time.Now(), c.a.group[1].Stats().LastIndex
	c.eventually("b has the log", func() bool { return c.b.group[1].Stats().LastIndex >= last })
	if took := time.Since(began); took < least || took > most {
		c.t.Errorf("it took %v; want %v to %v", took, least, most)
	}
}

// ends checks that b catches up under load with so many snapshots, and that the leader keeps nothing for it afterwards.
func (c *copying) ends(stopLoad func(), snapshots uint64) {
	c.t.Helper()
	c.eventually("b has caught up", func() bool { return c.a.group[1].CaughtUp(c.id) })
	stopLoad()
	c.pass(3 * time.Second)
	a, b := c.a.group[1].Stats(), c.b.group[1].Stats()
	if b.Installs != snapshots || a.KeptBytes > 0 || len(a.CatchingUp) > 0 || c.a.contents(1) != c.b.contents(1) {
		c.t.Errorf("want equal states after %d snapshots:\n%+v\n%+v", snapshots, a, b)
	}
}

func TestOneSnapshotIsEnoughUnderLoad(t *testing.T) {
	withCopying(t, nil, func(t *testing.T, c *copying) {
		c.fill(4)
		c.link(200_000)
		stop := c.load(100_000)
		c.join()
		c.pass(10 * time.Second)
		s := c.status()
		if s.Stage != stageSnapshot || s.Code != "" || s.DoneBytes < 1.5e6 || s.LeftBytes < 0.8e6 || s.TimeLeft < 3*time.Second || s.TimeLeft > 15*time.Second {
			t.Errorf("after half of the snapshot: %+v", s)
		}
		if kept := c.a.group[1].Stats().KeptBytes; kept < 400_000 || !c.a.group[1].Copies() {
			t.Errorf("%d bytes are kept, or the leader may hand over", kept)
		}
		c.ends(stop, 1)
		if size := c.a.group[1].Stats().LogBytes; size > 700_000 {
			t.Errorf("the log still has %d bytes", size)
		}
	})
}

// The first backlog meets single requests of Raft, the second one its pipeline.
func TestBacklogFillsTheLink(t *testing.T) {
	withCopying(t, func(cfg *Config) { cfg.SnapshotLogBytes = 0 }, func(t *testing.T, c *copying) {
		c.link(5e6)
		for round := range 2 {
			for range 5000 {
				c.write("k", strings.Repeat("x", 900))
			}
			if round == 0 {
				c.join()
			}
			c.takes(0, 1500*time.Millisecond)
			c.ends(func() {}, 0)
		}
	})
}

func TestSnapshotFillsTheLink(t *testing.T) {
	dose.FullOnly(t, "copies 40 MB")
	withCopying(t, nil, func(t *testing.T, c *copying) {
		c.fill(40)
		c.link(125e6)
		c.join()
		c.eventually("the snapshot begins", func() bool { return c.blockBytes.Load() > 0 })
		c.takes(0, 800*time.Millisecond) // the bytes alone take 320 ms
	})
}

func TestSnapshotRate(t *testing.T) {
	withCopying(t, func(cfg *Config) { cfg.SnapshotRate = 200_000 }, func(t *testing.T, c *copying) {
		c.fill(2)
		c.join()
		c.takes(8*time.Second, 11*time.Second)
	})
}

// The row is larger than a message of entries.
func TestSnapshotIsCompressed(t *testing.T) {
	withCopying(t, nil, func(t *testing.T, c *copying) {
		c.write("large", strings.Repeat("x", maxFrameBytes+1))
		c.fill(1)
		c.join()
		c.ends(func() {}, 1)
		if sent := c.blockBytes.Load(); sent > 1.1e6 {
			t.Errorf("%d bytes were sent", sent)
		}
	})
}

func TestSnapshotGoesOnAfterBrokenConnections(t *testing.T) {
	dose.FullOnly(t, "writes for minutes")
	withCopying(t, nil, func(t *testing.T, c *copying) {
		c.fill(8)
		c.link(1e6)
		stop := c.load(20_000)
		c.loseFinish.Store(true)
		c.join()
		c.pass(5 * time.Second)
		for _, lost := range [][2]nodeID{{"a", "b"}, {"b", "a"}} {
			c.net.Cut(lost[0], lost[1], true)
			c.pass(35 * time.Second)
			if s := c.status(); s.Code != "no-progress" {
				t.Errorf("without a link: %+v", s)
			}
			c.net.Heal()
			c.link(1e6)
			c.pass(time.Second)
		}
		c.ends(stop, 1)
		if sent := c.blockBytes.Load(); sent > 10.5e6 {
			t.Errorf("%d bytes were sent for 8 MB", sent)
		}
	})
}

func TestCopyOverLinkThatRepeatsAndReorders(t *testing.T) {
	dose.FullOnly(t, "copies 10 MB under load")
	withCopying(t, func(cfg *Config) { cfg.TransitBytes = 8 << 20 }, func(t *testing.T, c *copying) {
		c.fill(10)
		c.net.SetUsual(peer.Fault{Drop: 0.02, Duplicate: 0.2, Reorder: 0.2, MaxDelay: 60 * time.Millisecond, BytesPerSecond: 2e6})
		stop := c.load(100_000)
		c.join()
		c.eventually("b has caught up", func() bool { return c.a.group[1].CaughtUp(c.id) })
		c.link(0)
		c.pass(15 * time.Second) // longer than Raft's pause after failures
		c.ends(stop, 1)
	})
}

func TestReplicaSaysWhyItCannotCatchUp(t *testing.T) {
	for code, budget := range map[string]int64{"log-budget": 300_000, "too-slow": 0, "snapshot-fails": 0} {
		withCopying(t, func(cfg *Config) { cfg.CatchUpBytes, cfg.TransitBytes = budget, 8<<20 }, func(t *testing.T, c *copying) {
			c.fill(1)
			c.link(50_000)
			c.refuseBlocks.Store(code == "snapshot-fails")
			stop := c.load(80_000)
			c.join()
			c.eventually(code, func() bool { return c.status().Code == code })
			if c.pass(10 * time.Second); budget > 0 && c.a.group[1].Stats().LogBytes > budget+800_000 {
				t.Errorf("the log has %d bytes", c.a.group[1].Stats().LogBytes)
			}
			c.refuseBlocks.Store(false)
			c.link(0)
			c.ends(stop, 1)
		})
	}
}

func TestWaitAfterOneFailureIsNoTrouble(t *testing.T) {
	withCopying(t, nil, func(t *testing.T, c *copying) {
		c.fill(1)
		c.link(100_000)
		c.join()
		c.eventually("the snapshot begins", func() bool { return c.blockBytes.Load() > 0 })
		c.refuseBlocks.Store(true)
		for range snapshotSenders { // the snapshots of other groups
			c.a.host.senders <- struct{}{}
		}
		c.refuseBlocks.Store(false)
		c.pass(2 * stuckAfter)
		if s := c.status(); s.Stage != stageWaiting || s.Code != "" {
			t.Errorf("%+v", s)
		}
		<-c.a.host.senders
		c.ends(func() {}, 1)
	})
}

func TestSnapshotDoesNotFillTheDisk(t *testing.T) {
	withCopying(t, func(cfg *Config) {
		if cfg.Self == "b" {
			cfg.FS = sizedDisk{cfg.FS, 100 << 20}
		}
	}, func(t *testing.T, c *copying) {
		c.fill(5)
		c.join()
		c.eventually("it says why", func() bool { return strings.Contains(c.status().Reason, errNoRoom.Error()) })
	})
}

// Each group has such a request while it waits for the link.
func TestWaitingBacklogHoldsNoLargeEntry(t *testing.T) {
	withCopying(t, func(cfg *Config) { cfg.TransitBytes, cfg.SnapshotLogBytes = 64<<10, 0 }, func(t *testing.T, c *copying) {
		c.join()
		before := c.a.group[1].Stats()
		c.write("large", noise(100_000))
		for range 1000 { // until the cache has forgotten it
			c.write("k", noise(100))
		}
		args := &raft.AppendEntriesRequest{Term: before.Term, PrevLogEntry: before.LastIndex}
		if err := c.a.group[1].running().transport.fill(raft.ServerID(c.id), args, before.LastIndex+1); err != nil {
			t.Fatal(err)
		}
		if e := args.Entries[0]; len(e.Data) > 0 || dataBytes(e) < 100_000 {
			t.Errorf("the request holds %d of %d bytes", len(e.Data), dataBytes(e))
		}
	})
}

func TestLogIsKeptForFollowerThatIsAway(t *testing.T) {
	withCopying(t, nil, func(t *testing.T, c *copying) {
		c.join()
		c.fill(2)
		for range entriesPerSizeStep { // so that the large entries do not count as missing
			c.write("k", "v")
		}
		c.pass(3 * time.Second)
		snapshots := uint64(0)
		for _, away := range []struct {
			bytes int
			idle  time.Duration
			kept  bool
		}{{1e6, 0, true}, {4e6, 0, false}, {1e6, holdPatience, false}} {
			c.net.Cut("a", "b", true)
			c.write("k", "lost")
			c.pass(5 * time.Second)
			for range 400 {
				c.write("k", noise(away.bytes/400))
			}
			c.pass(5*time.Second + away.idle)
			if c.net.Heal(); !away.kept {
				snapshots++
			}
			c.ends(func() {}, snapshots)
		}
	})
}

func TestCompactionLetsFollowerCatchUp(t *testing.T) {
	withCopying(t, nil, func(t *testing.T, c *copying) {
		c.fill(2)
		c.link(200_000)
		stop := c.load(50_000)
		c.join()
		c.pass(5 * time.Second)
		deleted := c.a.group[1].Stats().LastIndex
		c.a.barrier()()
		if first := c.a.group[1].Stats().FirstIndex; first <= deleted {
			t.Errorf("the log begins at %d; the compaction came after %d", first, deleted)
		}
		c.ends(stop, 1)
	})
}

func TestRemovedReplicaLeavesNoFiles(t *testing.T) {
	withCopying(t, nil, func(t *testing.T, c *copying) {
		c.fill(2)
		if err := c.a.host.Remove(1); err != nil {
			t.Fatal(err)
		}
		c.eventually("the files are gone", func() bool {
			_, state, err := c.a.host.DiskUse()
			return err == nil && state < 200_000
		})
	})
}

type sizedDisk struct {
	vfs.FS
	free uint64
}

func (d sizedDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.free, TotalBytes: 100 << 30}, nil
}

func TestCatchUpBudget(t *testing.T) {
	for _, c := range []struct{ set, free, kept, want int64 }{{0, 42, 0, 20}, {0, 22, 20, 20}, {5, 42, 0, 5}, {50, 1, 10, 9}} { // in GiB
		h := &Host{cfg: Config{CatchUpBytes: c.set << 30}, fs: &diskFS{FS: sizedDisk{free: uint64(c.free << 30)}}}
		if got, err := h.catchUpBudget(c.kept << 30); got != c.want<<30 || err != nil {
			t.Errorf("%+v: %d, %v", c, got, err)
		}
	}
}

// stallingSpool stalls when a receiver looks at its free space. By then, the sender's window has grown.
type stallingSpool struct {
	vfs.FS
	stall func()
}

func (d stallingSpool) GetDiskUsage(dir string) (vfs.DiskUsage, error) {
	d.stall()
	return d.FS.GetDiskUsage(dir)
}

func TestReceiverBoundsItsBlocks(t *testing.T) {
	const transit = 2 << 20
	var stalls atomic.Bool
	withCopying(t, func(cfg *Config) {
		if cfg.Self == "b" {
			cfg.TransitBytes, cfg.FS = transit, stallingSpool{cfg.FS, func() {
				if stalls.Swap(false) {
					time.Sleep(5 * time.Second) // simulated
				}
			}}
		}
	}, func(t *testing.T, c *copying) {
		c.fill(10)
		c.link(125e6)
		stalls.Store(true)
		c.join()
		c.pass(4 * time.Second)
		if held := c.b.host.incomingBytes(); held == 0 || held > transit {
			t.Fatalf("the receiver holds %d bytes", held)
		}
		installs := &c.b.group[1].installs
		installs.mu.Lock()
		first := installs.incoming
		installs.mu.Unlock()
		c.takes(0, 5*time.Second)
		c.ends(func() {}, 1)
		if sent := c.blockBytes.Load(); sent > 20e6 || first.blocks.Load() < 30 {
			t.Errorf("%d bytes were sent for 10 MB, and the first stream ended after %d blocks", sent, first.blocks.Load())
		}
	})
}

func TestKeptLogPostponesCompactionWhileTheDiskHasRoom(t *testing.T) {
	for free, postpones := range map[uint64]bool{1 << 30: true, 2 << 20: false} {
		synctest.Test(t, func(t *testing.T) {
			c := newTestCluster(t, func(cfg *Config) {
				cfg.FS, cfg.MemTableBytes, cfg.CompactAtOnce = sizedDisk{vfs.NewMem(), free}, 256<<10, true
			}, "a")
			c.bootstrap(1)
			c.bootstrap(2)
			for range 40 {
				c.put(2, "k", noise(100_000))
			}
			h := c.nodes["a"].host
			if err := h.Remove(2); err != nil {
				t.Fatal(err)
			}
			stays := func(kept int64) bool {
				synctest.Wait() // for the flusher, which sets keptBytes too
				h.group(1).progress.keptBytes.Store(kept)
				if err := (&reclaimer{host: h}).collectGarbage(); err != nil {
					t.Fatal(err)
				}
				return h.log.db.Metrics().Table.Local.LiveSize > 1e6
			}
			if during, after := stays(h.cfg.SnapshotLogBytes+1), stays(0); during != postpones || after {
				t.Errorf("with %d free bytes, garbage stays beside a kept log: %v, and after it: %v", free, during, after)
			}
		})
	}
}

type tinyDisk struct{ vfs.FS }

func (tinyDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 400_000, TotalBytes: 400_000}, nil
}

func TestJournalsShareAPartOfTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, func(cfg *Config) { cfg.FS = tinyDisk{vfs.NewMem()} }, "a")
		c.bootstrap(1)
		c.bootstrap(2)
		time.Sleep((garbageRounds + 1) * snapshotCheckInterval) // one measurement
		h := c.nodes["a"].host
		h.AnnounceBackup(1)
		for _, fits := range []bool{true, false} { // into 10,000 bytes
			c.put(1, strings.Repeat("k", 6000), "v")
			it, err := h.groupIter(journalGroup)
			if err != nil {
				t.Fatal(err)
			}
			if has, err := it.First(), it.Close(); has != fits || err != nil {
				t.Errorf("there is a journal: %v, want %v: %v", has, fits, err)
			}
		}
	})
}
