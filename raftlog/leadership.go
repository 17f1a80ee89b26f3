package raftlog

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/chans"
)

// maxQueuedProposals bounds the proposals that Raft has not taken yet. A leader has only
// a few under way, or up to about 200 for the largest turn. If it reaches the bound, its leadership ends.
const maxQueuedProposals = 512

var errTooManyProposals = errors.New("too many proposals are waiting for the log")

// Leadership is the time during which this replica leads its group under one epoch. It
// begins when the replica's Open is applied. It ends when Raft deposes the replica or a
// write of the epoch is skipped. It implements leader.Log of package partition/leader.
type Leadership struct {
	group    *Group
	epoch    uint64
	term     uint64
	values   *valueWriter
	queue    chan proposal
	advanced chan struct{} // capacity 1

	over chan struct{} // closed when the leadership has ended

	// handing (capacity 1) is held while a proposal is handed to Raft, and during a
	// transfer of leadership. It guards handed, the newest proposal that Raft was given.
	handing chan struct{}
	handed  uint64

	mu       sync.Mutex // guards the fields below
	proposed uint64     // newest sequence number
	applied  uint64
	cause    error     // why the leadership ended
	counted  list.List // of countedProposal, oldest first
}

// countedProposal is a proposal that counts in [Config.Unapplied].
type countedProposal struct {
	sequence uint64
	bytes    int64
}

type proposal struct {
	sequence uint64
	command  []byte
}

// handedProposal is a proposal that Raft has. Until it has stored the entry, pins keep the values.
type handedProposal struct {
	future raft.ApplyFuture
	pins   pins
}

func newLeadership(run *raftRun, o opening) *Leadership {
	return &Leadership{
		group:    run.group,
		values:   &valueWriter{run: run, term: o.term},
		epoch:    o.epoch,
		term:     o.term,
		queue:    make(chan proposal, maxQueuedProposals),
		advanced: make(chan struct{}, 1),
		over:     make(chan struct{}),
		handing:  make(chan struct{}, 1),
	}
}

// Epoch returns the number of the leadership. A later leadership of the group has a
// higher one.
func (l *Leadership) Epoch() uint64 { return l.epoch }

// Group returns the replica that leads.
func (l *Leadership) Group() *Group { return l.group }

// Propose proposes the Repr of a Pebble batch and returns its sequence number. Every key
// must begin with the group's ID and have a table byte other than 0, and no value may look like a [valuefiles.Ref].
// Propose copies the bytes, and does not wait. Only one goroutine may call it. An error ends the leadership.
func (l *Leadership) Propose(batch []byte) (uint64, error) {
	if err := checkBatch(l.group.id, batch); err != nil {
		l.end(err)
		return 0, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cause != nil {
		return 0, ErrLeadershipOver
	}
	sequence := l.proposed + 1
	select {
	case l.queue <- proposal{sequence, encodeWrite(l.epoch, sequence, batch)}:
	default:
		l.endLocked(errTooManyProposals)
		return 0, errTooManyProposals
	}
	l.proposed = sequence
	l.group.host.cfg.Sleeper.Stir()
	if len(batch) >= largeBytes/2 {
		c := countedProposal{sequence, 2 * int64(len(batch))} // the proposer keeps the rows, too
		l.counted.PushBack(c)
		l.group.host.cfg.Unapplied.Add(c.bytes)
	}
	return sequence, nil
}

// Applied returns the sequence number of the newest entry of this leadership that this
// replica has applied.
func (l *Leadership) Applied() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.applied
}

// Advanced returns a channel that gets a value when Applied rises. Several rises may
// share one value.
func (l *Leadership) Advanced() <-chan struct{} { return l.advanced }

// RoundTrip returns the time that the network has lately taken to the nearest follower and back; 0 if that is not known.
func (l *Leadership) RoundTrip() time.Duration { return l.group.roundTrip.Quickest() }

// State returns a reader of what this replica has applied. Large values need [Host.Values].
func (l *Leadership) State() pebble.Reader { return l.group.host.state }

// Get returns the applied value of a key, or nil.
func (l *Leadership) Get(key []byte) ([]byte, error) { return l.group.host.values.Get(l.State(), key) }

// Confirm is the read check. It returns nil only if this replica led the group under this
// epoch at some moment after the call began. Any goroutine may call it.
func (l *Leadership) Confirm(ctx context.Context) error {
	return l.group.host.confirms.confirm(ctx, l)
}

// open reports whether the leadership continues, as far as this replica knows.
func (l *Leadership) open() bool {
	l.mu.Lock()
	over := l.cause != nil
	l.mu.Unlock()
	return !over && !l.group.host.failed() && l.group.machine.record().epoch == l.epoch
}

// advance notes that entries up to a sequence number were applied.
func (l *Leadership) advance(sequence uint64) {
	l.mu.Lock()
	if sequence > l.applied {
		l.applied = sequence
	}
	l.uncount(sequence)
	l.mu.Unlock()
	chans.Signal(l.advanced)
}

// end ends the leadership. Only the first cause is kept.
func (l *Leadership) end(cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endLocked(cause)
}

func (l *Leadership) endLocked(cause error) {
	if l.cause == nil {
		l.cause = cause
		close(l.over)
		l.uncount(l.proposed)
	}
}

// uncount gives the memory of the proposals up to a sequence number back. Call with mu held.
func (l *Leadership) uncount(sequence uint64) {
	for first := l.counted.Front(); first != nil && first.Value.(countedProposal).sequence <= sequence; first = l.counted.Front() {
		l.group.host.cfg.Unapplied.Give(l.counted.Remove(first).(countedProposal).bytes)
	}
}

// lateRefusal is how long after a planted refusal ([Faults.RefuseProposal]) the
// leadership ends.
const lateRefusal = 50 * time.Millisecond

// propose hands the queued proposals to Raft, in order, and their futures to watch. It
// returns when the leadership is over.
func (l *Leadership) propose(run *raftRun, futures chan<- handedProposal) {
	defer close(futures)
	refuse := l.group.host.cfg.Faults.RefuseProposal
	for {
		select {
		case <-l.over:
			return
		case p := <-l.queue:
			if refuse != nil && refuse(l.group.id, l.epoch, p.sequence) {
				// Late, so that Raft gets the next proposals first.
				time.AfterFunc(lateRefusal, func() { l.end(raft.ErrEnqueueTimeout) })
				continue
			}
			if !l.pause(run.ctx) {
				return
			}
			command, held, err := l.values.extract(p.command)
			if err != nil {
				l.resume()
				held.release()
				l.end(err)
				return
			}
			l.group.loggedBytes.Add(uint64(len(command) - writeHeaderBytes))
			future := run.apply(command)
			l.handed = p.sequence
			l.resume()
			futures <- handedProposal{future, held}
		}
	}
}

// watch ends the leadership when Raft refuses a proposal. It ignores success: a proposal
// counts only when it is applied.
func (l *Leadership) watch(futures <-chan handedProposal) {
	for p := range futures {
		if err := p.future.Error(); err != nil {
			l.end(err)
		}
		p.pins.release()
	}
}
