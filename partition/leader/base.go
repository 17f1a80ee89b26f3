package leader

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/background"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// base is what all parts of the loop share: the settings, the clocks, the state, and the
// entries on their way to the log.
type base struct {
	cfg    Config
	logger *slog.Logger
	epoch  uint64
	ctx    context.Context // of the leadership
	inputs *inputQueue
	stats  Stats        // the counters
	paused bool         // see pause.go
	freeze freeze.State // see freeze.go
	thawed time.Time    // see [partition.Meta]
	trends trends
	broken error // an error that could not be returned where it happened; it ends the leadership

	unreadable atomic.Pointer[error] // see [base.readFailed]

	runningWork workCounts[history.Work] // jobs and attempts

	// The state, and what is on its way to it.
	state     view
	inFlight  []*entry // proposed and not applied, oldest first
	gathering gathering
	tempo     tempo
	cut       uint64                // the number of the newest cut in which the partition has taken part
	nextCut   uint64                // the one in which it is about to take part; 0: none
	restored  partition.Restoration // from a backup; zero: it was not
	listed    bool                  // all orchestrations are in the lists
	// indexedSlots is how far the [indexer] is.
	indexedSlots int
	// beforeProposal completes the open entry; see [lanes.finishEntry].
	beforeProposal func() error
	// beforeSizeCheck adds what is too large to wait for beforeProposal.
	beforeSizeCheck func() error

	// The time, as the current step sees it.
	clock   partition.Clock
	now     time.Time            // the partition's clock
	uptime  time.Duration        // since the loop began, by the monotonic clock
	elapsed func() time.Duration // reads the uptime
	sleeper *idle.Sleeper        // nil outside of simulated time
	space   space
}

func newBase(cfg Config) *base {
	if cfg.RoundTrip == nil {
		cfg.RoundTrip = func() time.Duration { return 0 }
	}
	if cfg.Hub == nil {
		cfg.Hub = func(history.TaskHub) history.HubSettings { return history.HubSettings{} }
	}
	if cfg.DeletedHubs == nil {
		cfg.DeletedHubs = func() []history.TaskHub { return nil }
	}
	if cfg.Background == nil {
		cfg.Background = new(background.Share)
	}
	b := &base{
		cfg:    cfg,
		logger: cfg.Logger.With("partition", cfg.Partition, "epoch", cfg.Log.Epoch()),
		epoch:  cfg.Log.Epoch(),
		inputs: newInputQueue(cfg.Limits),
		tempo:  newTempo(cfg.Limits.StoreAfter),
	}
	b.state = view{
		View: state.NewView(cfg.Log.State(), cfg.Partition, cfg.Memory.LeaderCache), open: &entry{}, maxAhead: 4 * cfg.Limits.EntryBytes,
		aheadFull: func() {
			if err := b.proposeAhead(); err != nil {
				b.broken = err
			}
		},
	}
	b.state.Applied.Values, b.state.Applied.Failed = cfg.Values, b.readFailed
	return b
}

// readFailed ends the leadership when the store fails a read, on any goroutine. Nothing is proposed afterwards, so no
// run is blamed for the disk. It returns an error with which callers try the next leader.
func (b *base) readFailed(err error) error {
	b.unreadable.CompareAndSwap(nil, &err)
	b.inputs.wake()
	return fmt.Errorf("%w: %w", api.ErrNotLeading, err)
}

// failure returns the error that must end the leadership, or nil.
func (b *base) failure() error {
	if err := b.unreadable.Load(); err != nil {
		return *err
	}
	return b.broken
}

// tick reads the clocks.
func (b *base) tick() {
	uptime := b.elapsed()
	b.now = b.clock.Advance(b.cfg.Clock(), uptime-b.uptime)
	b.uptime = uptime
	b.lookForSpace()
}

// The methods below attach effects to the open entry. They happen when it is applied, even if
// the entry writes nothing else: then everything that an answer rests on is committed, and this
// node still led the partition after the request had arrived.

// answer answers the caller of a request.
func (b *base) answer(to *request, a api.StartAnswer, err error) {
	e := b.state.open
	e.needed = true
	e.answers = append(e.answers, answer{to, outcome{answer: a, err: err}})
}

// answerUpdate answers the caller of an update. If reply is nil, the caller goes on waiting for
// the reply; see [base.tellReply].
func (b *base) answerUpdate(to *request, reply *api.UpdateReply) {
	e := b.state.open
	e.needed = true
	e.answers = append(e.answers, answer{to, outcome{reply: reply}})
}

// tellReply gives the reply to an update to all callers that wait for it.
func (b *base) tellReply(in *loadedInstance, u *history.UpdateCompleted, refused bool) {
	e := b.state.open
	e.needed = true
	e.updateReplies = append(e.updateReplies, updateReply{in.ref, u.Request, api.UpdateReply{Result: u.Result, Failure: u.Failure, Refused: refused}})
}

// refuseResult tells a node that a result is stale.
func (b *base) refuseResult(recorded func(error)) {
	b.stats.StaleResults++
	e := b.state.open
	e.needed = true
	e.recorded = append(e.recorded, resultNotice{recorded, api.ErrStale})
}

// countTurn counts a turn in the open entry.
func (b *base) countTurn() {
	b.stats.Turns++
	b.state.open.turns++
}

// whenCommitted calls fn once everything is committed that the loop has written so far. Unlike
// the others, it makes no entry for that.
func (b *base) whenCommitted(fn func()) {
	if e := b.newestEntry(); e != nil {
		e.after = append(e.after, fn)
		return
	}
	fn()
}

// newestEntry returns the entry after which everything that the loop has written is committed, or
// nil if all of it is applied.
func (b *base) newestEntry() *entry {
	if !b.state.open.empty() {
		return b.state.open
	}
	if n := len(b.inFlight); n > 0 {
		return b.inFlight[n-1]
	}
	return nil
}
