package history

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// Episode is the outcome of one run of an orchestrator's code, from new events to the next
// wait.
type Episode struct {
	// Decided holds the decisions in order, each with its ID. If the execution ended, the
	// last one is an *[ExecutionCompleted].
	Decided []Event
	// CustomStatus is the custom status after the episode. Nil: there is none.
	CustomStatus Payload
	// Tags are the tags of the instance after the episode. Nil: the code has never changed
	// them. The map is not changed in place.
	Tags map[string]string
	// Awaits are the names of the external events that the code waits for after the
	// episode, sorted and without duplicates.
	Awaits []string
	// Buffered counts the external events that have arrived and that no wait has taken. After the end, it counts
	// all that the code has not seen.
	Buffered int
	// Untaken are the oldest of them, for people.
	Untaken []Untaken
	// Taken are the events with a trace that the code took during the episode.
	Taken []TakenEvent
	// Carried, Cancel and CarriedUpdates are only set if the execution continues as new.
	// The next execution gets them. Carried are the events that the code has not seen, in the
	// order in which they arrived.
	Carried []*EventRaised
	// Cancel is a request to end that the code has not seen.
	Cancel *ExecutionCancelRequested
	// CarriedUpdates are the updates that the code has not seen.
	CarriedUpdates []*UpdateRequested
	// EventsBefore says for each of the first CarriedUpdates how many of Carried have arrived before it. The other
	// updates follow all events.
	EventsBefore []int
	// CarriedAt says when each of [Episode.CarriedMessages] has arrived. It is empty under old rules.
	CarriedAt []time.Time
	// Updates are the names of the updates that the code handles, sorted and without
	// duplicates.
	Updates []string
	// Unrecorded are the updates among the arrived events that must not be recorded, in
	// their order. If the episode is [Episode.Paused], the events that the code has not reached are among them.
	// If it continues as new, so are the external events behind an update that the code has not reached, except under old
	// rules.
	Unrecorded []UnrecordedUpdate
	// Refused is true if the execution had exceeded a limit, and may now undo its steps.
	Refused bool
	// Worker is set if a worker has run the episode.
	Worker *WorkerState
	// Retries are the oldest steps that the code tries again after the episode.
	Retries []CodeRetry
	// Compared is true if the executor has compared the decisions with those that a rewind has kept. Then Repeats
	// has all that are the same as a [KeptDecision].
	Compared bool
	Repeats  []Repeat
	// Skipped are the newest events and updates that the execution has skipped, for people.
	Skipped []Untaken
	// Jitter has the timers among the decisions that may fire later, in their order.
	Jitter []TimerJitter
	// BufferedBytes is the payload of what Buffered counts.
	BufferedBytes int64
	// Published are the items that the code has added to streams in this episode, in their order. Those in Repeats
	// are not among them.
	Published []Published
	// UnseenResults counts the results with a [WriterNote] that arrived in this episode, but after the end of the code.
	UnseenResults int
	// Unread counts the events that waits have taken, but that the code has not looked at. OldestUnread lists them like
	// Untaken. After the end, Buffered has them.
	Unread       int
	OldestUnread []Untaken
	// Left are the events that Buffered and Unread count; nil if there are none, and at the end.
	Left *LeftEvents
	// Guarded gives a first episode [Note].Guarded if it has no step to carry that.
	Guarded bool
	// ToCheck are the newest steps that a person must check. InForce are open calls with an unclear attempt, and steps
	// that sagas would undo; they stay if the execution is ended without its code.
	// Neither is changed in place.
	ToCheck, InForce []StepToCheck
	// NextLocal is set if the episode has paused before an attempt of a local activity that a guard must allow.
	NextLocal *NextLocal
	// Unseen are the recorded events and updates that the code has not seen: those of this episode, and at the end
	// all. They are left out if none of them can move on to the next run. Except under old rules, an episode before the
	// end also has the unseen updates of earlier ones; see [MaxUnseenUpdates]. If more than [MaxUntaken] events are
	// unseen, each episode has all of them, unless it continues as new.
	Unseen Unseen
	// Backlog has the names with a large share of what Buffered counts, and then one entry without a name. It is empty
	// while little waits.
	Backlog []Untaken
	// Setup is set in the first episode of a run if its orchestrator declares a queue or tags.
	Setup *Setup
	// Release identifies the release of the user's code that has run the episode; 0: it is not known. The leader's node
	// sets it, and it is not sent.
	Release uint64
	// OnGoWorker is set with Release if that is the release of a Go worker.
	OnGoWorker bool
	// ReleaseName is the name of that release, if it has one. Both are also set beside an error that its code has caused.
	ReleaseName string
}

