package history

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strconv"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// Note is what an event says for sagas, rewinds and forks. The code never sees it. It stands in [Event].Extra, which
// older programs pass on, so they can still run the execution.
//
// A note on [ExecutionCompleted] says that no decision before it lacks its note.
type Note struct {
	// Undo is set on a decision with which a saga undoes a step.
	Undo *UndoNote
	// Local is set on a [LocalTaskRun].
	Local *LocalNote
	// Strays is set on the outcome of a sub-orchestration. It is also set on the success of an activity
	// whose earlier attempt may still run, and on a rewind that goes on with a local attempt which may have begun.
	Strays []Stray
	// InSaga is set on the decision for a child if a saga has begun a step before, and on the message that starts any
	// awaited child. Only release 0.6 reads it.
	InSaga bool
	// QueueAge is set on the failure of a child in a queue, and on the decision that retries it.
	QueueAge QueueAge
	// Asked is set on the message with a start if its sender has asked for the place.
	Asked bool
	// MoreEvents is set on the [OrchestratorStarted] after a look, if not all events have fit. It is not recorded.
	MoreEvents bool
	// Writer is set on the result of an attempt that has written to streams.
	Writer *WriterNote
	// With is the start that comes with an event or an update, or the event that comes with a start.
	With Body
	// Timeout is that of such a start. It counts from when the start is carried out.
	Timeout time.Duration
	// Moved is set beside the start of an event that has come from the run before.
	Moved bool
	// Left is set on a recorded [OrchestratorStarted]. It is that of the [Episode].
	Left *LeftEvents
	// Timer is the name that the code has given to a [TimerCreated].
	Timer string
	// Caller is set on the message with the start of a child: the [Episode].Release that has started it.
	Caller uint64
	// Home names that release, if the parent runs on a Go worker, and not under old rules.
	Home string
	// ClockRead is the position in the history, from 1, of the episode that has last read the clock. It is set on the
	// first step, message or end after that, for release 0.6. In a run with a [Seed], it is set on each later timer of the code.
	ClockRead int64
	// Recalled is set on a decision whose input a replay needs, for a retry or an undo, or because a sum cannot stand for
	// it. Go code sets it only for a large one.
	Recalled bool
	// Begins is set on the pause before a local activity. It has only the input.
	Begins *LocalNote
	// Unclear is set on the message with which a rewound parent wants a child again. It is the run that the parent has
	// had for this step, if that may have acted.
	Unclear ExecutionID
	// Guarded makes a node of release 0.6 refuse a fork, as this release does for every run. It is set on the first step
	// or message, on a failed end, and on the [OrchestratorStarted] of a first episode without a step. Releases up to 0.6
	// have also set it on an undo, on an activity with AtMostOnce, and on the first step or message after a step has
	// failed or was canceled.
	Guarded bool
	// GaveUp is set on a failed end if the code has needed further episodes or steps to end its work. It is the position
	// of the episode in which it failed, like ClockRead.
	GaveUp int64
	// Releases is set on the outcome of a sub-orchestration: the named releases that have worked for it. On a recorded
	// [OrchestratorStarted], it has the one that has run the local activities of the episode.
	Releases []string
	// Refuses is set on an [UpdateCompleted] if the code has never taken the update, also not before a rewind. No rewind
	// takes that reply back.
	Refuses bool
	// Published is set on a recorded [OrchestratorStarted], except under old rules. It has the items that the episode has
	// published, and those from before a rewind that it has repeated.
	Published []ItemSpan
	// Returned is set on an [OrchestratorStarted], and is not recorded. So many events behind it are those that a rewind
	// has put back into the inbox. Again is set on an old outcome that the code gets later, and on a pause of code that
	// either has woken. Both are only set if the rewind has kept items of streams.
	Returned int
	Again    bool
	// Unseen is set instead of Again on an outcome that had arrived before the rewind, but not reached the code.
	Unseen bool
	// Unlisted is set on a [TaskScheduled] that the leader does not add to the steps to check at a forced end: its effect
	// does not matter, or [Episode].InForce only counts it.
	Unlisted bool
	// Overdue is set on a [TimerCreated] whose time had passed by that much.
	Overdue time.Duration
	// Overrun is set on the [ExecutionCancelRequested] for a run that has exceeded a limit.
	Overrun bool
	// Changed is set on the result of an operation in a critical section if it has changed the state of its entity.
	// Entities of other SDKs, and of Go code up to release 0.6, do not tell.
	Changed bool
	// Generated is set on the message with the start of a child whose ID no instance has had before.
	Generated bool
	// Key is the end of an activity's idempotency key after a rewind, for its undo. It is set on the first decision of a
	// saga's step that has no [StepKey], and on an outcome that an operator has taken from another step.
	Key string
	// FromOutside is set on a [TaskCompleted] whose result a client has sent, by a token or by hand.
	FromOutside bool
	// Once is set on the decision to start a child with a chosen ID, unless that repeats an earlier start on purpose. The
	// message with the start then has Run, the [ExecutionID.Short] of the execution with which the parent was started.
	Once bool
	Run  uint64
	// ReadOnly is set on the result of an operation by a Go worker if it has neither changed the state nor sent anything.
	ReadOnly bool
	// Ancestors is set on the message with the start of a grandchild: some orchestrations above its parent.
	Ancestors []InstanceID
	// Overtaken is set on an [OrchestratorStarted] whose one outcome has come after events that are still in the inbox. In the
	// episode of a rewind, it counts all stored events instead.
	Overtaken []EventCount
	// KeyRead is [Attempt].KeyRead for the [LocalTaskRun] of a saga's step, and for an outcome that a rewind has kept.
	KeyRead bool
	// SinceTry is set on the [TimerCreated] of a back-off, in a run with a [Seed]. It is how much lower the ID of the
	// failed try is. For a local activity, it leads to the decision with which the call began.
	SinceTry int32
	// Adoption is set on a decision for a child that exists, and on the [ExecutionRewound] that is sent and recorded for it.
	Adoption *Adoption
	// LeftNothing is set on the failed end of a child if no effect of that execution is in force. It is set on the outcome
	// for the parent if that holds for the whole run.
	LeftNothing bool

	// The other fields are for [ExecutionRewound].

	Undone Undone
	// Guard is set for a rewind, unless an older release has made it without one. It is also set on
	// the first [OrchestratorStarted] after further decisions.
	Guard *Guard
	// Point is set on the message with which a rewound parent wants a child again, if that goes back to a point.
	Point *ChildPoint
	// Removed are the steps that the rewind has taken out of the history, oldest first, and the earlier rewinds
	// between them. MoreRemoved counts those for which there was no room.
	Removed     []RemovedStep
	MoreRemoved int
	// Times are those of the episodes that this rewind and earlier ones have removed, up to [MaxRewoundTimes].
	Times []EpisodeTime
	// RefusedUpdates are the updates before this event whose refusals the history has lost, oldest first. The code does
	// not get them.
	RefusedUpdates []UpdateNumber
	// LostKeys has the bytes of each [StepKey] that the history has lost. If there are more than [MaxLostKeys], it is
	// empty, and MoreLostKeys is set.
	LostKeys     []byte
	MoreLostKeys bool
	// Reset are the timers before this event that start from zero, by this rewind or by one whose event it has removed.
	Reset []TimerID
}

