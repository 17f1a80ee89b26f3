package leader

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/valuefiles"
)

// A backup needs one consistent state of all partitions, although each has its own log. So the
// states are those at a cut, which has a number (Chandy and Lamport, 1985). A partition takes part
// in it with an entry that raises its cut number, and the state right after that entry is its part
// of the backup. It does so when it is asked, or when a message or an answer from another partition
// has a higher cut number. Then it follows for every message between two partitions:
//
//   - If the receiver's part has the message, the sender's part has sent it.
//   - If the sender's part has deleted it, the receiver's part has recorded it.
//   - Otherwise it is in the sender's outbox, and is sent after the backup was restored.

// cuts makes the partition take part in cuts.
type cuts struct {
	*base
	entry  *entry          // raises the cut number; nil until it is proposed
	frozen chan *HeldState // capacity 1; nil until the entry is applied
}

// HeldState is the partition's state at a cut. Whoever gets it must close Rows.
type HeldState struct {
	Partition uint32
	Cut       uint64
	Epoch     uint64 // of the leader
	Rows      *valuefiles.Iterator
}

// TakeCut makes the partition take part in a cut, unless it has taken part in that one or a later
// one. Then [Config.Hold] has the state. It returns the number of the newest cut. With 0 it changes
// nothing.
func (l *Leader) TakeCut(ctx context.Context, number uint64) (newest uint64, err error) {
	r := &cutRequest{number, make(chan cutAnswer, 1)}
	a, err := askLoop(ctx, l, r, r.done)
	if err != nil {
		return 0, err
	}
	return a.newest, a.err
}

// cutRequest is an input: a call of [Leader.TakeCut].
type cutRequest struct {
	number uint64
	done   chan cutAnswer // capacity 1
}

type cutAnswer struct {
	newest uint64
	err    error
}

func (r *cutRequest) handle(l *loop) error {
	if l.mustCut(r.number, r) {
		return nil
	}
	r.done <- cutAnswer{newest: l.cut}
	return nil
}

func (r *cutRequest) fail() { r.done <- cutAnswer{err: api.ErrNotLeading} }

// mustCut reports whether the partition has to take part in a cut before it handles an input. Then
// the input comes again after that.
func (l *loop) mustCut(number uint64, before input) bool {
	if number <= l.cut {
		return false
	}
	l.nextCut = number
	l.taken = append([]input{before}, l.taken...)
	return true
}

// proceed brings the partition nearer to the next cut. The log gets nothing between the entry that
// raises the cut number and the moment when the state is held.
func (c *cuts) proceed() error {
	switch {
	case c.entry == nil:
		if len(c.inFlight) >= c.cfg.Limits.InFlight {
			return nil
		}
		c.cut, c.entry = c.nextCut, c.state.open
		return c.propose()
	case len(c.inFlight) > 0:
		return nil
	case c.frozen == nil && c.cfg.Hold != nil:
		frozen, state, sequence := make(chan *HeldState, 1), &HeldState{Partition: c.cfg.Partition, Cut: c.cut, Epoch: c.epoch}, c.entry.sequence
		c.frozen = frozen
		go func() {
			var err error
			if state.Rows, err = c.cfg.Log.Freeze(sequence); err != nil {
				c.logger.Warn("could not keep the state for a backup, which has to begin again", "cut", state.Cut, "error", err)
				state = nil
			}
			frozen <- state
			c.inputs.wake()
		}()
		return nil
	case c.frozen != nil:
		select {
		case state := <-c.frozen:
			if state != nil {
				c.cfg.Hold(*state)
			}
		default:
			return nil
		}
	}
	c.nextCut, c.entry, c.frozen = 0, nil, nil
	return nil
}

// end waits for a state that nobody takes any more, and closes it.
func (c *cuts) end() error {
	if c.frozen == nil {
		return nil
	}
	if state := <-c.frozen; state != nil {
		return state.Rows.Close()
	}
	return nil
}
