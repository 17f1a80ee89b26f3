package raftlog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"
)

// fill writes rows that do not compress, and returns the largest table that they become in a store of this node.
func (n *testNode) fill(store, prefix string, rows int) (path string) {
	n.c.t.Helper()
	value, random := make([]byte, 8<<10), rand.NewChaCha8([32]byte{})
	for i := range rows {
		_, _ = random.Read(value)
		n.c.put(1, fmt.Sprint(prefix, i), string(value))
	}
	time.Sleep(time.Second) // until followers have applied them
	db := map[string]*pebble.DB{"log": n.host.log.db, "state": n.host.state}[store]
	flushed := db.Flush()
	levels, err := db.SSTables()
	if err := errors.Join(flushed, err); err != nil {
		n.c.t.Fatal(err)
	}
	largest := slices.MaxFunc(slices.Concat(levels...), func(a, b pebble.SSTableInfo) int { return int(a.Size) - int(b.Size) })
	return fmt.Sprintf("data/%s/%s.sst", store, largest.BackingSSTNum)
}

// flipAt changes one bit, at so many percent of a file.
func (n *testNode) flipAt(path string, percent int64) {
	n.c.t.Helper()
	f, err := n.disk.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		n.c.t.Fatal(err)
	}
	info, err := f.Stat()
	if err != nil {
		n.c.t.Fatal(err)
	}
	b, at := []byte{0}, (info.Size()-1)*percent/100
	_, read := f.ReadAt(b, at)
	_, written := f.WriteAt([]byte{b[0] ^ 1}, at)
	if err := errors.Join(read, written, f.Sync(), f.Close()); err != nil {
		n.c.t.Fatal(err)
	}
}

func (n *testNode) wantDamaged(retired bool, paths ...string) {
	n.c.t.Helper()
	if len(n.fatal) > 0 {
		n.c.t.Fatalf("the node has ended: %v", <-n.fatal)
	}
	if got := n.host.DamagedFiles(); !slices.Equal(got, paths) || (n.host.Damaged()[1] != "") != retired {
		n.c.t.Fatalf("damaged files %v and replicas %v, want %v, retired: %t", got, n.host.Damaged(), paths, retired)
	}
}

// withLeaderOfThree runs a test with the leader of a new group, and one of its followers.
func withLeaderOfThree(t *testing.T, tune func(*Config), test func(t *testing.T, leads, follows *testNode)) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, tune, "a", "b", "c")
		c.bootstrap(1)
		leads := c.put(1, "key", "first")
		test(t, leads, c.nodes[c.order[(slices.Index(c.order, leads.id)+1)%3]])
	})
}

func TestScrubFindsColdDamage(t *testing.T) {
	tune := func(cfg *Config) { cfg.ScrubEvery = 10 * time.Second }
	for _, store := range []string{"state", "log"} {
		withLeaderOfThree(t, tune, func(t *testing.T, n, _ *testNode) {
			path := n.fill(store, "row", 20)
			n.flipAt(path, 50)
			synctest.Wait()
			cached := n.host.cache.Size()
			time.Sleep(11 * time.Second)
			n.wantDamaged(false, path)
			if now := n.host.cache.Size(); now-cached >= 8<<10 { // one row; others read indexes meanwhile
				t.Errorf("the cache has grown from %d to %d bytes", cached, now)
			}
			if n.c.put(1, "key", "later") != n {
				t.Error("the replica no longer leads")
			}
			n.crash(0)
			n.open()
			if got := n.host.FileProblem(); !strings.Contains(got, path) || !strings.Contains(got, "reprise cluster replace "+string(n.id)) {
				t.Errorf("after a crash: %q", got)
			}
		})
	}
}

