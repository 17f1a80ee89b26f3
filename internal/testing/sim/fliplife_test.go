//go:build long

package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/wholenode"
	"github.com/reprise-run/reprise/raftlog"
)

// The outcomes of a flip.
const (
	flipHarmless = "harmless" // the cluster showed no damage, and no replica was replaced
	flipHealed   = "healed"   // without the operator
	flipRepaired = "repaired" // by the step that the node named
	flipFailed   = "failed"
)

// flipLife is the life of a cluster with one flipped bit. It is the victim's supervisor and the operator, too.
type flipLife struct {
	*nemesis
	load *workload
	dice *rand.Rand
	kind fileKind
	down bool // during the flip
	// With short logs, followers need snapshots. With long ones they need old entries, and files stay for longer.
	shortLogs bool
	lagging   bool // the second node lacks the newest data during the flip

	victim, second, third *node
	ends                  chan error // of the victim's present process
	unstartable           error      // why the victim's last start failed
	snapshots             snapshotCount

	bit     flippedBit
	noticed bool
	did     []string // the duties that the victim has done after the flip
	outcome string
	saved   *backup // after the flip
}

func newFlipLife(seed uint64) *flipLife {
	kinds := uint64(len(fileKinds))
	kind, round := (seed-1)%kinds, (seed-1)/kinds
	return &flipLife{dice: rand.New(rand.NewPCG(seed, 4)), kind: fileKinds[kind], down: (kind+round)%2 == 1, shortLogs: seed%3 != 0, lagging: seed%5 < 2}
}

// tune lets the victim, n3, write each kind of file within seconds, and read its files instead of its caches.
func (f *flipLife) tune(c *cluster.Config) {
	if c.Name != "n3" {
		return
	}
	ends, usual := make(chan error, 1), c.TuneRaft
	f.ends, c.OnFatal = ends, func(err error) { ends <- err }
	c.TuneRaft = func(c *raftlog.Config) {
		usual(c)
		c.MemTableBytes, c.CacheBytes, c.LogCacheBytes = 128<<10, 1, 1
		c.EntryFilesFrom = 2 << 10
		if f.shortLogs {
			c.SnapshotLogBytes, c.TrailingLogBytes, c.CatchUpBytes, c.TruncateEntries = 16<<10, 1, 1, 1
		}
	}
}