// LeftNothingLevel is the format level from which [Note].LeftNothing is set. Release 0.6 would undo the child on replay.
const LeftNothingLevel = 8

// TimerID is the ID of a [TimerCreated].
type TimerID int32

func (id *TimerID) fields(c *pack.Codec) {
	c.Array(1)
	pack.Number(c, id)
}

// SagaAbove is how release 0.6 tells a child of a saga above it. It is never recorded, and this release ignores it.
type SagaAbove struct {
	Episode  int64
	Decision int32
}

// Kind implements [Body].
func (*SagaAbove) Kind() Kind { return KindSagaAbove }

func (b *SagaAbove) fields(c *pack.Codec) {
	c.Array(2)
	pack.Number(c, &b.Episode)
	pack.Number(c, &b.Decision)
}

func (*SagaAbove) describe(*line) {}

// MaxRewoundTimes bounds [Note].Times.
const MaxRewoundTimes = 500_000

// EpisodeTime is the time that the code has had in an episode.
type EpisodeTime struct{ time.Time }

func (t *EpisodeTime) fields(c *pack.Codec) {
	c.Array(1)
	c.Time(&t.Time)
}

// UndoNote says what a decision undoes.
type UndoNote struct {
	Step string // for people
	// Tries are the decisions of the step. There are none for a function of Saga.OnFailure.
	Tries []int32
	// Since is the first decision after the saga began to undo its steps.
	Since int32
	// DatedFrom is the first decision whose input may have another time in it if the step is redone.
	DatedFrom int32
	// AfterPanic is true if the saga undoes its steps because of a panic.
	AfterPanic bool
	// OwnKeys is that of the saga: the step cannot be redone.
	OwnKeys bool
}