func TestFindingsEndWithTheDamage(t *testing.T) {
	withLeaderOfThree(t, withEntryFiles, func(t *testing.T, n, _ *testNode) {
		table := n.fill("state", "row", 5)
		n.c.put(1, "key", filed("a"))
		entries, _ := findFiled(t, n.disk, filed("a"))
		damageFiled(t, n.disk, filed("a"))
		for _, want := range [][]string{{entries, table}, {entries}} {
			n.flipAt(table, 50)
			if err := n.host.Scrub(t.Context()); err != nil {
				t.Fatal(err)
			}
			n.wantDamaged(false, want...)
		}
		n.c.put(1, "key", "small")
		if err := n.host.Compact(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		n.wantDamaged(false)
	})
}

func TestScrubIsSlowAndOutlastsRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate, life = 64 << 10, 10
		c := newTestCluster(t, nil, "a")
		c.bootstrap(1)
		n := c.nodes["a"]
		for i := range 3 {
			n.fill("state", fmt.Sprint("row", i, "-"), 40)
			n.fill("log", "", 0)
		}
		n.tune = func(cfg *Config) { cfg.ScrubRate, cfg.ScrubEvery = rate, time.Second }
		for lives := 1; lives <= 10; lives++ {
			n.stop()
			n.open()
			opened := time.Now()
			time.Sleep(life * time.Second)
			read, completed := n.host.Scrubbed()
			if read > life*rate+scrubStepBytes {
				t.Errorf("it has read %d bytes in %d s", read, life)
			}
			if completed.After(opened) {
				return
			}
		}
		t.Error("no pass was completed")
	})
}

// badSectors fails the reads of one file, once it has a path.
type badSectors struct{ path atomic.Value }

func (b *badSectors) mount(n *testNode) {
	n.stop()
	n.fs = errorfs.Wrap(n.disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && op.Path == b.path.Load() {
			return syscall.EIO
		}
		return nil
	}))
	n.open()
	n.start(1)
}

func TestBadSectorsAreDamage(t *testing.T) {
	withLeaderOfThree(t, nil, func(t *testing.T, _, n *testNode) {
		var bad badSectors
		bad.mount(n)
		path := n.fill("state", "row", 20)
		bad.path.Store(path)
		for i := 0; i < 30 && !n.host.failed(); i++ {
			n.fill("state", "row", 1)
		}
		n.wantDamaged(true, path)
	})
	withLeaderOfThree(t, withEntryFiles, func(t *testing.T, _, n *testNode) {
		var bad badSectors
		bad.mount(n)
		n.c.put(1, "key", filed("a"))
		time.Sleep(time.Second)
		path, _ := findFiled(t, n.disk, filed("a"))
		bad.path.Store(path)
		n.stop()
		n.open()
		if err := n.tryStart(1); !errors.Is(err, ErrDamaged) {
			t.Errorf("start: %v", err)
		}
		n.wantDamaged(true, path)
	})
}

func TestRetiredHostEndsWithItsDisk(t *testing.T) {
	withLeaderOfThree(t, nil, func(t *testing.T, n, _ *testNode) {
		n.host.fatal(pebble.ErrCorruption)
		n.host.fatal(ErrClosed)
		n.wantDamaged(true)
		err := n.host.fs.watch("write", "file", func() error { return syscall.ENOSPC })
		if len(n.fatal) == 0 || !errors.Is(<-n.fatal, err) {
			t.Errorf("%v has not ended the node", err)
		}
	})
}

func TestUnreadFilesStayDamaged(t *testing.T) {
	for name, hide := range map[string]func(*testNode){
		"stopped replica": func(n *testNode) { n.host.halt(1) },
		"damaged table":   func(n *testNode) { n.flipAt(n.fill("log", "", 0), 0) },
	} {
		withLeaderOfThree(t, withEntryFiles, func(t *testing.T, n, _ *testNode) {
			n.c.put(1, "key", filed("a"))
			time.Sleep(time.Second)
			path, _ := findFiled(t, n.disk, filed("a"))
			damageFiled(t, n.disk, filed("a"))
			first := n.host.Scrub(t.Context())
			hide(n)
			if err := errors.Join(first, n.host.Scrub(t.Context())); err != nil || !slices.Contains(n.host.DamagedFiles(), path) {
				t.Errorf("%s: %v, %v", name, n.host.DamagedFiles(), err)
			}
		})
	}
}

