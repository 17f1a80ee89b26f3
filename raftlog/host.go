package raftlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/internal/journal"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/valuefiles"
	"github.com/reprise-run/reprise/raftlog/internal/entryfiles"
	"github.com/reprise-run/reprise/raftlog/internal/flow"
)

// Host owns the disk of a node and runs the node's replicas. It is safe for concurrent use.
type Host struct {
	cfg   Config
	fs    *diskFS
	lock  *pebble.Lock
	cache *pebble.Cache
	marks *marks
	log   *logStore
	state *pebble.DB
	// values has the large values of the state and of the logs.
	values *valuefiles.Files

	files    *damagedFiles
	scrubber *scrubber
	open     context.Context // ends when the host begins to close
	closing  context.CancelFunc

	flusher    *flusher
	confirms   *confirmer
	ages       *ages
	heartbeats *heartbeats
	streams    chan struct{} // capacity 1: held while an iterator is made for a stream, and while a snapshot is ingested
	senders    chan struct{} // held while a snapshot is sent
	throttle   flow.Throttle // of the snapshots that it sends
	brake      flow.Brake    // of the writes to the state store
	// compactions is the scheduler of the state store.
	compactions *flow.Compactions
	stop        chan struct{} // closed by Close
	tasks       sync.WaitGroup
	mute        atomic.Bool           // set when the host has failed
	ending      atomic.Bool           // set when OnFatal is called
	cause       atomic.Pointer[error] // the first error that was fatal
	skipped     atomic.Uint64

	aside   asideReplicas
	freer   spaceFreer
	sweeper valueSweeper
	repairs valueRepairs
	noRoom  atomic.Bool // a compaction has failed for lack of space, since the flusher's last round

	journalBytes atomic.Uint64 // what the journal of each replica may take; 0: not known

	// making holds a lock per group (several groups share one) for the time in which its
	// replica is created, bootstrapped or started. Many replicas can be created at once, and
	// their writes share fsyncs.
	making [64]sync.Mutex

	mu     sync.Mutex // guards the fields below; never held during a write
	groups map[GroupID]*Group
	closed bool
	// damaged has the groups whose replica does not run, with the reason.
	damaged map[GroupID]string
}

// newHost returns a host whose stores are not open yet.
func newHost(cfg Config) *Host {
	h := &Host{
		cfg:     cfg,
		streams: make(chan struct{}, 1),
		senders: make(chan struct{}, snapshotSenders),
		stop:    make(chan struct{}),
		groups:  make(map[GroupID]*Group),
		damaged: make(map[GroupID]string),
	}
	h.aside, h.freer.host, h.freer.asked = asideReplicas{h, cfg.FS.PathJoin(cfg.Dir, "aside")}, h, make(chan struct{}, 1)
	h.fs = &diskFS{FS: cfg.FS, stall: cfg.StallTimeout, fatal: h.end, timed: cfg.TimeFsync}
	h.sweeper = valueSweeper{host: h, due: make(chan struct{}, 1), sweeping: make(chan struct{}, 1)}
	h.open, h.closing = context.WithCancel(context.Background())
	h.files, h.scrubber = newDamagedFiles(h), &scrubber{host: h, passing: make(chan struct{}, 1)}
	h.flusher, h.repairs.host = newFlusher(h), h
	return h
}

// fatal handles an error that the replicas cannot go on with. Those of a mute host only follow from its failure.
func (h *Host) fatal(err error) {
	h.cause.CompareAndSwap(nil, &err)
	if !h.files.retire(err) && !h.failed() {
		h.end(err)
	}
}

// end ends the host, also a retired one. First it makes the host mute, so that nothing leaves the node that
// its disk may not hold. Then it calls OnFatal. Only the first call has an effect.
func (h *Host) end(err error) {
	h.cause.CompareAndSwap(nil, &err)
	h.mute.Store(true)
	if h.ending.Swap(true) {
		return
	}
	reported := err // others may read err through cause
	if pebble.IsCorruptionError(err) || errors.Is(err, entryfiles.ErrLost) {
		reported = h.corrupt("stores", err)
	}
	h.cfg.OnFatal(fmt.Errorf("node %s: %w", h.cfg.Self, reported))
}

