package raftlog

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

var powerCutSeeds = flag.Uint64("powercut.seeds", 10, "number of lives in TestPowerCuts")

// gatedDisk holds back or fails the fsyncs of a node's log store.
type gatedDisk struct {
	gate     atomic.Pointer[chan struct{}] // nil: fsyncs pass
	broken   atomic.Bool
	failures atomic.Int64
	// files makes it act on the files of entries instead.
	files atomic.Bool
	// values makes it act on the files of values.
	values atomic.Bool
}

// filesFrom returns the [Config].EntryFilesFrom of its node.
func (d *gatedDisk) filesFrom() int {
	if d.files.Load() {
		return 1
	}
	return 0
}

func (d *gatedDisk) hold() {
	gate := make(chan struct{})
	d.gate.CompareAndSwap(nil, &gate)
}

func (d *gatedDisk) release() {
	if gate := d.gate.Swap(nil); gate != nil {
		close(*gate)
	}
}

func (d *gatedDisk) before(op errorfs.Op) error {
	suffix := ".log"
	if d.files.Load() {
		suffix = ".entries"
	}
	if d.values.Load() {
		suffix = ".values"
	}
	if op.Kind != errorfs.OpFileSync && op.Kind != errorfs.OpFileSyncData || !strings.HasSuffix(op.Path, suffix) {
		return nil
	}
	if gate := d.gate.Load(); gate != nil {
		<-*gate
	}
	if d.broken.Load() {
		d.failures.Add(1)
		return errorfs.ErrInjected
	}
	return nil
}

// slowCluster runs group 1 on slow disks.
type slowCluster struct {
	*testCluster
	disks map[nodeID]*gatedDisk
}

func newSlowCluster(t *testing.T, faults Faults, ids ...nodeID) slowCluster {
	c := slowCluster{disks: make(map[nodeID]*gatedDisk)}
	for _, id := range ids {
		c.disks[id] = new(gatedDisk)
	}
	c.testCluster = newTestCluster(t, func(cfg *Config) {
		cfg.FS = errorfs.Wrap(cfg.FS, errorfs.InjectorFunc(c.disks[cfg.Self].before))
		cfg.Faults, cfg.CommitTimeout, cfg.CompactAtOnce = &faults, 50*time.Millisecond, true
		cfg.EntryFilesFrom = c.disks[cfg.Self].filesFrom()
		cfg.ValueFilesFrom, cfg.MayFileValues = 1000, c.disks[cfg.Self].values.Load
	}, ids...)
	t.Cleanup(func() {
		for _, d := range c.disks {
			d.release()
		}
	})
	c.bootstrap(1)
	return c
}

// cutPower cuts the power of some nodes at the same moment, and opens their hosts again.
func (c slowCluster) cutPower(ids ...nodeID) error {
	synctest.Wait()
	for _, id := range ids {
		n := c.nodes[id]
		n.host.mute.Store(true)
		n.disk = n.disk.CrashClone(vfs.CrashCloneCfg{})
		n.fs = n.disk
	}
	var err error
	for _, id := range ids {
		n := c.nodes[id]
		c.disks[id].release()
		n.stop()
		n.open()
		if damaged := n.host.Damaged(); len(damaged) > 0 {
			err = fmt.Errorf("%w: %s: %v", errLooksDamaged, id, damaged)
		}
	}
	return err
}

var (
	errLooksDamaged = errors.New("an intact replica counts as damaged")
	errNoMajority   = errors.New("an applied entry is not on a majority of disks")
)

// powerCutLife is one simulated life. The seed fixes the faults, not the order of goroutines.
type powerCutLife struct {
	slowCluster
	random    *rand.Rand
	transfers sync.WaitGroup
	applied   map[logEnd]bool // entries that some replica has applied
}

