package raftlog

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// The scenario of the crash test has three nodes. One of them, the victim, has a disk that
// counts writes. The victim follows, is away while the log is truncated, installs a snapshot,
// follows again, leads, makes snapshots, truncates, and transfers leadership.
type crashRun struct {
	t      *testing.T
	c      *testCluster
	victim *testNode

	host    atomic.Pointer[Host] // the victim's; nil until it is open
	crashed chan struct{}
	kept    *vfs.MemFS // the victim's disk as the crash left it
	acked   map[string]string
	over    atomic.Bool // no further crash
	phases  []string    // what the victim had done before the crash
}

// beforeStart stands for a disk operation between the open of the host and the start of its group.
// Only Pebble's background work writes then, so no number hits that moment in every run.
const beforeStart = -1

// openVictim opens the victim's host again, on a disk that counts writes, and starts its group.
// The crash may come at any moment of that.
func (r *crashRun) openVictim(crashAt int64, keep int) *countingFS {
	v, disk := r.victim, r.victim.disk
	fs := &countingFS{FS: disk}
	fs.at = func(n int64) {
		if n != crashAt || r.over.Load() {
			return
		}
		if h := r.host.Load(); h != nil {
			h.mute.Store(true) // nothing leaves a crashed node
		}
		r.c.net.Crash(v.id)
		r.kept = disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: keep, RNG: rand.New(rand.NewPCG(7, uint64(n)))})
		close(r.crashed)
	}
	_ = v.host.Close()
	v.fs = fs
	v.open()
	r.host.Store(v.host)
	fs.at(beforeStart)
	if err := v.tryStart(1); err != nil {
		synctest.Wait() // until a crash on another goroutine is complete
		if !r.hasCrashed() {
			r.t.Fatal(err)
		}
	}
	return fs
}

func (r *crashRun) hasCrashed() bool {
	select {
	case <-r.crashed:
		return true
	default:
		return false
	}
}

// put writes until a write is acknowledged or the victim has crashed.
func (r *crashRun) put(key, value string) {
	for range 2000 {
		for _, id := range r.c.order {
			n := r.c.nodes[id]
			if n.host == nil || n.lead[1] == nil || n.host.failed() {
				continue
			}
			leadership := n.lead[1].current()
			if leadership == nil {
				continue
			}
			seq, err := leadership.Propose(testBatch(1, key, value, "twin-"+key, value))
			if err == nil && waitApplied(leadership, seq) && !n.host.failed() {
				r.acked[key] = value
				return
			}
		}
		time.Sleep(5 * time.Millisecond) // until there is a leader again
	}
	r.t.Fatal("a write was not acknowledged")
}

// reopen starts a new host on the disk that the crash left.
func (r *crashRun) reopen() {
	v := r.victim
	if v.host != nil {
		_ = v.host.Close()
	}
	v.disk, v.fs, v.host = r.kept, r.kept, nil
	v.open()
	if len(v.host.Damaged()) > 0 {
		r.t.Fatalf("a crash made a good replica a damaged one: %v", v.host.Damaged())
	}
	r.startVictim()
}

// startVictim starts the group if its replica survived the crash.
func (r *crashRun) startVictim() {
	r.victim.create(1)
	r.victim.start(1)
}

// scenario runs until it ends or the victim crashes.
func (r *crashRun) scenario() {
	pad := strings.Repeat("x", 2500)
	n := 0
	write := func(count int) {
		for range count {
			if r.hasCrashed() {
				return
			}
			r.put(fmt.Sprint("k", n%20), fmt.Sprint(n, pad))
			n++
		}
	}
	step := func(name string, f func()) {
		if !r.hasCrashed() {
			r.phases = append(r.phases, name)
			f()
		}
	}
	step("follow", func() { write(4) })
	step("away", func() {
		r.c.net.Isolate([]nodeID{"v"}, []nodeID{"a", "b"})
		write(20)
		r.c.eventuallyOr(r.crashed, "truncated", func() bool {
			write(1)
			for _, id := range []nodeID{"a", "b"} {
				g := r.c.nodes[id].group[1].Stats()
				if g.Role == "leader" && g.FirstIndex > 12 {
					return true
				}
			}
			return false
		})
	})
	step("install", func() {
		r.c.net.Heal()
		r.c.eventuallyOr(r.crashed, "installed", func() bool {
			write(1)
			return r.victim.group[1].Stats().Installs > 0
		})
	})
	step("lead", func() {
		r.c.eventuallyOr(r.crashed, "victim leads", func() bool {
			write(1)
			for _, id := range r.c.order {
				if g := r.c.nodes[id].group[1]; id != "v" && g.Stats().Role == "leader" {
					_ = g.TransferLeadership(r.t.Context(), r.victim.group[1].Server())
				}
			}
			return r.victim.group[1].Stats().Role == "leader"
		})
		write(4)
	})
	step("snapshot", func() {
		r.c.eventuallyOr(r.crashed, "victim truncates", func() bool {
			before := r.victim.group[1].Stats().FirstIndex
			write(20)
			time.Sleep(snapshotCheckInterval) // until the flusher has looked
			return r.victim.group[1].Stats().FirstIndex > before
		})
	})
	step("hand over", func() {
		_ = r.victim.group[1].TransferLeadership(r.t.Context(), r.c.nodes["a"].group[1].Server())
		write(4)
	})
}