// LocalNote says to which call an attempt of a local activity belongs.
type LocalNote struct {
	SinceFirst int32 // how many IDs ago the call began
	// Input is set in the first attempt. If Digest names a hash function, Input is the hash of a large one.
	Input  Payload
	Digest string
	// Key is the end of the idempotency key, if it is not the [TaskKey] of the call's first decision.
	Key string
	// Settled is true if the attempt did not run, but got a failure from before a rewind.
	Settled bool
}

// WriterNote names the items that become final when the code gets a result.
type WriterNote struct {
	Task    int64 // as in [StreamItem]
	Streams []string
}

func (w *WriterNote) fields(c *pack.Codec) {
	c.Array(2)
	pack.Number(c, &w.Task)
	pack.Texts(c, &w.Streams)
}

// ItemSpan names Count items in one stored row of a stream, from its item From on.
type ItemSpan struct {
	Stream           string
	Row, From, Count int64
}

func (s *ItemSpan) fields(c *pack.Codec) {
	c.Array(4)
	pack.Text(c, &s.Stream)
	pack.Number(c, &s.Row)
	pack.Number(c, &s.From)
	pack.Number(c, &s.Count)
}

// RemovedStep is a decision with its outcome. Both lack their options, and large payloads.
type RemovedStep struct {
	Event
	Outcome *Event // nil: none has arrived
	// Undoes names the step of a saga that this one undid.
	Undoes string
}

// SagaQuery is a query that all Go orchestrators answer. It returns true if a saga of the execution has got a step or a
// function to undo.
const SagaQuery = "reprise.saga"

// TaskKey returns the part of an idempotency key that follows the instance.
func TaskKey(e ExecutionID, decision int32) string {
	return string(e) + "/" + strconv.Itoa(int(decision))
}

// noteTag begins the field 50100 of a protobuf message, with the type bytes.
var noteTag = binary.AppendUvarint(nil, 50100<<3|2)

// HasNote reports whether the event has a note.
func (e Event) HasNote() bool { return bytes.HasPrefix(e.Extra, noteTag) }

// ExtraBehindNote returns Extra without the note and the [Build]. It returns nil if the note is cut off.
func (e Event) ExtraBehindNote() []byte {
	_, rest, _ := e.cutNote()
	_, rest = cutBuild(rest)
	return rest
}

func (e Event) cutNote() (note, rest []byte, ok bool) {
	field, has := bytes.CutPrefix(e.Extra, noteTag)
	if !has {
		return nil, e.Extra, true
	}
	size, read := binary.Uvarint(field)
	if read <= 0 || size > uint64(len(field)-read) {
		return nil, nil, false
	}
	return field[read:][:size], field[read:][size:], true
}

// Note returns the note of the event, or the zero value. Other fields may follow it in Extra.
func (e Event) Note() (n Note, err error) {
	if !e.HasNote() {
		return n, nil
	}
	record, _, ok := e.cutNote()
	if !ok {
		return n, fmt.Errorf("decode the note of event %d: %w", e.ID, pack.ErrMalformed)
	}
	c := pack.OpenRecord(record)
	n.fields(c)
	if err := c.Close(); err != nil {
		return Note{}, fmt.Errorf("decode the note of event %d: %w", e.ID, err)
	}
	return n, nil
}

// Extra returns the note as [Event].Extra.
func (n Note) Extra() []byte {
	c := pack.NewRecord(64, pack.Count(1, n.Local != nil, n.Undone != "", len(n.Removed) > 0, n.MoreRemoved > 0, len(n.Strays) > 0, len(n.Times) > 0, n.InSaga,
		n.QueueAge != 0, n.Asked, n.MoreEvents, n.Writer != nil, n.With != nil, n.Left != nil, n.Timer != "", n.Caller != 0, n.ClockRead != 0,
		n.Recalled, n.Begins != nil, n.Unclear != "", n.Guarded, n.GaveUp != 0, n.Guard != nil, n.Timeout != 0, len(n.Releases) > 0, n.Moved, n.Home != "",
		n.Refuses, len(n.RefusedUpdates) > 0, len(n.Published) > 0, n.Returned > 0, n.Again, n.Unlisted, n.Overdue > 0, n.Overrun, n.Changed,
		n.Generated, n.Key != "", len(n.LostKeys) > 0, n.MoreLostKeys, n.FromOutside, n.Once, n.Run != 0, n.ReadOnly, len(n.Ancestors) > 0,
		len(n.Overtaken) > 0, n.KeyRead, n.Point != nil, len(n.Reset) > 0, n.Unseen, n.SinceTry != 0, n.Adoption != nil, n.LeftNothing))
	n.fields(c)
	record := c.W.Bytes()
	field := append(make([]byte, 0, 8+len(record)), noteTag...)
	return append(binary.AppendUvarint(field, uint64(len(record))), record...)
}