// TakenEvent is an external event that a wait of the code has taken. It is reported once,
// also if the code is replayed.
type TakenEvent struct {
	Number int // counts the events that arrived at the execution, from 0
	Name   string
	// Arrived is when this execution got the event. An event that was carried over when the
	// instance continued as new arrived at that time.
	Arrived time.Time
	Trace   Trace // the sender's
}

// UnrecordedUpdate is an update that arrived in an episode and does not become a part of the
// history.
type UnrecordedUpdate struct {
	// Index is the update's place among the events that arrived. 0 is the first event
	// after OrchestratorStarted.
	Index int
	// Failure is why the code refused the update. Nil: the code ended before it saw the
	// update. The next execution gets it, if there is one.
	Failure *Failure
}

// Completion returns the decision that ended the execution, or nil.
func (e Episode) Completion() *ExecutionCompleted {
	if n := len(e.Decided); n > 0 {
		if c, ok := e.Decided[n-1].Body.(*ExecutionCompleted); ok {
			return c
		}
	}
	return nil
}

// Empty reports whether there is nothing to record: the code decided and published nothing, and all that
// arrived were updates that it refused.
func (e Episode) Empty(arrived []Event) bool {
	return len(e.Decided) == 0 && len(e.Published)+len(e.Repeats) == 0 && len(e.Unrecorded) > 0 && len(e.Unrecorded) == len(arrived)-1
}

// publishingVersion stands before an episode that publishes. So a leader that does not know streams refuses the
// episode, and does not skip its items.
const publishingVersion = pack.Version + 1

// EncodeEpisode returns the form in which a node that ran an episode sends it to the
// leader.
func EncodeEpisode(e Episode) []byte {
	carried := EncodeEvents(e.carried())
	fields := pack.Count(8, len(e.Taken) > 0, e.Refused, len(e.Untaken) > 0, e.Worker != nil, len(e.Retries) > 0, e.Compared, len(e.Repeats) > 0, len(e.Skipped) > 0, len(e.Jitter) > 0, e.BufferedBytes > 0, len(e.Published) > 0, e.UnseenResults > 0, e.Unread > 0, e.Unread > 0, e.Left != nil, e.Guarded,
		len(e.ToCheck) > 0, len(e.InForce) > 0, e.NextLocal != nil, len(e.Unseen) > 0, len(e.Backlog) > 0, e.Setup != nil)
	c := pack.NewRecord(64+roomFor(e.Decided)+len(e.CustomStatus)+len(carried), fields)
	c.Next()
	decided := c.W.BeginRecord(1)
	writeEvents(c.W, e.Decided)
	c.W.EndRecord(decided)
	e.fields(c, &carried)
	data := c.W.Bytes()
	if len(e.Published) > 0 {
		data = append([]byte{publishingVersion}, data...)
	}
	return data
}

// EpisodeRecord returns the record in what [EncodeEpisode] wrote, for a check before it is decoded.
func EpisodeRecord(data []byte) []byte {
	if len(data) > 0 && data[0] == publishingVersion {
		return data[1:]
	}
	return data
}

// DecodeEpisode reads what [EncodeEpisode] wrote.
func DecodeEpisode(data []byte) (Episode, error) {
	c := pack.OpenRecord(EpisodeRecord(data))
	var e Episode
	var decided, carried []byte
	if c.Next() {
		decided = c.R.View() // the events copy what they keep
	}
	e.fields(c, &carried)
	err := c.Close()
	if err == nil {
		e.Decided, err = DecodeEvents(decided)
	}
	if err == nil {
		err = e.setCarried(carried)
	}
	if err != nil {
		return Episode{}, fmt.Errorf("decode episode: %w", err)
	}
	return e, nil
}