func TestWrongSetupIsNoDamage(t *testing.T) {
	withLeaderOfThree(t, nil, func(t *testing.T, n, _ *testNode) {
		n.stop()
		n.tune = func(cfg *Config) { cfg.MemTableBytes = 4 << 30 }
		if err := n.tryOpen(); err == nil || errors.Is(err, ErrCorrupt) {
			t.Errorf("with a memtable that is too large: %v", err)
		}
		dir := t.TempDir() // only the real lock fails without an error of the system
		n.tune = func(cfg *Config) { cfg.FS, cfg.Dir = vfs.Default, dir }
		n.open()
		n.stop()
		lock, err := pebble.LockDirectory(vfs.Default.PathJoin(dir, "state"), vfs.Default)
		if err != nil {
			t.Fatal(err)
		}
		defer lock.Close()
		if err := n.tryOpen(); err == nil || errors.Is(err, ErrCorrupt) {
			t.Errorf("with a locked store: %v", err)
		}
	})
}

func TestFailingCompactionsRetireTheHost(t *testing.T) {
	withLeaderOfThree(t, nil, func(t *testing.T, n, _ *testNode) {
		path := n.fill("state", "row", 20)
		n.flipAt(path, 50)
		for n.host.files.failures.Load() == 0 {
			n.fill("state", "row", 1)
			synctest.Wait() // would not return while Pebble spins
		}
		n.wantDamaged(false, path)
		if err := n.host.Compact(t.Context(), nil); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("a compaction on request: %v", err)
		}
		for i := 0; i < 20 && !n.host.failed(); i++ {
			n.fill("state", "row", 1)
		}
		n.wantDamaged(true, path)
		if n.c.put(1, "key", "later") == n {
			t.Error("the retired host leads")
		}
	})
}

// No time passes between these flushes, so the watcher of damaged files does not look. Pebble would block one for ever.
func TestQuickFlushesRetireTheHost(t *testing.T) {
	for name, flush := range map[string]func(*Host) error{
		"snapshots": func(h *Host) error { return errors.Join(h.state.Delete(groupEnd(1), pebble.NoSync), h.flusher.flush()) },
		"wipes":     func(h *Host) error { return h.wipeState(2) },
	} {
		t.Run(name, func(t *testing.T) {
			withLeaderOfThree(t, nil, func(t *testing.T, n, _ *testNode) {
				path := n.fill("state", "row", 20)
				n.flipAt(path, 50)
				for n.host.files.failures.Load() == 0 {
					n.fill("state", "row", 1)
					synctest.Wait()
				}
				for i := 0; !n.host.failed(); i++ {
					if isLevel0Above(n.host.state, n.host.storeOptions(), 100) || i == 100 {
						t.Fatalf("the host still runs after %d flushes", i)
					}
					if err := flush(n.host); err != nil && !errors.Is(err, ErrClosed) {
						t.Fatal(err)
					}
				}
				time.Sleep(time.Second) // until the replicas have stopped
				n.wantDamaged(true, path)
			})
		})
	}
}

func TestStartSaysWhyTheHostHasEnded(t *testing.T) {
	withLeaderOfThree(t, nil, func(t *testing.T, _, n *testNode) {
		n.stop()
		n.open()
		n.host.end(pebble.ErrCorruption)
		<-n.fatal
		if err := n.tryStart(1); !errors.Is(err, ErrCorrupt) {
			t.Errorf("start: %v", err)
		}
	})
}

