package leader

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
)

// request is a command for an instance, on its way through the loop until its caller has an
// answer.
type request struct {
	instance api.InstanceRef
	run      api.Run
	identity api.RequestIdentity
	command  command
	orStart  *orStart     // of a message that starts its run if none is open
	waiter   *replyWaiter // of an update
	done     chan outcome // capacity 1
	// sparesLocal is set for a suspension that accepts [errLocalRuns].
	sparesLocal bool
	// tied is set for the repetition of an update that may go only to the present run.
	tied bool
	// heldUntil ends its wait among the [heldEvents], by the loop's uptime.
	heldUntil time.Duration
}

// command is what a request wants from its instance. Most are a request of package api under a type of their own,
// such as [cancelCommand].
type command interface {
	// do carries out the request q. It runs on the loop. The caller must get its answer only when
	// everything is committed that the answer rests on. An error ends the leadership.
	do(l *loop, q *request, in *loadedInstance) error
}

// outcome is the answer to a request.
type outcome struct {
	answer api.StartAnswer
	reply  *api.UpdateReply // of an update; nil: the caller must wait for it
	purged int64            // how many instances a purge has deleted
	err    error
}

// call sends a request through the loop and waits for the answer.
func (l *Leader) call(ctx context.Context, q *request) (api.StartAnswer, error) {
	o, err := l.await(ctx, q)
	return o.answer, err
}

// await sends a request through the loop and waits for the outcome.
func (l *Leader) await(ctx context.Context, q *request) (outcome, error) {
	taken, err := l.awaitRoom(ctx, q)
	if err != nil {
		return outcome{}, err
	}
	defer l.loop.cfg.Memory.Replays.Give(taken)
	q.done = make(chan outcome, 1)
	var in input = q
	if _, ok := q.command.(*purgeCommand); ok && q.identity.ByActivity { // as those of jobs are
		in = bulkPurge{q}
	}
	o, err := askLoop(ctx, l, in, q.done)
	if err != nil {
		return outcome{}, err
	}
	return o, o.err
}

// handle answers a request that was answered before, and carries out a new one.
func (q *request) handle(l *loop) error {
	last := q.command
	if q.orStart != nil {
		q.command = q.orStart.message
	}
	in, err := l.instances.load(q.instance)
	if err != nil {
		return err
	}
	if len(l.state.untouched) > 0 { // the answer may be a new row of the instance
		l.state.touch(in.addr.RecordKey())
	}
	if in.fresh && in.entity == nil || q.identity.ID != "" && l.answers.pending[q.key()] {
		// The answer depends on a message that is only in memory: the start of the instance, or an
		// earlier copy of this request. Write it first.
		if err := l.instances.store(in); err != nil {
			return err
		}
	}
	if update, ok := q.command.(*updateCommand); ok {
		if known, err := update.known(l, q, in); err != nil || known {
			return err
		}
	}
	if call, ok := q.command.(*callCommand); ok {
		if known, err := call.known(l, q, in); err != nil || known {
			return err
		}
	}
	if purge, ok := q.command.(*purgeCommand); ok {
		if known, err := purge.known(l, q); err != nil || known {
			return err
		}
	}
	if q.identity.ID != "" {
		if known, err := q.known(l, in); err != nil || known {
			return err
		}
	}
	if in.record != nil {
		if err := q.run.Check(in.record.StartedAs()); err != nil {
			l.answer(q, api.StartAnswer{}, err)
			return nil
		}
	}
	if l.freezeRefuses(q) {
		l.answer(q, api.StartAnswer{}, api.ErrFrozen) // after a commit: a newer leader may have executed an earlier copy
		return nil
	}
	if l.stillPaused() && !allowedWhilePaused(q.command) {
		q.done <- outcome{err: api.ErrPaused}
		return nil
	}
	if err := q.checkOrchestrator(l, in); err != nil {
		l.answers.conclude(q, api.StartAnswer{}, err)
		return nil
	}
	if q.orStart != nil && (in.record == nil || in.record.Status.Ended()) {
		return q.orStart.do(l, q, in, last)
	}
	if err := l.spaceFor(in.ref.Hub).refuse(q.command, in.record != nil); err != nil {
		q.done <- outcome{err: err}
		return nil
	}
	return q.command.do(l, q, in)
}

func (q *request) fail() { q.done <- outcome{err: api.ErrNotLeading} }

// known answers a request that was answered before, and refuses one for which that is no longer
// known. It returns false for a new one.
func (q *request) known(l *loop, in *loadedInstance) (bool, error) {
	if q.identity.Receipt {
		return q.knownByReceipt(l, in)
	}
	remembered, err := l.answers.read(q, in.addr)
	if err != nil {
		return false, err
	}
	accepted, err := l.answers.accepted(q, in.addr)
	if err != nil {
		return false, err
	}
	start, isStart := q.command.(*startCommand)
	switch sent := q.identity.Sent; {
	case remembered != nil:
		l.answer(q, api.StartAnswer{Execution: remembered.Execution, Started: remembered.Started}, errorOf(remembered.Code))
	case isStart && in.record != nil && in.record.IsExecution(start.Execution):
		// The answer is forgotten, but the record knows this start. The caller may still wait for
		// the end of the instance.
		l.answer(q, api.StartAnswer{Execution: start.Execution, Started: true}, nil)
	case sent.Before(accepted):
		// Nothing remembers whether an earlier copy was executed, here or in the cluster of the backup.
		// The clock can be behind the restore, or behind the clock of a client whose instance was purged.
		// Then requests are accepted as of that moment.
		l.answer(q, api.StartAnswer{}, &api.ExpiredError{Clock: later(l.now, accepted)})
	case sent.After(l.now.Add(24 * time.Hour)):
		q.done <- outcome{err: fmt.Errorf("%w: it was first sent at %s, which is more than a day ahead of the partition's clock", api.ErrInvalid, sent.Format(time.RFC3339))}
	default:
		return false, nil
	}
	return true, nil
}

// requestKey names a request with an identity.
type requestKey struct {
	ref     api.InstanceRef
	request string
	sent    int64
}

func (q *request) key() requestKey {
	if q.identity.Receipt { // its copies may have different times
		return requestKey{ref: q.instance, request: q.identity.ID}
	}
	return requestKey{q.instance, q.identity.ID, q.identity.Sent.UnixNano()}
}
