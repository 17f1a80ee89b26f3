//go:build long

package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// nemesis injects faults into a world. Some of them last longer than others, so several can be active
// at a time. There are quiet times in between.
type nemesis struct {
	*World
	// probe checks that all partitions work while a fault lasts.
	probe func(ctx context.Context, fault string)
	// fuse and findCulprit are for [nemesis.strikeCulprit].
	fuse        *fuse
	findCulprit func(local bool) (check func(deaths, most int))
	drains      *drainWatch
	// lastLoss is when a disk was last lost.
	lastLoss time.Time
	done     map[string]int // how often each fault was injected
	only     []string       // names of the possible faults; empty: all
	deck     []fault        // those that come next
}

// lossPause is the shortest time between two lost disks.
const lossPause = 90 * time.Second

// run injects faults until ctx ends. Its goroutine owns the world.
func (m *nemesis) run(ctx context.Context) error {
	for {
		if !pause(ctx, m.span(500*time.Millisecond, 15*time.Second)) {
			return nil
		}
		if err := m.upgradeAll(); err != nil {
			return fmt.Errorf("nemesis: upgrade: %w", err)
		}
		name, err := m.strike(ctx)
		if m.fleet != nil {
			m.fleet.unleash() // some faults calm it
		}
		if err != nil {
			return fmt.Errorf("nemesis: %s: %w", name, err)
		}
		m.done[name]++
	}
}

// upgradeAll gives the newest release to all nodes, once it is time.
func (m *nemesis) upgradeAll() error {
	for _, n := range m.nodes {
		if n.level == layout.FormatLevel || time.Now().Before(m.upgrade) {
			continue
		}
		m.crash(n)
		if err := m.start(n); err != nil {
			return err
		}
		m.done["upgrade"]++
	}
	return nil
}

// fault is one kind of fault. Its strike injects it, and usually ends it after a while.
type fault struct {
	name   string
	weight int
	strike func(m *nemesis, ctx context.Context, s strike) error
}

// strike says whom a fault hits, and for how long.
type strike struct {
	victim, other *node
	lasts         time.Duration
}

// errQuiet: the fault was not injected, because the cluster could not stand it now.
var errQuiet = errors.New("sim: nothing was injected")

var faults = []fault{
	{"crash", 3, (*nemesis).strikeCrash},
	{"power cut", 1, (*nemesis).strikePowerCut},
	{ambushFault, 2, (*nemesis).strikeAmbush},
	{"stop", 1, (*nemesis).strikeStop},
	{"pause", 1, (*nemesis).strikePause},
	{"lost disk", 1, (*nemesis).strikeLostDisk},
	{"old disk", 1, (*nemesis).strikeOldDisk},
	{"all disks", 1, (*nemesis).strikeAllDisks},
	{"isolate", 1, (*nemesis).strikeIsolate},
	{"one-way cut", 1, (*nemesis).strikeOneWayCut},
	{"bad network", 1, (*nemesis).strikeBadNetwork},
	{"relay", 2, (*nemesis).strikeRelay},
	{"refused proposals", 1, (*nemesis).strikeRefusals},
	{"unasked snapshots", 1, (*nemesis).strikeSnapshots},
	{"compaction", 1, (*nemesis).strikeCompaction},
	{"clock jump", 1, (*nemesis).strikeClockJump},
	{"clock drift", 1, (*nemesis).strikeClockDrift},
	{"transfer", 1, (*nemesis).strikeTransfer},
	{"deposed leader", 2, (*nemesis).strikeDeposedLeader},
	{"cut link", 1, (*nemesis).strikeCutLink},
	{"failing leader", 1, (*nemesis).strikeFailingLeader},
	{"two releases", 1, (*nemesis).strikeReleases},
	{"drain", 1, (*nemesis).strikeDrain},
	{"culprit", 1, (*nemesis).strikeCulprit},
}