// failed reports whether the host is mute.
func (h *Host) failed() bool { return h.mute.Load() }

// Groups returns the groups that have a replica on this node, in order.
func (h *Host) Groups() []GroupID {
	return h.marks.groups()
}

// Server returns the ID of this node's replica of a group, also of a damaged one; "" if there is none.
func (h *Host) Server(g GroupID) ServerID {
	k, _ := h.marks.get(g)
	return k.server
}

// claim locks a group for the creation or start of its replica.
func (h *Host) claim(g GroupID) (release func()) {
	m := &h.making[int(g)%len(h.making)]
	m.Lock()
	return m.Unlock
}

// ended reports whether the host was closed or has failed.
func (h *Host) ended() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.closed || h.failed()
}

// Bootstrap gives an empty replica the first configuration of its group. All nodes in it
// must bootstrap with the same configuration. Errors: ErrNotEmpty if the replica has a log,
// ErrUnknownGroup if there is no replica.
func (h *Host) Bootstrap(g GroupID, servers []ServerID) error {
	defer h.claim(g)()
	if h.ended() {
		return ErrClosed
	}
	if h.group(g) != nil {
		return fmt.Errorf("bootstrap group %d: its replica is running: %w", g, ErrNotEmpty)
	}
	log, err := openGroupLog(h.log, g, math.MaxUint64, h.cfg.LogCacheBytes, h.failed)
	if err != nil {
		return err
	}
	if !slices.Contains(servers, log.server) {
		return fmt.Errorf("bootstrap group %d: this replica, %s, is not in the configuration", g, log.server)
	}
	if err := log.bootstrap(configurationOf(servers)); err != nil {
		return fmt.Errorf("bootstrap group %d: %w", g, err)
	}
	return nil
}

// Start starts a replica. It calls lead for each leadership of the replica. The context ends
// with the leadership, and the next leadership begins only after lead has returned.
func (h *Host) Start(g GroupID, lead func(ctx context.Context, l *Leadership)) (*Group, error) {
	defer h.claim(g)()
	if h.ended() {
		return nil, fmt.Errorf("start group %d: %w", g, h.files.startError(ErrClosed))
	}
	if h.group(g) != nil {
		return nil, fmt.Errorf("start group %d: its replica is already running", g)
	}
	if reason := h.Damaged()[g]; reason != "" {
		return nil, fmt.Errorf("start group %d: %w: %s", g, ErrDamaged, reason)
	}
	group, err := newGroup(h, g, lead)
	if err = h.files.startError(err); err != nil {
		if group != nil { // Raft hears of no damaged entry
			group.close()
		}
		return nil, fmt.Errorf("start group %d: %w", g, err)
	}
	h.mu.Lock()
	h.groups[g] = group
	h.log.transit.groups.Store(int64(len(h.groups)))
	h.mu.Unlock()
	return group, nil
}

// group returns a running group, or nil.
func (h *Host) group(g GroupID) *Group {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.groups[g]
}

// running returns all running groups, in order.
func (h *Host) running() []*Group {
	h.mu.Lock()
	defer h.mu.Unlock()
	var groups []*Group
	for _, g := range slices.Sorted(maps.Keys(h.groups)) {
		groups = append(groups, h.groups[g])
	}
	return groups
}

// Remove stops a replica and deletes its data.
func (h *Host) Remove(g GroupID) error {
	if h.ended() {
		return ErrClosed
	}
	defer h.claim(g)()
	h.halt(g)
	// If a crash interrupts this, Open finishes it.
	if err := h.marks.update(g, func(k *mark) { k.removed = true }); err != nil {
		h.fatal(err)
		return err
	}
	h.setDamaged(g, "")
	return h.erase(g)
}

