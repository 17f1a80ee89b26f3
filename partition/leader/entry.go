package leader

import (
	"time"

	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batchbuf"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// entry is an entry of the log with the effects that wait until it is applied. The open entry
// still collects writes; the others are on their way.
type entry struct {
	state.Writes
	// needed is set if effects wait for the entry. It is proposed then even if it writes nothing.
	needed bool
	// full is set if the entry must take nothing more, however small it is; see [episodes.rewind].
	full bool

	sequence      uint64 // 0 until it is proposed
	proposedBytes int
	proposedAt    time.Duration // by the loop's uptime
	turns         int
	ranEntity     bool // one of the turns is an entity's
	ranGo         bool // a job in Go has ended while the entry was open, other than an episode on a Go worker
	largest       int  // how many bytes the largest turn has added
	largestOf     api.InstanceRef
	// instances have turns in the entry: each instance stands here once for each row of its
	// history, and an entity also once when it is deleted.
	instances []*loadedInstance

	// The effects.
	answers       []answer
	updateReplies []updateReply
	recorded      []resultNotice
	dispatch      []*attempt
	cancel        []cancellation
	notices       []*notice
	trends        []trendChange
	spans         []history.Span
	after         []func()
	// written and received say how far the lanes are after the entry: up to which number it
	// writes messages to other partitions, and records messages from them.
	written  map[*outLane]uint64
	received map[*inLane]uint64
}

// maxReusedBytes bounds the buffer that passes from one entry to the next.
const maxReusedBytes = 256 << 10

// reuse gives an empty entry the buffer of one that was proposed. Growing a new one takes several times its size.
func (e *entry) reuse(buffer []byte) {
	if cap(buffer) > maxReusedBytes {
		batchbuf.Give(buffer)
		return
	}
	clear(buffer[:batchrepr.HeaderLen])
	_ = e.Batch.SetRepr(buffer[:batchrepr.HeaderLen]) // an empty batch; cannot fail
}

// answer answers the caller of a request.
type answer struct {
	to      *request
	outcome outcome
}

// updateReply tells callers that wait for it what the code replied to an update.
type updateReply struct {
	ref     api.InstanceRef
	request string
	reply   api.UpdateReply
}

// resultNotice tells a node what became of a result.
type resultNotice struct {
	fn  func(error)
	err error
}

// notice tells waiters that an instance has begun or ended, or was suspended before it began.
type notice struct {
	instance api.InstanceRef
	// state is what the record says, with the output and the failure.
	state api.Instance
	// started is the execution with which the instance was started.
	started history.ExecutionID
	custom  bool // the instance has a custom status
	// began is set if the code ran for the first time, ran if it has run at all.
	began, ran bool
}

// measure tells the meters what the notice says. They may be nil.
func (n *notice) measure(m Meter, byHub HubMeter) {
	s := &n.state
	if n.began && m != nil {
		m.Began(s.Name)
	}
	if n.began && byHub != nil {
		byHub.Began(n.instance.Hub, s.Name)
	}
	if !s.Status.Ended() {
		return
	}
	e := Ended{s.Name, s.Status, n.took(), n.ran}
	if m != nil {
		m.Ended(e)
	}
	if byHub != nil {
		byHub.Ended(n.instance.Hub, e)
	}
}

// took returns how long an instance took that has ended.
func (n *notice) took() time.Duration { return max(n.state.Completed.Sub(n.due()), 0) }

// due returns when an instance could begin. The wait for a scheduled start does not count.
func (n *notice) due() time.Time {
	s := &n.state
	if s.ScheduledStart.After(s.Created) && (s.Completed.IsZero() || s.ScheduledStart.Before(s.Completed)) {
		return s.ScheduledStart
	}
	return s.Created
}

func (e *entry) size() int { return len(e.Batch.Repr()) }

func (e *entry) empty() bool { return e.Batch.Empty() && !e.needed }

// noteTurn notes how many bytes a turn of an instance has added.
func (e *entry) noteTurn(ref api.InstanceRef, added int) {
	if added > e.largest {
		e.largest, e.largestOf = added, ref
	}
}