// Open deletes scratch rows, and so flushes a store whose compactions fail again.
func TestHostRetiresWhileItOpens(t *testing.T) {
	reopen := func(t *testing.T, n *testNode) (path string, _ error) {
		path = n.fill("state", "row", 20)
		n.flipAt(path, 50)
		for !n.host.isAboutToStall() {
			state := n.host.state
			if err := errors.Join(state.Delete(groupStart(1), pebble.NoSync), state.Set(groupStart(scratchGroup), nil, pebble.NoSync), state.Flush()); err != nil {
				t.Fatal(err)
			}
		}
		n.crash(0)
		n.fs = errorfs.Wrap(n.disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpRemoveAll {
				synctest.Wait() // until a compaction has failed
			}
			return nil
		}))
		return path, n.tryOpen()
	}
	withLeaderOfThree(t, nil, func(t *testing.T, _, n *testNode) {
		path, err := reopen(t, n)
		if err != nil {
			t.Fatal(err)
		}
		if err := n.tryStart(1); !errors.Is(err, ErrDamaged) {
			t.Errorf("start: %v", err)
		}
		n.wantDamaged(true, path)
	})
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a")
		c.bootstrap(1)
		if path, err := reopen(t, c.nodes["a"]); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), path) {
			t.Errorf("open of the only copy: %v", err)
		}
	})
}

func TestStartWithADamagedFile(t *testing.T) {
	for _, at := range []struct {
		store   string
		percent int64
	}{{"state", 0}, {"state", 100}, {"log", 0}, {"log", 50}, {"log", 100}} {
		t.Run(fmt.Sprint(at), func(t *testing.T) {
			restart := func(n *testNode) error {
				n.crash(0)
				if err := n.tryOpen(); err != nil {
					return err
				}
				return n.tryStart(1)
			}
			withLeaderOfThree(t, nil, func(t *testing.T, n, _ *testNode) {
				path := n.fill(at.store, "row", 20)
				n.flipAt(path, at.percent)
				for range 2 {
					if err := restart(n); !errors.Is(err, ErrDamaged) {
						t.Fatalf("start: %v", err)
					}
					n.c.put(1, "key", "later")
					n.wantDamaged(true, path)
				}
			})
			synctest.Test(t, func(t *testing.T) {
				c := newTestCluster(t, nil, "a")
				c.bootstrap(1)
				path := c.nodes["a"].fill(at.store, "row", 20)
				c.nodes["a"].flipAt(path, at.percent)
				if err := restart(c.nodes["a"]); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), path) {
					t.Errorf("start of the only copy: %v", err)
				}
			})
		})
	}
}

func TestRaftSurvivesAnUnreadableEntry(t *testing.T) {
	withLeaderOfThree(t, func(cfg *Config) { cfg.LogCacheBytes = 1 }, func(t *testing.T, n, _ *testNode) {
		path := n.fill("log", "row", 20)
		n.flipAt(path, 50)
		for index := range uint64(20) {
			if err := (stubbingLog{n.group[1].log, n.group[1].machine}).GetLog(index+1, new(raft.Log)); err != nil {
				t.Errorf("Raft would panic: %v", err)
			}
		}
		n.wantDamaged(true, path)
	})
}

func TestSnapshotSpreadsNoDamage(t *testing.T) {
	withLeaderOfThree(t, nil, func(t *testing.T, n, behind *testNode) {
		behind.stop()
		n.fill("state", "row", 20)
		if err := n.host.Compact(t.Context(), nil); err != nil { // cuts the log
			t.Fatal(err)
		}
		path := n.fill("state", "", 0)
		n.flipAt(path, 50)
		behind.open()
		behind.start(1)
		time.Sleep(20 * time.Second)
		n.wantDamaged(false, path)
		// The follower may have a few rows from a message with entries that waited for it.
		if behind.group[1].installs.count.Load() > 0 {
			t.Error("the follower has installed a part of the state")
		}
		intact := n.c.nodes[n.c.order[(slices.Index(n.c.order, behind.id)+1)%3]]
		if err := n.group[1].TransferLeadership(t.Context(), intact.group[1].Server()); err != nil {
			t.Fatal(err)
		}
		n.c.eventually("the follower has the intact state", func() bool { return behind.contents(1) == intact.contents(1) })
	})
}
