package partition

import (
	"bytes"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
)

// EntityTurn is what [ApplyEntityTurn] records: one run of an entity over some operations.
type EntityTurn struct {
	// Began is the entity's clock in the run.
	Began time.Time
	// Messages are the operations that were run, each with its result in Batch.
	Messages []*InboxMessage
	Batch    history.Batch
	// OldState is the state before the run.
	OldState history.Payload
	// DueTimers are the waiting messages that the run cancels if it [EntityTurn.Deletes]; see [IsOwnTimer].
	DueTimers []*InboxMessage
}

// Deletes reports whether the run deletes the entity. Executors end a run after such an operation.
func (t EntityTurn) Deletes() bool { return t.OldState != nil && t.Batch.State == nil }

// lastEntityID is the highest ID of a decision before an entity gets a new execution, in which
// IDs begin again. Entities may live for ever, and IDs have 31 bits.
const lastEntityID = 1 << 30

// ValidateBatch reports why the outcome of an entity's run cannot be recorded. operations is how
// many operations the run was given.
func ValidateBatch(r *Record, operations int, b history.Batch) error {
	if len(b.Results) == 0 || len(b.Results) > operations {
		return fmt.Errorf("%w: %d results of %d operations", ErrUnsupported, len(b.Results), operations)
	}
	for _, e := range b.Decided {
		switch body := e.Body.(type) {
		case *history.EntityOperationSignaled, *history.EventSent:
		case *history.SubOrchestrationInstanceCreated:
			if !body.Detached {
				return fmt.Errorf("%w: an entity awaits a sub-orchestration", ErrUnsupported)
			}
		case *history.SubOrchestrationInstanceCanceled:
			if body.Instance == "" {
				return fmt.Errorf("%w: an entity cancels a sub-orchestration", ErrUnsupported)
			}
		default:
			return fmt.Errorf("%w: %T of an entity", ErrUnsupported, body)
		}
	}
	return Validate(r, history.Episode{Decided: b.Decided})
}

// ApplyEntityTurn records a run whose batch is valid, and changes the record. If the
// entity [Record.IsGone] then, its rows are deleted.
func ApplyEntityTurn(s Store, a Address, r *Record, t EntityTurn) (fx Effects, err error) {
	unpark(s, a, r)
	r.Updated, r.Entity.Modified, r.LetFail, r.parkedSince = t.Began, t.Began, false, time.Time{}
	for i, m := range t.Messages {
		if call, ok := m.Event.Body.(*history.EntityOperationCalled); ok && call.Caller != nil {
			fx.Sent = append(fx.Sent, replyMessage(a, r, call, t.Batch.Results[i]))
		}
		if reply := ReplyToClient(m.Event.Body, t.Batch.Results[i]); reply != nil {
			if err := recordResult(s, a, r, reply, t.Batch.Results[i]); err != nil {
				return fx, err
			}
		}
		if err := deleteSource(s, a, r, m); err != nil {
			return fx, err
		}
	}
	if t.Deletes() {
		if err := cancelOwnTimers(s, a, r, t.DueTimers); err != nil {
			return fx, err
		}
	}
	for _, e := range t.Batch.Decided {
		if b, ok := e.Body.(*history.EntityOperationSignaled); ok && b.Target == a.ID && b.ScheduledTime.After(t.Began) {
			timer, err := ScheduleSignal(s, a, r, &InboxMessage{Event: arrivedEvent(t.Began, b)})
			if err != nil {
				return fx, err
			}
			fx.Armed = append(fx.Armed, timer)
		} else if err := decide(s, a, r, e, Turn{Began: t.Began, keepsEvents: t.Batch.KeepsEvents}, &fx); err != nil {
			return fx, err
		}
		r.LastID = e.ID
	}
	if r.LastID >= lastEntityID {
		r.Execution, r.LastID = history.NextExecution(r.Execution), history.NoID
	}
	if t.Batch.State == nil || r.Entity.State == 0 || !bytes.Equal(t.Batch.State, t.OldState) {
		setState(s, a, r.Entity, t.Batch.State)
		r.Writer = t.Batch.Writer
		resizeState(s, a, r, int64(len(t.Batch.State)))
	}
	writeEntity(s, a, r)
	return fx, nil
}

// replyMessage sends a caller the outcome of its operation.
func replyMessage(a Address, r *Record, call *history.EntityOperationCalled, result history.OperationResult) OutboxMessage {
	to := call.Caller
	var body history.Body = &history.EntityOperationCompleted{TaskID: to.TaskID, Result: result.Result}
	if result.Failure != nil {
		body = &history.EntityOperationFailed{TaskID: to.TaskID, Failure: result.Failure}
	}
	m := messageTo(a, r, to.Instance, to.Execution, body)
	if result.Changed && call.Section != history.NoID {
		m.Event.Extra = history.Note{Changed: true}.Extra()
	}
	return m
}

// acceptCall remembers that the call of a client waits in the inbox. Such a call is remembered like an [Update].
func acceptCall(s Store, a Address, r *Record, call *history.EntityOperationCalled) {
	if call.Request != "" {
		setUpdate(s, updateKey(a, ByMinute, call.Sent, call.Request), Update{FirstExecution: r.StartedAs()})
	}
}

// ReplyToClient returns the reply to a message of an entity, or nil if the message is not the call of a client.
func ReplyToClient(message history.Body, result history.OperationResult) *history.UpdateCompleted {
	call, ok := message.(*history.EntityOperationCalled)
	if !ok || call.Request == "" {
		return nil
	}
	return &history.UpdateCompleted{Request: call.Request, Sent: call.Sent, Name: call.Operation, Result: result.Result, Failure: result.Failure}
}

// LockEntity gives the lock of an entity, which must be free, to the sender of a request. It
// returns the message that says so.
func LockEntity(s Store, a Address, r *Record, request *InboxMessage, now time.Time) (OutboxMessage, error) {
	holder := request.Event.Body.(*history.EntityLockRequested).Holder
	if err := deleteSource(s, a, r, request); err != nil {
		return OutboxMessage{}, err
	}
	r.Entity.LockedBy, r.LockedSince, r.Updated = holder, now, now
	writeEntity(s, a, r)
	return messageTo(a, r, holder.Instance, holder.Execution, &history.EntityLockGranted{TaskID: holder.TaskID}), nil
}

// UnlockEntity records that an entity was released. If the sender of the release does not hold
// the lock, nothing changes.
func UnlockEntity(s Store, a Address, r *Record, release *InboxMessage, now time.Time) error {
	if err := deleteSource(s, a, r, release); err != nil {
		return err
	}
	if r.Entity.IsHolder(release.Event.Body.(*history.EntityUnlockSent).Holder) {
		r.Entity.LockedBy, r.LockedSince, r.Updated = nil, time.Time{}, now
	}
	writeEntity(s, a, r)
	return nil
}

// WithdrawLock deletes a request for the lock that is not needed any more.
func WithdrawLock(s Store, a Address, r *Record, request *InboxMessage) error {
	if err := deleteSource(s, a, r, request); err != nil {
		return err
	}
	writeEntity(s, a, r)
	return nil
}