// strike injects a random fault and returns its name.
func (m *nemesis) strike(ctx context.Context) (string, error) {
	select {
	case m.strikes <- struct{}{}:
	default:
	}
	victim := m.nodes[m.rng.IntN(len(m.nodes))]
	other := m.nodes[(m.index(victim)+1+m.rng.IntN(len(m.nodes)-1))%len(m.nodes)]
	f := m.choose()
	err := f.strike(m, ctx, strike{victim, other, m.span(100*time.Millisecond, 8*time.Second)})
	if errors.Is(err, errQuiet) {
		return "quiet", nil
	}
	return f.name, err
}

// choose returns the next fault. Like cards, each comes as often as its weight says before all are shuffled
// again. So even a short life has every kind of fault.
func (m *nemesis) choose() fault {
	if len(m.deck) == 0 {
		possible := faults
		if m.nodes[0].zone != "" {
			possible = append(slices.Clone(faults), zoneFault)
		}
		for _, f := range possible {
			if len(m.only) == 0 || slices.Contains(m.only, f.name) {
				m.deck = append(m.deck, slices.Repeat([]fault{f}, f.weight)...)
			}
		}
		m.rng.Shuffle(len(m.deck), func(i, j int) { m.deck[i], m.deck[j] = m.deck[j], m.deck[i] })
	}
	f := m.deck[0]
	m.deck = m.deck[1:]
	return f
}

func (m *nemesis) strikeCrash(ctx context.Context, s strike) error {
	m.crash(s.victim)
	pause(ctx, s.lasts)
	return m.start(s.victim)
}

func (m *nemesis) strikePowerCut(ctx context.Context, s strike) error {
	for _, n := range m.nodes {
		m.crash(n)
	}
	pause(ctx, s.lasts/4)
	for _, n := range m.nodes {
		if err := m.start(n); err != nil {
			return err
		}
	}
	return nil
}

func (m *nemesis) strikeStop(ctx context.Context, s strike) error {
	if err := m.stop(s.victim); err != nil {
		return err
	}
	pause(ctx, s.lasts)
	return m.start(s.victim)
}

func (m *nemesis) strikePause(ctx context.Context, s strike) error {
	m.network.Pause(s.victim.name)
	s.victim.paused = true
	pause(ctx, s.lasts)
	m.network.Resume(s.victim.name)
	s.victim.paused = false
	return nil
}

func (m *nemesis) strikeLostDisk(ctx context.Context, s strike) error {
	if !m.whole(ctx) {
		return errQuiet
	}
	m.lastLoss = time.Now()
	m.crash(s.victim)
	m.loseDisk(s.victim)
	pause(ctx, s.lasts)
	return m.start(s.victim)
}

// strikeOldDisk replaces the disk of a node by a copy from before, as with a snapshot of a volume. Only
// the third node has everything, and can notice. Then that node crashes, and the first one must not help
// the other one, which misses entries, to lead.
func (m *nemesis) strikeOldDisk(ctx context.Context, s strike) error {
	if !m.whole(ctx) {
		return errQuiet
	}
	m.lastLoss = time.Now()
	old := s.victim.disk.CrashClone(vfs.CrashCloneCfg{})
	m.isolate(s.other, true)
	pause(ctx, s.lasts)
	m.crash(s.victim)
	s.victim.disk = old
	m.isolate(s.other, false)
	if err := m.start(s.victim); err != nil {
		return err
	}
	pause(ctx, m.span(2*time.Second, 4*time.Second)) // until the third node has seen the disk
	third := m.third(s)
	m.crash(third)
	pause(ctx, m.span(time.Second, 8*time.Second))
	return m.start(third)
}

// strikeAllDisks replaces the disks of all nodes, one after the other, as a careful operator does: only
// when the cluster says that this is safe. Whatever has happened before, that must be true.
func (m *nemesis) strikeAllDisks(ctx context.Context, _ strike) error {
	for _, n := range m.nodes {
		if !m.safeToStop(ctx, n) {
			return errQuiet
		}
		m.lastLoss = time.Now()
		m.crash(n)
		m.loseDisk(n)
		if err := m.start(n); err != nil {
			return err
		}
	}
	return nil
}

// safetyPatience is how long strikeAllDisks waits for the permission to stop a node.
const safetyPatience = time.Minute