// run returns a backup from before the repair, unless the damage has prevented that.
func (f *flipLife) run(ctx context.Context, m *nemesis, load *workload) (*backup, error) {
	f.nemesis, f.load, f.third, f.second, f.victim = m, load, m.nodes[0], m.nodes[1], m.nodes[2]
	if err := f.live(ctx); err != nil {
		return nil, err
	}
	c := load.client(990, f.dice.Uint64())
	if f.saved == nil {
		if f.saved = c.backUp(ctx); f.saved == nil {
			return nil, errors.New("no backup could be taken")
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 4*time.Second) // for one increment
	defer cancel()
	c.checkIncrements(ctx, f.saved)
	return f.saved, nil
}

func (f *flipLife) live(ctx context.Context) error {
	defer func() {
		if f.unstartable != nil { // the life has failed; it can end in order only if all nodes start
			f.loseDisk(f.victim)
		}
	}()
	if err := f.await(ctx, "a whole cluster", func() bool { return f.looksWhole(ctx) }); err != nil {
		return err
	}
	before := f.look(ctx).servers
	f.supervise(ctx, f.span(2*time.Second, 5*time.Second))
	order := f.dice.Perm(len(duties))
	if f.lagging {
		order[slices.Index(order, 0)], order[0] = order[0], 0
		f.fallBehind(ctx)
	}
	if err := f.flip(ctx); err != nil {
		return err
	}
	for _, i := range order {
		if duties[i].do(f, ctx) {
			f.did = append(f.did, duties[i].name)
		}
		f.look(ctx)
	}
	var now victimState
	err := f.await(ctx, "a report of the damage, or a whole cluster", func() bool {
		now = f.scrub(ctx)
		return now.needsRepair || now.intact
	})
	switch {
	case err != nil:
		return err
	case now.needsRepair:
		f.outcome = flipRepaired
		return f.repair(ctx, before)
	case f.noticed || !slices.Equal(now.servers, before):
		f.outcome = flipHealed
	default:
		f.outcome = flipHarmless
	}
	return nil
}

// flip flips the bit as soon as the victim has a file of the kind.
func (f *flipLife) flip(ctx context.Context) (err error) {
	waited := f.await(ctx, "a file to damage", func() bool {
		synctest.Wait()
		var files []string
		if files, err = filesWithData(f.victim.disk); !slices.ContainsFunc(files, f.kind.has) {
			return err != nil
		}
		if f.down && f.dice.IntN(2) == 0 {
			f.crash(f.victim)
		} else if f.down {
			if err = f.stop(f.victim); err != nil {
				return true
			}
		}
		f.bit, err = f.kind.flip(f.victim.disk, f.dice)
		f.places.flipped.Store(&nodeFile{f.victim, f.bit.file})
		return !errors.Is(err, os.ErrNotExist) // it has gone with the process
	})
	f.logger.Info("flipped a bit", "place", f.bit)
	f.revive()
	return errors.Join(waited, err)
}

// repair takes the step that the node has named. Afterwards no replica may have one of the old identities.
func (f *flipLife) repair(ctx context.Context, old []string) (err error) {
	waited := f.await(ctx, "the replacement to be accepted", func() bool {
		asking, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		err = f.running(0).ReplaceReplicas(asking, string(f.victim.name))
		return err == nil
	})
	if waited != nil {
		return errors.Join(waited, err)
	}
	return f.await(ctx, "new and intact replicas", func() bool {
		now := f.scrub(ctx)
		return now.intact && !slices.ContainsFunc(now.servers, func(id string) bool { return slices.Contains(old, id) })
	})
}

// victimState is what an operator sees of the victim.
type victimState struct {
	servers             []string // the identities of its replicas
	needsRepair, intact bool
}

// scrub lets the victim read all its files, as it does once a day, and then looks at it.
func (f *flipLife) scrub(ctx context.Context) victimState {
	if p := f.process(); p != nil {
		if err := p.Scrub(ctx); err != nil {
			f.logger.Info("could not scrub", "error", err)
			return victimState{needsRepair: f.look(ctx).needsRepair}
		}
	}
	return f.look(ctx)
}

// look asks another node about the victim. Only the file with the flipped bit may be reported.
func (f *flipLife) look(ctx context.Context) (s victimState) {
	s.needsRepair = f.unstartable != nil
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	d, err := f.running(0).Describe(ctx)
	if err != nil {
		return s
	}
	for _, n := range d.Nodes {
		for _, file := range n.DamagedFiles {
			if s.needsRepair, f.noticed = true, true; n.Name != string(f.victim.name) || file != f.bit.file {
				f.load.complain("%s reports damage in the intact file %s", n.Name, file)
			}
		}
	}
	for _, p := range d.Partitions {
		for _, r := range p.Replicas {
			if r.Node == string(f.victim.name) && r.Voter && r.Reachable {
				s.servers = append(s.servers, r.ServerID)
			}
		}
	}
	s.intact = !s.needsRepair && len(s.servers) == len(d.Partitions) && f.looksWhole(ctx)
	return s
}

func (f *flipLife) process() *wholenode.Node { return f.running(f.index(f.victim)) }

// await supervises the victim until a condition is true.
func (f *flipLife) await(ctx context.Context, what string, is func() bool) error {
	for deadline := time.Now().Add(90 * time.Second); !is(); f.supervise(ctx, time.Second/2) {
		if ctx.Err() != nil || time.Now().After(deadline) {
			return fmt.Errorf("waited in vain for %s; partition 1 is %s; the last start: %v", what, f.load.describe(1), f.unstartable)
		}
	}
	return nil
}

// supervise lets time pass, or waits until the victim ends itself. Then it starts the victim if that is down.
func (f *flipLife) supervise(ctx context.Context, d time.Duration) {
	select {
	case err := <-f.ends:
		f.exit(f.victim)
		f.checkEnd(err)
	case <-time.After(d):
	case <-ctx.Done():
	}
	f.revive()
}

func (f *flipLife) revive() {
	if f.process() != nil {
		return
	}
	if f.unstartable = f.start(f.victim); f.unstartable != nil {
		f.network.Crash(f.victim.name)
		f.checkEnd(f.unstartable)
	}
}

// checkEnd checks an error that has ended the victim or its start. It must say what is damaged, and what to do.
func (f *flipLife) checkEnd(err error) {
	f.noticed = true
	f.logger.Info("the damaged node ended", "error", err)
	advises := errors.Is(err, raftlog.ErrCorrupt) && strings.Contains(err.Error(), path.Base(f.bit.file)) &&
		strings.Contains(err.Error(), "reprise cluster replace "+string(f.victim.name))
	if !advises && !errors.Is(err, cluster.ErrReplacing) {
		f.load.complain("the damaged node ended without naming the file and the step that repairs it: %v", err)
	}
}
