package history

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// Some of these bodies are decisions of a sender and then arrive at an entity. The event
// that arrives has no ID.
type (
	// EntityOperationSignaled decides that an entity is to run an operation without an
	// answer.
	EntityOperationSignaled struct {
		Target    InstanceID // empty at the entity itself
		Operation string
		Input     Payload
		// ScheduledTime is when the entity may run the operation. Zero: at once.
		ScheduledTime time.Time
		Trace         Trace
	}

	// EntityOperationCalled decides that an entity is to run an operation and to answer.
	EntityOperationCalled struct {
		Target    InstanceID // empty at the entity itself
		Operation string
		Input     Payload
		// Section is the ID of the caller's EntityLockRequested decision if the call is made
		// inside that critical section. Otherwise it is [NoID].
		Section int32
		Trace   Trace
		// Caller is where the answer goes. It is only set at the entity.
		Caller *ParentInstance
		// Request and Sent identify the request of a client, which gets the answer. Then Caller
		// is nil. They are only set at the entity.
		Request string
		Sent    time.Time
	}

	// EntityOperationCompleted arrives when a called operation returned a result.
	EntityOperationCompleted struct {
		TaskID int32
		Result Payload
	}

	// EntityOperationFailed arrives when a called operation failed.
	EntityOperationFailed struct {
		TaskID  int32
		Failure *Failure
	}

	// EntityOperationCanceled decides that the outcome of a called operation is not needed
	// any more. The operation may still run.
	EntityOperationCanceled struct{ TaskID int32 }

	// EntityLockRequested decides to enter a critical section over entities. The request
	// arrives at one entity after the other.
	EntityLockRequested struct {
		// LockSet are the entities, without duplicates, sorted by the bytes of their IDs.
		// It is empty at an entity.
		LockSet []InstanceID
		// Holder is the decision that asks for the lock. It is only set at the entity.
		Holder *ParentInstance
	}

	// EntityLockGranted arrives at the partition of the section's holder each time an
	// entity is locked. The holder itself gets it when all entities are locked.
	EntityLockGranted struct{ TaskID int32 }

	// EntityUnlockSent decides to leave a critical section, or not to enter it any more.
	// It arrives at every entity that was asked for its lock.
	EntityUnlockSent struct {
		TaskID int32 // of the EntityLockRequested decision
		// Holder is the decision that held the lock or asked for it. It is only set at
		// the entity.
		Holder *ParentInstance
	}
)

// MaxLockSet is how many entities one critical section may lock.
const MaxLockSet = 256

// Kind implements Body.
func (*EntityOperationSignaled) Kind() Kind  { return KindEntityOperationSignaled }
func (*EntityOperationCalled) Kind() Kind    { return KindEntityOperationCalled }
func (*EntityOperationCompleted) Kind() Kind { return KindEntityOperationCompleted }
func (*EntityOperationFailed) Kind() Kind    { return KindEntityOperationFailed }
func (*EntityOperationCanceled) Kind() Kind  { return KindEntityOperationCanceled }
func (*EntityLockRequested) Kind() Kind      { return KindEntityLockRequested }
func (*EntityLockGranted) Kind() Kind        { return KindEntityLockGranted }
func (*EntityUnlockSent) Kind() Kind         { return KindEntityUnlockSent }

func (b *EntityOperationSignaled) fields(c *pack.Codec) {
	c.Array(pack.Count(5, b.Trace.State != ""), 5, 6)
	pack.Text(c, &b.Target)
	pack.Text(c, &b.Operation)
	pack.Binary(c, &b.Input)
	c.Time(&b.ScheduledTime)
	pack.Text(c, &b.Trace.Parent)
	pack.Text(c, &b.Trace.State)
}

func (b *EntityOperationCalled) fields(c *pack.Codec) {
	c.Array(pack.Count(6, b.Trace.State != "", b.Request != "", b.Request != ""), 6, 7, 9)
	pack.Text(c, &b.Target)
	pack.Text(c, &b.Operation)
	pack.Binary(c, &b.Input)
	pack.Number(c, &b.Section)
	pack.Text(c, &b.Trace.Parent)
	pointer(c, &b.Caller)
	pack.Text(c, &b.Trace.State)
	pack.Text(c, &b.Request)
	c.Time(&b.Sent)
}

func (b *EntityOperationCompleted) fields(c *pack.Codec) {
	c.Array(2)
	pack.Number(c, &b.TaskID)
	pack.Binary(c, &b.Result)
}

func (b *EntityOperationFailed) fields(c *pack.Codec) {
	c.Array(2)
	pack.Number(c, &b.TaskID)
	pointer(c, &b.Failure)
}

func (b *EntityOperationCanceled) fields(c *pack.Codec) {
	c.Array(1)
	pack.Number(c, &b.TaskID)
}

func (b *EntityLockRequested) fields(c *pack.Codec) {
	c.Array(2)
	pack.Texts(c, &b.LockSet)
	pointer(c, &b.Holder)
}

func (b *EntityLockGranted) fields(c *pack.Codec) {
	c.Array(1)
	pack.Number(c, &b.TaskID)
}

func (b *EntityUnlockSent) fields(c *pack.Codec) {
	c.Array(2)
	pack.Number(c, &b.TaskID)
	pointer(c, &b.Holder)
}

func (b *EntityOperationSignaled) describe(l *line) {
	l.quoted("", b.Operation).quoted("entity", string(b.Target)).payload("input", b.Input).time("scheduled", b.ScheduledTime)
}

func (b *EntityOperationCalled) describe(l *line) {
	l.quoted("", b.Operation).quoted("entity", string(b.Target)).payload("input", b.Input)
	if b.Section != NoID {
		l.word(fmt.Sprintf("section=#%d", b.Section))
	}
	l.parent("caller", b.Caller)
	l.quoted("request", b.Request)
}

func (b *EntityOperationCompleted) describe(l *line) { l.id(b.TaskID).payload("result", b.Result) }
func (b *EntityOperationFailed) describe(l *line)    { l.id(b.TaskID).failure(b.Failure) }
func (b *EntityOperationCanceled) describe(l *line)  { l.id(b.TaskID) }

func (b *EntityLockRequested) describe(l *line) {
	for _, id := range b.LockSet {
		l.quoted("", string(id))
	}
	l.parent("holder", b.Holder)
}

func (b *EntityLockGranted) describe(l *line) { l.id(b.TaskID) }
func (b *EntityUnlockSent) describe(l *line)  { l.id(b.TaskID).parent("holder", b.Holder) }