// halt stops a replica if it runs.
func (h *Host) halt(g GroupID) {
	h.mu.Lock()
	group := h.groups[g]
	delete(h.groups, g)
	h.log.transit.groups.Store(int64(len(h.groups)))
	h.mu.Unlock()
	if group != nil {
		group.close()
	}
}

// erase deletes the data of a replica that does not run.
func (h *Host) erase(g GroupID) error {
	if err := h.wipeState(g); err != nil {
		return err
	}
	return h.log.remove(g)
}

// wipeState deletes the state of a group, durably.
func (h *Host) wipeState(g GroupID) error {
	err := errors.Join(journal.Drop(h.state, uint32(g)), h.state.DeleteRange(groupStart(g), groupEnd(g), pebble.NoSync))
	if err == nil {
		err = h.files.flush(h.state)
	}
	if err == nil {
		err = h.values.Drop(uint32(g))
	}
	if err != nil {
		err = fmt.Errorf("wipe state of group %d: %w", g, err)
		h.fatal(err)
	}
	return err
}

// NodeLost tells the host that the process of a node is probably gone. If a group has its
// leader there, this replica asks the other voters. If a majority agrees, it starts an
// election immediately. NodeLost does not block.
func (h *Host) NodeLost(n peer.NodeID) {
	for _, g := range h.running() {
		g.nodeLost(n)
	}
}

// Fsyncs returns the number of fsyncs since Open.
func (h *Host) Fsyncs() uint64 { return h.fs.fsyncs.Load() }

// DiskLate reports whether a running write or fsync takes unusually long. After
// [Config].StallTimeout it ends the node.
func (h *Host) DiskLate() bool { return h.fs.late.Load() > 0 }

// StoreMetrics returns Pebble's figures of the log store and of the state store.
func (h *Host) StoreMetrics() (log, state *pebble.Metrics) {
	return h.log.db.Metrics(), h.state.Metrics()
}

// SkippedWrites returns the number of writes that replicas of this node have skipped since Open.
func (h *Host) SkippedWrites() uint64 { return h.skipped.Load() }

// State returns a reader of the state store of all groups.
func (h *Host) State() pebble.Reader { return h.state }

// Values returns the files without which the large values of the state cannot be read.
func (h *Host) Values() *valuefiles.Files { return h.values }

// closeTimeout is how long Close waits for snapshots.
const closeTimeout = 3 * time.Second

// Close stops all groups, makes the state durable and closes the stores. Nothing may read
// the state any more. Close first makes snapshots of groups with much log, so that the next
// start does not have to replay it.
func (h *Host) Close() error {
	h.mu.Lock()
	if h.closed {
		h.mu.Unlock()
		return nil
	}
	h.closed = true
	h.mu.Unlock()
	h.closing()
	h.scrubber.wait()
	for i := range h.making {
		h.claim(GroupID(i))() // waits for replicas that are being created; new ones are refused
	}
	groups := h.running()
	var wg sync.WaitGroup
	h.flusher.snapshotBeforeClose(&wg, groups)
	for _, g := range groups {
		wg.Go(g.close)
	}
	wg.Wait()
	close(h.stop)
	h.tasks.Wait()
	var err error
	if !h.failed() {
		err = h.state.Flush()
	}
	return errors.Join(err, h.closeStores())
}

// closeStores closes what Open opened, in reverse order.
func (h *Host) closeStores() error {
	h.closing()
	var errs []error
	if h.state != nil {
		errs = append(errs, h.state.Close())
	}
	if h.log != nil {
		errs = append(errs, h.log.close())
	}
	if h.marks != nil {
		errs = append(errs, h.marks.close())
	}
	if h.cache != nil {
		h.cache.Unref()
	}
	if h.lock != nil {
		errs = append(errs, h.lock.Close())
	}
	return errors.Join(errs...)
}