func (n *Note) fields(c *pack.Codec) {
	pointer(c, &n.Undo)
	pointer(c, &n.Local)
	pack.Text(c, &n.Undone)
	list(c, &n.Removed)
	pack.Number(c, &n.MoreRemoved)
	list(c, &n.Strays)
	list(c, &n.Times)
	c.Bool(&n.InSaga)
	pack.Number(c, &n.QueueAge)
	c.Bool(&n.Asked)
	c.Bool(&n.MoreEvents)
	pointer(c, &n.Writer)
	bodyField(c, &n.With)
	pointer(c, &n.Left)
	pack.Text(c, &n.Timer)
	pack.Number(c, &n.Caller)
	pack.Number(c, &n.ClockRead)
	c.Bool(&n.Recalled)
	pointer(c, &n.Begins)
	pack.Text(c, &n.Unclear)
	c.Bool(&n.Guarded)
	pack.Number(c, &n.GaveUp)
	pointer(c, &n.Guard)
	pack.Number(c, &n.Timeout)
	pack.Texts(c, &n.Releases)
	c.Bool(&n.Moved)
	pack.Text(c, &n.Home)
	c.Bool(&n.Refuses)
	list(c, &n.RefusedUpdates)
	list(c, &n.Published)
	pack.Number(c, &n.Returned)
	c.Bool(&n.Again)
	c.Bool(&n.Unlisted)
	pack.Number(c, &n.Overdue)
	c.Bool(&n.Overrun)
	c.Bool(&n.Changed)
	c.Bool(&n.Generated)
	pack.Text(c, &n.Key)
	pack.Binary(c, &n.LostKeys)
	c.Bool(&n.MoreLostKeys)
	c.Bool(&n.FromOutside)
	c.Bool(&n.Once)
	pack.Number(c, &n.Run)
	c.Bool(&n.ReadOnly)
	pack.Texts(c, &n.Ancestors)
	list(c, &n.Overtaken)
	c.Bool(&n.KeyRead)
	pointer(c, &n.Point)
	list(c, &n.Reset)
	c.Bool(&n.Unseen)
	pack.Number(c, &n.SinceTry)
	pointer(c, &n.Adoption)
	c.Bool(&n.LeftNothing)
}

// bodyField stores a body that may be nil.
func bodyField(c *pack.Codec, body *Body) {
	var data []byte
	if *body != nil {
		data = EncodeEvents([]Event{{ID: NoID, Body: *body}})
	}
	if pack.Binary(c, &data); c.W != nil || len(data) == 0 {
		return
	}
	switch events, err := DecodeEvents(data); {
	case err != nil:
		c.R.Fail(err.Error())
	case len(events) != 1:
		c.R.Fail("want one event")
	default:
		*body = events[0].Body
	}
}

func (u *UndoNote) fields(c *pack.Codec) {
	c.Array(6)
	pack.Text(c, &u.Step)
	pack.Number(c, &u.Since)
	pack.Number(c, &u.DatedFrom)
	c.Bool(&u.AfterPanic)
	c.Bool(&u.OwnKeys)
	if c.W != nil {
		c.W.Array(len(u.Tries))
		for _, id := range u.Tries {
			c.W.Int(int64(id))
		}
		return
	}
	for n := c.R.Array(); n > 0 && c.R.Err() == nil; n-- {
		u.Tries = append(u.Tries, int32(c.R.Int()))
	}
}

func (l *LocalNote) fields(c *pack.Codec) {
	c.Array(pack.Count(2, l.Digest != "", l.Key != "", l.Settled), 2, 3, 4, 5)
	pack.Number(c, &l.SinceFirst)
	pack.Binary(c, &l.Input)
	pack.Text(c, &l.Digest)
	pack.Text(c, &l.Key)
	c.Bool(&l.Settled)
}

// Events returns the decision, and the outcome if there is one.
func (s RemovedStep) Events() []Event {
	if s.Outcome == nil {
		return []Event{s.Event}
	}
	return []Event{s.Event, *s.Outcome}
}

func (s *RemovedStep) fields(c *pack.Codec) {
	c.Array(2)
	pack.Text(c, &s.Undoes)
	if c.W != nil {
		c.W.Binary(EncodeEvents(s.Events()))
		return
	}
	switch events, err := DecodeEvents(c.R.Binary()); {
	case err != nil:
		c.R.Fail(err.Error())
	case len(events) == 1:
		s.Event = events[0]
	case len(events) == 2:
		s.Event, s.Outcome = events[0], &events[1]
	default:
		c.R.Fail("a removed step must have one event or two")
	}
}