func (m *nemesis) safeToStop(ctx context.Context, n *node) bool {
	for deadline := time.Now().Add(safetyPatience); time.Now().Before(deadline); {
		asking, cancel := context.WithTimeout(ctx, 10*time.Second)
		cost, err := m.running((m.index(n)+1)%len(m.nodes)).SafeToStop(asking, string(n.name))
		cancel()
		if err == nil && len(cost.Reasons()) == 0 {
			return true
		}
		if !pause(ctx, time.Second) {
			return false
		}
	}
	return false
}

// third returns a node that is not part of the strike; the other one if there are only two.
func (m *nemesis) third(s strike) *node {
	for _, n := range m.nodes {
		if n != s.victim && n != s.other {
			return n
		}
	}
	return s.other
}

func (m *nemesis) strikeIsolate(ctx context.Context, s strike) error {
	m.isolate(s.victim, true)
	pause(ctx, s.lasts)
	m.isolate(s.victim, false)
	return nil
}

func (m *nemesis) strikeOneWayCut(ctx context.Context, s strike) error {
	m.cut(s.victim, s.other, true)
	pause(ctx, s.lasts)
	m.cut(s.victim, s.other, false)
	return nil
}

// strikeBadNetwork makes the network bad. In half of the cases it stays so during the next faults.
func (m *nemesis) strikeBadNetwork(ctx context.Context, s strike) error {
	m.network.SetUsual(m.badNetwork())
	pause(ctx, s.lasts)
	if m.rng.IntN(2) == 0 {
		m.network.SetUsual(m.hardware.link())
	}
	return nil
}

func (m *nemesis) strikeRefusals(ctx context.Context, s strike) error {
	m.refusals.Store(uint64(m.rng.Float64() * 0.2 * (1 << 32)))
	pause(ctx, s.lasts)
	m.refusals.Store(0)
	return nil
}

func (m *nemesis) strikeSnapshots(ctx context.Context, s strike) error {
	m.offers.Store(uint64(m.rng.Float64() * (1 << 32)))
	pause(ctx, s.lasts)
	if m.rng.IntN(3) == 0 {
		m.offers.Store(0)
	}
	return nil
}

// strikeCompaction compacts a node, which deletes entries that followers may still need. Then the node must start
// on what is left.
func (m *nemesis) strikeCompaction(ctx context.Context, s strike) error {
	compacting, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if _, err := m.running(m.index(s.other)).CompactNode(compacting, string(s.victim.name)); err != nil {
		return errQuiet // another fault still lasts
	}
	return m.strikeCrash(ctx, s)
}

func (m *nemesis) strikeClockJump(ctx context.Context, s strike) error {
	s.victim.clock.set(m.span(-time.Hour, time.Hour))
	pause(ctx, s.lasts)
	if m.rng.IntN(2) == 0 {
		s.victim.clock.set(0)
	}
	return nil
}

// strikeClockDrift lets a clock run at half to twice the normal speed. In half of the cases that
// continues during the next faults.
func (m *nemesis) strikeClockDrift(ctx context.Context, s strike) error {
	s.victim.clock.run(m.between(-0.5, 1))
	pause(ctx, s.lasts)
	if m.rng.IntN(2) == 0 {
		s.victim.clock.run(0)
		s.victim.clock.set(0)
	}
	return nil
}

func (m *nemesis) strikeTransfer(ctx context.Context, s strike) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	m.running(m.index(s.victim)).HandOver(ctx)
	return nil
}

// strikeDeposedLeader isolates a node that hands over its leaderships, before it learns that others lead now.
// Until its lease ends, only the read check keeps it from stale answers.
func (m *nemesis) strikeDeposedLeader(ctx context.Context, s strike) error {
	m.slow(s.victim, lateNetwork)
	before := m.leaderships.count()
	process := m.running(m.index(s.victim))
	handing, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var over sync.WaitGroup
	over.Go(func() { process.HandOver(handing) })
	for m.leaderships.count() == before && pause(handing, time.Millisecond) {
	}
	m.isolate(s.victim, true)
	over.Wait()
	pause(ctx, s.lasts)
	m.slow(s.victim, m.hardware.link())
	m.isolate(s.victim, false)
	return nil
}

