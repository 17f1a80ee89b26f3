package history

import (
	"fmt"

	"github.com/reprise-run/reprise/internal/pack"
)

type (
	// PlaceReleased decides that the run gives up its place in its queue, and goes on without one.
	PlaceReleased struct{}

	// PlaceRequested decides that the run wants its place back. [PlaceGranted] is the outcome.
	PlaceRequested struct{}

	// PlaceGranted arrives when the run has a place again.
	PlaceGranted struct{ TaskID int32 }

	// QueueMessage travels between a run and the owner of its queue. It is in no history and in no inbox.
	QueueMessage struct {
		Op     QueueOp
		Entry  QueueEntry // only a [QueueAsk] has limits
		Ticket Ticket

		// The next fields are those of a [QueueAsk].

		// MayRefuse allows a [QueueRefuse]. Without it, the run waits whatever the limits say.
		MayRefuse bool
		// Tentative is set if the instance does not exist yet. The owner answers at once, if need be with [QueueAccept].
		// It also marks the [QueueBook] of a starter, and the answer to that.
		Tentative bool
		// Returning is set if the run has given its place up. It goes before those that have not begun.
		Returning bool
		// OldLimits is set if the run was started earlier, or during a canary. Its limits count only if the queue has none
		// from code.
		OldLimits bool

		// Failure is the reason of a [QueueRefuse].
		Failure *Failure

		// Ordered is missing in messages that a release before 0.5 has written. Only with it are the next fields stored.
		Ordered bool
		// For is the run, if the message comes from the instance that starts it, or goes through that one.
		For InstanceID
		// Age is that of the run. An ask without one counts as the newest. In a probe and its echo, it names the round.
		// In a release, it names the booking.
		Age QueueAge
		// Again is set in the ask of a retry, a rewind or a fork. It displaces no run. In an echo, the owner tells
		// itself to go on with the bookings before Age.
		Again bool
		// Unconfirmed is set in an answer if the owner waits for a [QueueConfirm].
		Unconfirmed bool
		// Away is set in a release if the run goes on without its place.
		Away bool
		// Strays are set in a release that functions may outlast. It is a pointer so that messages can be compared.
		Strays *Strays
		// Prepared is when the code has made a start that was sent later, in nanoseconds since 1970; otherwise 0. Its
		// limits replace none that were declared since.
		Prepared int64
		// Frees is set in a grant if the queue has [QueueLimits].FreeWhileWaiting.
		Frees bool
		// Orchestrator is the [QueueGroup] of the run, in an ask or a booking. It is 0 below [SetupLevel].
		Orchestrator uint64
	}
)

// QueueAge orders the starts of a queue: a later one has a greater number. The owner takes it from its clock, in
// nanoseconds since 1970. 0: it is not known.
type QueueAge int64

// Ticket names one request of an instance for a place. An instance never uses a ticket twice.
type Ticket struct {
	Run    ExecutionID // with which the instance was started
	Number uint64
}

// QueueOp says what a [QueueMessage] is. The numbers are stored.
type QueueOp uint8

// The operations; see [QueueOp.ForOwner].
const (
	QueueAsk     QueueOp = 1  // the run wants a place
	QueueRelease QueueOp = 2  // it does not hold or want the place any more
	QueueGrant   QueueOp = 3  // it has a place
	QueueAccept  QueueOp = 4  // it waits for one
	QueueRefuse  QueueOp = 5  // it gets none, and the owner has forgotten the ticket
	QueueEvict   QueueOp = 6  // it is to be canceled, for a newer run
	QueueConfirm QueueOp = 7  // its start has succeeded, so it may displace others
	QueueProbe   QueueOp = 8  // the owner wants an echo from the run's partition
	QueueEcho    QueueOp = 9  // that partition's earlier releases have arrived
	QueueBook    QueueOp = 10 // the run will ask at its start time, which is the age
	QueueRefer   QueueOp = 11 // it must ask by itself; the owner keeps its position meanwhile

	// The next three have the name of an orchestrator in place of a key.

	QueueDeclare QueueOp = 12 // a partition has learned that the orchestrator declares the queue
	// QueueAnnounce tells each partition so. If the partition sends it on to itself, Age and Ticket.Run are the creation
	// time and the ID of the last pending run that it has looked at.
	QueueAnnounce  QueueOp = 13
	QueueAnnounced QueueOp = 14 // the earlier starts in that partition have asked
)

