package leader

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/partition"
)

// Leader leads a partition for one epoch. Any goroutine may call its methods, before, during
// and after [Leader.Run]. Requests wait until Run begins, and fail with [api.ErrNotLeading] after
// it has returned.
type Leader struct {
	loop      *loop
	callbacks callbacks
}

// New returns a leader. It does nothing until [Leader.Run].
func New(cfg Config) *Leader {
	if cfg.Limits.Attempts <= 0 {
		cfg.Limits.Attempts = attemptsFor(cfg.Memory.Attempts)
	}
	cfg.Limits = cfg.Limits.withDefaults()
	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Programs == nil {
		cfg.Programs = func(string) []string { return []string{""} }
	}
	return &Leader{loop: newLoop(cfg)}
}

// Run leads the partition until ctx is done or the log ends the leadership, and returns the
// cause. It is called once. Run cancels the episodes that still run, but does not wait for
// them: the code of an orchestrator may never yield.
func (l *Leader) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	l.loop.ctx, l.loop.sleeper = ctx, idle.Of(ctx)
	l.loop.trends.begin(l.loop.cfg.Clock())
	l.loop.readers.begin(ctx)
	l.loop.episodes.useGoroutines()
	survey := make(chan struct{})
	go func() {
		defer close(survey)
		l.survey(ctx)
	}()
	err := surviving(l.loop.run, func() string { return "the loop, which had last looked up " + named(l.loop.instances.lastLoaded) })
	cancel()
	l.end()
	<-survey
	return errors.Join(err, l.loop.cuts.end())
}

// end tells all that wait for the loop that it has ended.
func (l *Leader) end() {
	close(l.loop.readers.ended)
	for _, input := range append(l.loop.taken, l.loop.inputs.close()...) {
		input.fail()
	}
	l.loop.failWaiting()
	l.loop.activities.waiting.end()
	l.callbacks.failAll()
	l.loop.readers.state.end()
	l.loop.cfg.Executor.ForgetEpoch(l.loop.cfg.Partition, l.loop.epoch)
}

// Complete takes the result of an attempt. It does not block. It calls recorded exactly once,
// from any goroutine, perhaps before Complete returns:
//
//   - nil: the result is committed. The node may forget it.
//   - [api.ErrStale]: the attempt is certainly not wanted any more. The node may forget the result.
//   - any other error, such as [api.ErrNotLeading] or [api.ErrOverloaded]: the node keeps the result
//     and sends it again later, to the leader of that time.
//
// A node that has seen a higher epoch must ignore the answer of this leader.
func (l *Leader) Complete(r contract.ActivityResult, recorded func(error)) {
	recorded = onceWithoutAnswer(&l.callbacks, recorded)
	if err := l.loop.inputs.push(&result{r, recorded}, resultInputs); err != nil {
		recorded(err)
	}
}

// AttemptsLost says that the node that ran these attempts, or may have begun them, is dead.
// The leader dispatches the activities again with a higher fence; a lost attempt does not count
// as a failed one. An activity that may run at most once fails.
func (l *Leader) AttemptsLost(node string, ids []contract.AttemptID) {
	_ = l.loop.inputs.push(lostAttempts{node, ids}, internalInputs) // after the end, the next leader asks the nodes
}

// AttemptsRefused says that nodes did not begin these attempts. The leader dispatches the
// activities again with a higher fence.
func (l *Leader) AttemptsRefused(ids []contract.AttemptID) {
	_ = l.loop.inputs.push(refusedAttempts(ids), internalInputs) // after the end, the next leader asks the nodes
}

// BindingsChanged says that the nodes bind other names than before, or run other programs. The
// leader tries the instances again that wait for that. It does not block.
func (l *Leader) BindingsChanged() { l.loop.setFlags(func(f *flags) { f.bindings = true }) }

// CapacityFreed says that a node may have room for activities again. It does not block.
func (l *Leader) CapacityFreed() { l.loop.setFlags(func(f *flags) { f.capacity = true }) }

// HubsChanged says that the settings of task hubs have changed, or the pause or the freeze of the cluster.
// It does not block.
func (l *Leader) HubsChanged() { l.loop.setFlags(func(f *flags) { f.hubs = true }) }

// Stats are counters and sizes of a leader, for people and metrics.
type Stats struct {
	Turns          uint64 // episodes recorded, and instances ended by the server
	Entries        uint64 // proposed
	EntryBytes     uint64 // proposed
	InFlight       int    // entries proposed and not applied
	Inputs         int    // taken from their queue; they wait until the log has room
	Instances      int    // in memory
	Runnable       int    // instances that wait for a turn
	Episodes       int    // running
	Attempts       int    // dispatched or adopted, without a result
	QueuedAttempts int    // attempts that wait for a node with room
	Timers         int    // in memory
	Waiters        int    // calls of [Leader.Wait]
	Watchers       int    // calls of [Leader.Watch]
	Stored         uint64 // messages stored in inboxes
	Delivered      uint64 // messages from other instances that were delivered
	Outbox         uint64 // messages to other partitions that those have not recorded yet
	StaleResults   uint64 // results refused as stale
	UntakenEvents  uint64 // that the status of an ended instance got
	// MismatchedStarts met a run of another orchestrator, started nothing, and gave no error.
	MismatchedStarts uint64
	DroppedEvents    uint64 // that orchestrations and entities sent to no open instance
	LateEpisodes     uint64 // episodes that came back after the instance had gone on without them
	EarlyEpisodes    uint64 // that Go workers sent with a result, and that saved a trip
	EarlyMisses      uint64 // those that did not
	Parked           uint64 // how often an instance was parked
	Purged           uint64 // instances whose time of retention was over
	Expired          uint64 // entities that were idle for too long
	FailedSignals    uint64 // signals whose operations have failed
	Permits          uint64 // granted by the limiters that the partition owns
	LimiterHolds     uint64 // asked of these by activities
	HubsBlocked      int    // task hubs in which nothing is purged, because of their archives
	// RetentionLag is for how long an orchestration or entity has been due that is not deleted yet.
	RetentionLag time.Duration
	// Busy is how long the loop has worked, or has waited for a processor or for a read in the middle of its work.
	Busy time.Duration
	// StreamItems and StreamRetractions count what was committed to streams. StreamReaders is how many calls of
	// [Leader.ReadStream] wait.
	StreamItems, StreamRetractions uint64
	StreamReaders                  int
	// WaitingForMemory is how many instances wait for the memory of their next job. ParkedForMemory is how many are
	// parked with [partition.NoMemory]; Counts has them under [partition.NoRoom].
	WaitingForMemory, ParkedForMemory int
	// Counts are the numbers of armed timers and parked instances. They are valid if Counted
	// is set.
	Counts  partition.Counts
	Counted bool
}

// Stats returns the present numbers.
func (l *Leader) Stats() Stats {
	l.loop.publishing.Lock()
	s := l.loop.published
	l.loop.publishing.Unlock()
	s.Waiters = l.loop.readers.waiters.len()
	s.Watchers = l.loop.readers.watchers.len()
	s.StreamReaders = l.loop.readers.streams.len()
	return s
}