// slow sets the fault of all links to a node.
func (m *nemesis) slow(n *node, f peer.Fault) {
	for _, other := range m.nodes {
		if other != n {
			m.network.SetLink(other.name, n.name, f)
		}
	}
}

// usualNetwork describes links without faults.
var usualNetwork = peer.Fault{MinDelay: 100 * time.Microsecond, MaxDelay: time.Millisecond}

// lateNetwork describes links with a long delay. It is short enough for heartbeats.
var lateNetwork = peer.Fault{MinDelay: 60 * time.Millisecond, MaxDelay: 60 * time.Millisecond}

// badNetwork describes links that are slow, or that lose, duplicate and reorder messages.
func (m *nemesis) badNetwork() peer.Fault {
	f := peer.Fault{
		Drop: m.rng.Float64() * 0.05, Duplicate: m.rng.Float64() * 0.1, Reorder: m.rng.Float64() * 0.2,
		MinDelay: 100 * time.Microsecond, MaxDelay: m.span(time.Millisecond, 40*time.Millisecond),
	}
	if m.rng.IntN(2) == 0 {
		f.Drop, f.BytesPerSecond = 0, 50_000+m.rng.IntN(500_000)
	}
	return f
}

// strikeRelay isolates the first node for a while, so that it misses entries. When the node comes back,
// strikeRelay crashes the second node and isolates the third. Now the first and the second node are a
// majority, and only the second can have the missed entries. Before the crash it gets unasked snapshots. If it
// forgets entries with one, it is slow to get them again.
func (m *nemesis) strikeRelay(ctx context.Context, s strike) error {
	first, second, third := s.victim, s.other, m.third(s)
	loses := m.rng.IntN(2) == 0 && m.whole(ctx)
	m.slow(second, lateNetwork)
	offers := m.offers.Swap(someOffers)
	m.isolate(first, true)
	pause(ctx, m.span(200*time.Millisecond, 3*time.Second))
	m.isolate(third, true)
	m.isolate(first, false)
	m.offers.Store(offers)
	m.crash(second)
	if loses {
		m.lastLoss = time.Now()
		m.loseDisk(second)
	}
	err := m.start(second)
	pause(ctx, m.span(time.Second, 8*time.Second))
	m.slow(second, m.hardware.link())
	m.isolate(third, false)
	return err
}

// someOffers offers a snapshot with one in seven heartbeats. A new offer ends the transfer of the one before, so
// more offers would lead to fewer installs.
const someOffers = 1 << 32 / 7

// whole reports whether a node may lose its disk. That is only allowed when all replicas are back and
// have votes, or else a group could lose its majority. whole checks twice, because a leader reports a
// configuration before it is committed.
func (m *nemesis) whole(ctx context.Context) bool {
	return time.Since(m.lastLoss) >= lossPause && m.looksWhole(ctx) && pause(ctx, time.Second) && m.looksWhole(ctx)
}

func (m *nemesis) looksWhole(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	d, err := m.running(0).Describe(ctx)
	if err != nil || len(d.Partitions) != int(m.partitions)+1 { // the system group too
		return false
	}
	for _, p := range d.Partitions {
		if len(p.Replicas) != len(m.nodes) {
			return false
		}
		for _, r := range p.Replicas {
			if !r.Voter || !r.Reachable {
				return false
			}
		}
	}
	return true
}

// isolate cuts all links of a node, or repairs them.
func (m *nemesis) isolate(n *node, on bool) {
	for _, other := range m.nodes {
		if other != n {
			m.cutBoth(n, other, on)
		}
	}
}

// cutBoth cuts or repairs a link in both directions.
func (m *nemesis) cutBoth(a, b *node, on bool) {
	m.cut(a, b, on)
	m.cut(b, a, on)
}

func (m *nemesis) index(n *node) int {
	for i := range m.nodes {
		if m.nodes[i] == n {
			return i
		}
	}
	panic("the node belongs to another world")
}

// pause waits in simulated time. It returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// span returns a random duration.
func (m *nemesis) span(low, high time.Duration) time.Duration {
	return low + time.Duration(m.rng.Int64N(int64(high-low)))
}