// fields writes or reads what follows the first field, the record of the decided events. The carried ones are encoded apart.
func (e *Episode) fields(c *pack.Codec, carried *[]byte) {
	pack.Binary(c, &e.CustomStatus)
	pack.Texts(c, &e.Awaits)
	pack.Number(c, &e.Buffered)
	pack.Binary(c, carried)
	pack.Texts(c, &e.Updates)
	list(c, &e.Unrecorded)
	changedTagsField(c, &e.Tags)
	list(c, &e.Taken)
	c.Bool(&e.Refused)
	list(c, &e.Untaken)
	pointer(c, &e.Worker)
	list(c, &e.Retries)
	c.Bool(&e.Compared)
	list(c, &e.Repeats)
	list(c, &e.Skipped)
	list(c, &e.Jitter)
	pack.Number(c, &e.BufferedBytes)
	list(c, &e.Published)
	pack.Number(c, &e.UnseenResults)
	pack.Number(c, &e.Unread)
	list(c, &e.OldestUnread)
	pointer(c, &e.Left)
	c.Bool(&e.Guarded)
	list(c, &e.ToCheck)
	list(c, &e.InForce)
	pointer(c, &e.NextLocal)
	pack.Binary(c, &e.Unseen)
	list(c, &e.Backlog)
	pointer(c, &e.Setup)
}

func (p *Published) fields(c *pack.Codec) {
	c.Array(2)
	pack.Text(c, &p.Stream)
	pack.Binary(c, &p.Value)
}

func (u *UnrecordedUpdate) fields(c *pack.Codec) {
	c.Array(2)
	pack.Number(c, &u.Index)
	pointer(c, &u.Failure)
}

func (t *TakenEvent) fields(c *pack.Codec) {
	c.Array(5)
	pack.Number(c, &t.Number)
	pack.Text(c, &t.Name)
	c.Time(&t.Arrived)
	pack.Text(c, &t.Trace.Parent)
	pack.Text(c, &t.Trace.State)
}

// CarriedMessages returns the carried events and updates, in the order in which the next execution gets them. Their
// times are zero if they are unknown.
func (e Episode) CarriedMessages() (all []Event) {
	updates := 0
	for i, event := range e.Carried {
		for ; updates < min(len(e.EventsBefore), len(e.CarriedUpdates)) && e.EventsBefore[updates] <= i; updates++ {
			all = append(all, Event{ID: NoID, Body: e.CarriedUpdates[updates]})
		}
		all = append(all, Event{ID: NoID, Body: event})
	}
	for _, u := range e.CarriedUpdates[updates:] {
		all = append(all, Event{ID: NoID, Body: u})
	}
	if len(e.CarriedAt) == len(all) {
		for i, at := range e.CarriedAt {
			all[i].Time = at
		}
	}
	return all
}

// Carry adds an event or an update behind those that the episode carries. It returns false for anything else.
func (e *Episode) Carry(message Body, arrived time.Time) bool {
	switch b := message.(type) {
	case *EventRaised:
		for len(e.EventsBefore) < len(e.CarriedUpdates) {
			e.EventsBefore = append(e.EventsBefore, len(e.Carried))
		}
		e.Carried = append(e.Carried, b)
	case *UpdateRequested:
		e.CarriedUpdates = append(e.CarriedUpdates, b)
	default:
		return false
	}
	if !arrived.IsZero() {
		e.CarriedAt = append(e.CarriedAt, arrived)
	}
	return true
}

// carried returns what the next execution gets, as events.
func (e *Episode) carried() []Event {
	events := e.CarriedMessages()
	if e.Cancel != nil {
		events = slices.Insert(events, len(e.Carried), Event{ID: NoID, Body: e.Cancel})
	}
	return events
}

// setCarried decodes the events that carried returned.
func (e *Episode) setCarried(data []byte) error {
	events, err := DecodeEvents(data)
	if err != nil {
		return err
	}
	for _, event := range events {
		if cancel, ok := event.Body.(*ExecutionCancelRequested); ok {
			e.Cancel = cancel
		} else if !e.Carry(event.Body, event.Time) {
			return fmt.Errorf("%w: %s is carried to the next execution", pack.ErrMalformed, Describe(event))
		}
	}
	return nil
}
