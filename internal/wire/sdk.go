package wire

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// SDKHistory turns the events of one execution into what a Durable Task SDK expects. Reprise knows each
// decision by one growing number. SDKs give operations and critical sections names of their own, and Python
// uses the number of a failed action again. A [durabletask.ActionNote] in the event keeps these.
type SDKHistory struct {
	Instance history.InstanceID

	notes  map[int32]*durabletask.ActionNote // by decision
	timers map[int32]time.Time               // the times of those that have not fired
}

// Next returns the wire form of the next event. It returns nil for events that only Reprise has, because SDKs
// fail on unknown events.
func (h *SDKHistory) Next(e history.Event) (*durabletask.HistoryEvent, error) {
	if e.Body.Kind() >= history.KindTimerCanceled {
		return nil, nil
	}
	if e.HasNote() {
		_, _, size := protowire.ConsumeField(e.Extra)
		if size < 0 {
			return nil, fmt.Errorf("skip the note of event %d: %w", e.ID, protowire.ParseError(size))
		}
		e.Extra = e.Extra[size:]
	}
	if e.ID != history.NoID && len(e.Extra) > 0 {
		note := &durabletask.ActionNote{}
		if err := proto.Unmarshal(e.Extra, note); err != nil {
			return nil, fmt.Errorf("decode the note of event %d: %w", e.ID, err)
		}
		if h.notes == nil {
			h.notes = make(map[int32]*durabletask.ActionNote)
		}
		h.notes[e.ID], e.Extra = note, unknown(note)
	}
	e.Body = h.unrounded(e)
	m, err := FromEvent(e, h.Instance)
	if err != nil {
		return nil, err
	}
	about := e.ID
	if decision, ok := history.OutcomeOf(e.Body); ok {
		about = decision
	}
	if note := h.notes[about]; note != nil {
		if !h.IsAction(about) {
			return nil, nil
		}
		m.EventId = h.ActionID(e.ID)
		useNote(m, h.ActionID(about), note)
	}
	return m, nil
}

// unrounded returns the body of an event as the code expects it. The timer of a worker fires at the next whole
// millisecond, but its event names the time that the code has asked for.
func (h *SDKHistory) unrounded(e history.Event) history.Body {
	switch b := e.Body.(type) {
	case *history.TimerCreated:
		if h.timers == nil {
			h.timers = make(map[int32]time.Time)
		}
		h.timers[e.ID] = b.FireAt
	case *history.TimerFired:
		asked := h.timers[b.TimerID]
		delete(h.timers, b.TimerID)
		if asked.Add(time.Millisecond - 1).Truncate(time.Millisecond).Equal(b.FireAt) { // unless a rewind has moved it
			return &history.TimerFired{TimerID: b.TimerID, FireAt: asked, NotBegun: b.NotBegun}
		}
	}
	return e.Body
}

// ActionID returns the number by which the SDK knows a decision.
func (h *SDKHistory) ActionID(decision int32) int32 {
	if note := h.notes[decision]; note != nil && note.Id != nil {
		return note.GetId()
	}
	return decision
}

// IsAction reports whether a decision records an action of the SDK. The server adds the others.
func (h *SDKHistory) IsAction(decision int32) bool { return h.ActionID(decision) != history.NoID }

// useNote gives a decision, or its outcome, the names that the SDK has chosen.
func useNote(m *durabletask.HistoryEvent, action int32, note *durabletask.ActionNote) {
	rename := func(id *string) { *id = cmp.Or(note.GetRequestId(), *id) }
	switch t := m.GetEventType().(type) {
	case *durabletask.HistoryEvent_TaskCompleted:
		t.TaskCompleted.TaskScheduledId = action
	case *durabletask.HistoryEvent_TaskFailed:
		t.TaskFailed.TaskScheduledId = action
	case *durabletask.HistoryEvent_SubOrchestrationInstanceCompleted:
		t.SubOrchestrationInstanceCompleted.TaskScheduledId = action
	case *durabletask.HistoryEvent_SubOrchestrationInstanceFailed:
		t.SubOrchestrationInstanceFailed.TaskScheduledId = action
	case *durabletask.HistoryEvent_TimerFired:
		t.TimerFired.TimerId = action
	case *durabletask.HistoryEvent_EntityOperationSignaled:
		rename(&t.EntityOperationSignaled.RequestId)
	case *durabletask.HistoryEvent_EntityOperationCalled:
		rename(&t.EntityOperationCalled.RequestId)
	case *durabletask.HistoryEvent_EntityOperationCompleted:
		rename(&t.EntityOperationCompleted.RequestId)
	case *durabletask.HistoryEvent_EntityOperationFailed:
		rename(&t.EntityOperationFailed.RequestId)
	case *durabletask.HistoryEvent_EntityLockRequested:
		rename(&t.EntityLockRequested.CriticalSectionId)
	case *durabletask.HistoryEvent_EntityLockGranted:
		rename(&t.EntityLockGranted.CriticalSectionId)
	case *durabletask.HistoryEvent_EntityUnlockSent:
		rename(&t.EntityUnlockSent.CriticalSectionId)
		t.EntityUnlockSent.TargetInstanceId = FromText(note.GetTarget())
	}
}