// livePowerCuts returns the first broken promise of a life.
func livePowerCuts(t *testing.T, seed uint64, faults Faults) (err error) {
	synctest.Test(t, func(t *testing.T) {
		ids := []nodeID{"a", "b", "c", "d", "e"}[:[]int{3, 2, 3, 5}[seed%4]]
		l := powerCutLife{slowCluster: newSlowCluster(t, faults, ids...), random: rand.New(rand.NewPCG(seed, 0)), applied: make(map[logEnd]bool)}
		for i := 0; i < 4 && err == nil; i++ {
			for _, id := range ids {
				l.useFiles(id, i%2 == 1)
			}
			err = l.round()
		}
	})
	return err
}

// round takes random steps, cuts the power of all nodes, and checks their disks.
func (l *powerCutLife) round() error {
	ctx, cancel := context.WithCancel(context.Background())
	defer l.transfers.Wait()
	defer cancel()
	l.put(1, "key", "value")
	for range 2 + l.random.IntN(12) {
		if err := l.step(ctx); err != nil {
			return err
		}
		time.Sleep(time.Millisecond << l.random.IntN(10)) // of simulated time, so that faults hit different moments
		l.noteApplied()
	}
	if err := l.cutPower(l.order...); err != nil {
		return err
	}
	for _, id := range l.order {
		l.nodes[id].start(1)
	}
	for entry := range l.applied {
		copies := 0
		for _, n := range l.nodes {
			var log raft.Log
			if n.group[1].log.GetLog(entry.index, &log) == nil && log.Term == entry.term {
				copies++
			}
		}
		if copies <= len(l.nodes)/2 {
			return fmt.Errorf("%w: %+v is on %d of %d", errNoMajority, entry, copies, len(l.nodes))
		}
	}
	return nil
}

// step does something to a random node, and lets every leader propose.
func (l *powerCutLife) step(ctx context.Context) error {
	n := l.nodes[l.order[l.random.IntN(len(l.order))]]
	switch p := l.random.IntN(10); {
	case p < 4:
		l.disks[n.id].hold()
	case p < 6:
		l.disks[n.id].release()
	case p < 9:
		to := n.group[1].Server()
		for _, from := range l.nodes {
			g := from.group[1]
			l.transfers.Go(func() { _ = g.TransferLeadership(ctx, to) }) // most of them do not lead
		}
	default:
		if err := l.cutPower(n.id); err != nil {
			return err
		}
		n.start(1)
	}
	for _, n := range l.nodes {
		if leadership := n.lead[1].current(); leadership != nil {
			if _, err := leadership.Propose(testBatch(1, "key", "value")); err != nil && !errors.Is(err, ErrLeadershipOver) {
				return err
			}
		}
	}
	return nil
}

func (l *powerCutLife) noteApplied() {
	synctest.Wait()
	for _, n := range l.nodes {
		var log raft.Log
		if g := n.group[1]; g.log.GetLog(g.machine.record().applied, &log) == nil {
			l.applied[logEnd{log.Term, log.Index}] = true
		}
	}
}

func TestPowerCuts(t *testing.T) {
	for seed := range dose.Of(4, *powerCutSeeds) {
		if err := livePowerCuts(t, seed, Faults{}); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func TestPowerCutsFindPlantedBugs(t *testing.T) {
	dose.FullOnly(t, "needs many lives")
	for _, bug := range []struct {
		name   string
		faults Faults
		want   error
	}{
		{"apply", Faults{ApplyUnsynced: true}, errNoMajority},
		{"commit", Faults{CommitUnsynced: true}, errNoMajority},
		{"follow", Faults{FollowUnsynced: true}, errNoMajority},
		{"mark", Faults{MarkUnsynced: true}, errLooksDamaged},
	} {
		t.Run(bug.name, func(t *testing.T) {
			for seed := range uint64(500) {
				if err := livePowerCuts(t, seed, bug.faults); errors.Is(err, bug.want) {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Error("no life found the bug")
		})
	}
}

// useFiles says whether a node writes all entries to files from now on, and its disk acts on these.
func (c slowCluster) useFiles(id nodeID, on bool) {
	synctest.Wait() // no write is under way
	c.disks[id].files.Store(on)
	c.nodes[id].host.log.filesFrom = c.disks[id].filesFrom()
}
