package partition

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Call is a called operation of an entity whose outcome an execution waits for.
type Call struct {
	Target    history.InstanceID
	Operation string
	// HeldIn is the row of history with the decision, from 1, while the call waits for the place of its caller in a
	// queue. 0: it was sent.
	HeldIn int64
	// Since is when it was sent; zero: that is not known.
	Since time.Time
}

// Encode returns the stored form.
func (cl Call) Encode() []byte {
	c := pack.NewRecord(32+len(cl.Target)+len(cl.Operation), pack.Count(2, cl.HeldIn != 0, !cl.Since.IsZero()))
	cl.fields(c)
	return c.W.Bytes()
}

func decodeCall(value []byte) (Call, error) {
	var cl Call
	c := pack.OpenRecord(value)
	cl.fields(c)
	if err := c.Close(); err != nil {
		return cl, fmt.Errorf("decode call of an entity: %w", err)
	}
	return cl, nil
}

func (cl *Call) fields(c *pack.Codec) {
	pack.Text(c, &cl.Target)
	pack.Text(c, &cl.Operation)
	// Written only up to the last one that is set:
	pack.Number(c, &cl.HeldIn)
	c.Time(&cl.Since)
}

func callKey(a Address, taskID int32) []byte { return rows.NumberedKey(a, TableCalls, taskID) }

// ReadCall returns the operation that a decision of an instance called, or nil if its outcome
// is not awaited any more.
func ReadCall(r Reader, a Address, taskID int32) (*Call, error) {
	value, err := r.Get(callKey(a, taskID))
	if err != nil || value == nil {
		return nil, err
	}
	call, err := decodeCall(value)
	return &call, err
}

// ReadCalls calls fn with the awaited operations of an instance in the order of
// their decisions until it returns false.
func ReadCalls(r Reader, a Address, fn func(taskID int32, c Call) bool) error {
	return rows.ReadNumbered(r, a, TableCalls, decodeCall, fn)
}

// callerOf names a decision of the present execution to other instances.
func callerOf(a Address, r *Record, taskID int32) *history.ParentInstance {
	return &history.ParentInstance{Name: r.Name, Instance: a.ID, Execution: r.Execution, TaskID: taskID}
}

// signalMessage is the message for an operation without an answer.
func signalMessage(a Address, r *Record, b *history.EntityOperationSignaled) OutboxMessage {
	signal := *b
	signal.Target = ""
	return messageTo(a, r, b.Target, "", &signal)
}

// callEntity sends the call of an operation.
func callEntity(s Store, a Address, r *Record, taskID int32, b *history.EntityOperationCalled, fx *Effects) {
	r.Calls++
	sendCall(s, a, r, taskID, b, fx)
}

// holdCall notes a call that was decided in the given episode, for [sendHeldCalls].
func holdCall(s Store, a Address, r *Record, taskID int32, b *history.EntityOperationCalled, episode int64) {
	r.Calls++
	s.Set(callKey(a, taskID), Call{Target: b.Target, Operation: b.Operation, HeldIn: episode + 1}.Encode())
}

// sendHeldCalls sends the calls that were held back, in the order of their decisions.
func sendHeldCalls(s Store, a Address, r *Record, fx *Effects) error {
	if r.Calls == 0 {
		return nil
	}
	heldIn := make(map[int32]int64)
	err := ReadCalls(s, a, func(taskID int32, c Call) bool {
		if c.HeldIn != 0 {
			heldIn[taskID] = c.HeldIn
		}
		return true
	})
	if err != nil {
		return err
	}
	decided := heldDecisions[*history.EntityOperationCalled]{}
	for _, taskID := range slices.Sorted(maps.Keys(heldIn)) {
		b, err := decided.read(s, a, r, heldIn[taskID], taskID)
		if err != nil {
			return err
		}
		sendCall(s, a, r, taskID, b, fx)
	}
	return nil
}

func sendCall(s Store, a Address, r *Record, taskID int32, b *history.EntityOperationCalled, fx *Effects) {
	s.Set(callKey(a, taskID), Call{Target: b.Target, Operation: b.Operation, Since: fx.since}.Encode())
	call := *b
	call.Target, call.Caller = "", callerOf(a, r, taskID)
	fx.Sent = append(fx.Sent, messageTo(a, r, b.Target, "", &call))
}

// removeCall deletes the row of an awaited call, if it is there.
func removeCall(s Store, a Address, r *Record, taskID int32) error {
	return removeNumbered(s, callKey(a, taskID), &r.Calls)
}

// cancelCall stops waiting for a call. The operation still runs, unless it has run.
func cancelCall(s Store, a Address, r *Record, taskID int32, waiting []*InboxMessage, fx *Effects) error {
	if err := removeCall(s, a, r, taskID); err != nil {
		return err
	}
	return dropOutcome(s, a, r, taskID, waiting, fx)
}

// RefuseCall returns the answer to a caller whose operation a full entity refuses. waiting is how
// many operations wait for the entity already, and bytes is their size.
func RefuseCall(a Address, to *history.ParentInstance, waiting, bytes int64) OutboxMessage {
	return OutboxMessage{
		Hub: a.Hub, From: a.ID, To: to.Instance, ToExecution: to.Execution,
		Event: history.Event{ID: history.NoID, Body: &history.EntityOperationFailed{TaskID: to.TaskID, Failure: &history.Failure{
			Type: history.FailureFlooded, Message: fmt.Sprintf("entity %s refused the call: %d operations with %d bytes are waiting already", a.ID, waiting, bytes),
		}}},
	}
}

// releaseEntities is for the end of an execution: it deletes its awaited calls and leaves its
// critical sections.
func releaseEntities(s Store, a Address, r *Record, fx *Effects) error {
	if r.Calls > 0 {
		r.Calls = 0
		from := rows.Key(a, TableCalls, 0)
		if err := rows.DeleteAll(s, from, rows.PrefixEnd(from)); err != nil {
			return err
		}
	}
	if r.Sections == 0 {
		return nil
	}
	return removeAll(s, a, r, ReadSections, func(s Store, a Address, r *Record, taskID int32) error {
		return releaseLock(s, a, r, taskID, nil, fx)
	})
}