var queueOpNames = [...]string{"none", "ask", "release", "grant", "accept", "refuse", "evict", "confirm", "probe", "echo", "book", "refer",
	"declare", "announce", "announced"}

// String returns the name of the operation.
func (op QueueOp) String() string {
	if int(op) < len(queueOpNames) {
		return queueOpNames[op]
	}
	return fmt.Sprintf("op-%d", byte(op))
}

// ForOwner reports whether the message goes to the owner of the queue.
func (op QueueOp) ForOwner() bool {
	return op == QueueAsk || op == QueueRelease || op == QueueConfirm || op == QueueEcho || op == QueueBook || op == QueueDeclare || op == QueueAnnounced
}

// Types of the failures with which a run is not started.
const (
	// FailureQueueFull: its key has no free place, or too many runs wait.
	FailureQueueFull = "queue-full"
	// FailureNoQueue: nobody has declared its queue.
	FailureNoQueue = "no-queue"
	// FailureOwnPlace: it could wait for the place of an orchestration that waits for it.
	FailureOwnPlace = "own-place"
)

// Kind implements Body.
func (*PlaceReleased) Kind() Kind  { return KindPlaceReleased }
func (*PlaceRequested) Kind() Kind { return KindPlaceRequested }
func (*PlaceGranted) Kind() Kind   { return KindPlaceGranted }
func (*QueueMessage) Kind() Kind   { return KindQueueMessage }

func (*PlaceReleased) fields(c *pack.Codec)  { c.Array(0) }
func (*PlaceRequested) fields(c *pack.Codec) { c.Array(0) }

func (b *PlaceGranted) fields(c *pack.Codec) {
	c.Array(1)
	pack.Number(c, &b.TaskID)
}

func (b *QueueMessage) fields(c *pack.Codec) {
	c.Array(pack.Count(11, b.Ordered), 11, 12)
	pack.Number(c, &b.Op)
	pack.Text(c, &b.Entry.Queue)
	pack.Text(c, &b.Entry.Key)
	pointer(c, &b.Entry.Limits)
	pack.Text(c, &b.Ticket.Run)
	pack.Number(c, &b.Ticket.Number)
	c.Bool(&b.MayRefuse)
	c.Bool(&b.Tentative)
	c.Bool(&b.Returning)
	c.Bool(&b.OldLimits)
	pointer(c, &b.Failure)
	if !c.Next() {
		return
	}
	c.Array(pack.Count(8, b.Entry.Priority != 0, b.Frees, b.Orchestrator != 0), 8, 9, 10, 11)
	c.Bool(&b.Ordered)
	pack.Text(c, &b.For)
	pack.Number(c, &b.Age)
	c.Bool(&b.Again)
	c.Bool(&b.Unconfirmed)
	c.Bool(&b.Away)
	pointer(c, &b.Strays)
	pack.Number(c, &b.Prepared)
	pack.Number(c, &b.Entry.Priority)
	c.Bool(&b.Frees)
	pack.Number(c, &b.Orchestrator)
}

func (*PlaceReleased) describe(*line)    {}
func (*PlaceRequested) describe(*line)   {}
func (b *PlaceGranted) describe(l *line) { l.id(b.TaskID) }

func (b *QueueMessage) describe(l *line) {
	b.Entry.describe(l.word(b.Op.String()))
	l.flag("may-refuse", b.MayRefuse).flag("tentative", b.Tentative).flag("returning", b.Returning).flag("frees", b.Frees).failure(b.Failure)
	l.quoted("for", string(b.For))
}
