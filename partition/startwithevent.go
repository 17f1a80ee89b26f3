package partition

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
)

// An orchestration starts a run and sends it an event with one message: the start, with the event in its note. For an
// open run, the two change places, because the start is still needed if the run ends first; see nextrun.go.

// sendEvent carries out the decision to send an event. keep is [OutboxMessage].KeepDropped.
func sendEvent(s Store, a Address, r *Record, e history.Event, keep bool, fx *Effects) error {
	sent := e.Body.(*history.EventSent)
	raised := &history.EventRaised{Name: sent.Name, Input: sent.Input, Trace: sent.Trace, Tags: sent.Tags}
	child, err := StartOfEvent(e)
	if child == nil {
		fx.Sent = append(fx.Sent, messageTo(a, r, sent.Instance, "", raised))
		fx.Sent[len(fx.Sent)-1].KeepDropped = keep
		return err
	}
	if err := startChild(s, a, r, history.Event{ID: e.ID, Body: child}, r.Episodes, fx); err != nil {
		return err
	}
	start := &fx.Sent[len(fx.Sent)-1]
	start.Event.Extra, start.KeepDropped = history.Note{With: raised}.Extra(), keep
	return nil
}

// StartOfEvent returns the start that comes with the decision to send an event, or nil.
func StartOfEvent(e history.Event) (*history.SubOrchestrationInstanceCreated, error) {
	sent, ok := e.Body.(*history.EventSent)
	if !ok {
		return nil, nil
	}
	note, err := e.Note()
	if note.With == nil {
		return nil, err
	}
	child, ok := note.With.(*history.SubOrchestrationInstanceCreated)
	if !ok || !child.Detached || child.TellEnd != "" || child.Instance != sent.Instance {
		return nil, fmt.Errorf("event %q comes with something else than a detached start of its receiver", sent.Name)
	}
	return child, nil
}

// startBytes returns the size of the start that an event or an update has in its note.
func startBytes(e history.Event) int {
	if e.HasNote() && (e.Body.Kind() == history.KindEventRaised || e.Body.Kind() == history.KindUpdateRequested) {
		return len(e.Extra)
	}
	return 0
}

// HasStart reports whether the message is an event or an update that can start the next run.
func (m *InboxMessage) HasStart() bool { return m.omittedStart+startBytes(m.Event) > 0 }

// Start returns that start for the time now. The payload must not be omitted.
func (m *InboxMessage) Start(now time.Time) (*history.ExecutionStarted, error) {
	note, err := m.Event.Note()
	if err != nil {
		return nil, err
	}
	started, ok := note.With.(*history.ExecutionStarted)
	if !ok {
		return nil, fmt.Errorf("the note of %s has no start", history.Describe(m.Event))
	}
	if note.Timeout > 0 {
		started.Deadline = now.Add(max(started.ScheduledStart.Sub(now), 0)).Add(note.Timeout)
	}
	return started, nil
}

// Recorded returns the message without its start.
func (m *InboxMessage) Recorded() history.Event {
	e := m.Event
	if m.HasStart() {
		e.Extra = nil
	}
	return e
}