// runCrash runs the scenario with a crash before one disk operation and restarts the victim.
// Then it checks that no replica misses an acknowledged write, and that every batch is
// complete. It returns the number of disk operations.
func runCrash(t *testing.T, crashAt int64, keep int, tune func(*Config)) (ops int64, phase string) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, func(cfg *Config) {
			smallLogs(cfg)
			cfg.MemTableBytes = 256 << 10 // each new one is cleared
			cfg.SnapshotLogBytes = 32 << 10
			cfg.TruncateEntries = 3
			if tune != nil {
				tune(cfg)
			}
		}, "a", "b")
		v := &testNode{c: c, id: "v", disk: vfs.NewCrashableMem(), tune: c.nodes["a"].tune}
		c.nodes["v"], c.order = v, append(c.order, "v")
		r := &crashRun{t: t, c: c, victim: v, crashed: make(chan struct{}), acked: make(map[string]string), phases: []string{"open"}}
		v.open()
		c.bootstrap(1)
		// Another test covers the operations that open an empty store.
		fs := r.openVictim(crashAt, keep)
		r.scenario()
		r.over.Store(true)
		synctest.Wait() // until a crash that has begun is complete
		ops = fs.ops.Load()
		if r.hasCrashed() {
			phase = r.phases[len(r.phases)-1]
			c.net.Heal()
			r.reopen()
			r.put("after", "crash")
		}
		c.eventually("replicas are equal", func() bool {
			return c.nodes["a"].contents(1) == v.contents(1) && c.nodes["b"].contents(1) == v.contents(1)
		})
		for key, value := range r.acked {
			if got := v.read(1, key); got != value {
				t.Errorf("crash at %d (%s): %s is acknowledged and %.20q, it was %.20q", crashAt, phase, key, got, value)
			}
			if twin := v.read(1, "twin-"+key); twin != value {
				t.Errorf("crash at %d (%s): batch of %s is torn", crashAt, phase, key)
			}
		}
		for _, id := range c.order {
			if s := c.nodes[id].group[1].Stats(); s.Quarantined != "" {
				t.Errorf("crash at %d: %s is in quarantine: %s", crashAt, id, s.Quarantined)
			}
		}
	})
	return ops, phase
}

// TestCrashAtEveryWrite crashes the victim before each of its disk operations. Every second
// crash loses the data that was not synced. The quick dose has about four crashes, without and with files of entries.
func TestCrashAtEveryWrite(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // saves a fifth of the time
	for _, tune := range []func(*Config){nil, withEntryFiles} {
		total, _ := runCrash(t, 0, 0, tune)
		if t.Failed() {
			return
		}
		step := dose.Of(total/4|1, dose.Hunt[int64](3, 1)) // odd, so that both kinds of crash occur
		phases := make(map[string]int)
		for at := int64(1); at <= total; at += step {
			_, phase := runCrash(t, at, int(at%2)*100, tune)
			phases[phase]++
			if t.Failed() {
				t.Fatalf("crash before operation %d of %d", at, total)
			}
		}
		t.Logf("%d disk operations; crashes in each phase: %v", total, phases)
		for _, phase := range []string{"follow", "install", "lead", "snapshot"} {
			if phases[phase] == 0 && dose.Full() {
				t.Errorf("no crash met the phase %q: the test is void", phase)
			}
		}
	}
}

func TestCrashBetweenOpenAndStart(t *testing.T) {
	if _, phase := runCrash(t, beforeStart, 0, nil); phase != "open" {
		t.Errorf("the crash met the phase %q, want open", phase)
	}
}
