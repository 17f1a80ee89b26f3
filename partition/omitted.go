package partition

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A turn must know all messages that wait, but needs only the payloads of those that it takes. So a stored message
// may wait in memory without its payload.

// maxWaitingPayload is the longest payload that is not worth reading again.
const maxWaitingPayload = 512

// PayloadBytes returns the size of the message's payload, also if that is omitted.
func (m *InboxMessage) PayloadBytes() int {
	return m.omitted + startBytes(m.Event) + len(history.PayloadOf(m.Event.Body))
}

// OmitPayload lets go of the payload if the message is stored. A turn can take the message only after
// [RestorePayload].
func (m *InboxMessage) OmitPayload() {
	if n := m.PayloadBytes() - m.omitted; m.Number != 0 && n > maxWaitingPayload {
		if body := withoutPayload(m.Event.Body); body != nil {
			m.omittedStart = startBytes(m.Event)
			m.Event = m.Recorded()
			m.Event.Body, m.omitted = body, n
		}
	}
}

// withoutPayload returns a copy of a message's body without its payload, or nil if that must stay.
func withoutPayload(body history.Body) history.Body {
	switch b := body.(type) {
	case *history.ExecutionStarted:
		return edited(*b, func(b *history.ExecutionStarted) { b.Input = nil })
	case *history.TaskCompleted:
		return edited(*b, func(b *history.TaskCompleted) { b.Result = nil })
	case *history.TaskFailed:
		return edited(*b, func(b *history.TaskFailed) { b.Progress = nil })
	case *history.SubOrchestrationInstanceCompleted:
		return edited(*b, func(b *history.SubOrchestrationInstanceCompleted) { b.Result = nil })
	case *history.EventRaised:
		return edited(*b, func(b *history.EventRaised) { b.Input = nil })
	case *history.UpdateRequested:
		return edited(*b, func(b *history.UpdateRequested) { b.Input = nil })
	case *history.EntityOperationSignaled:
		return edited(*b, func(b *history.EntityOperationSignaled) { b.Input = nil })
	case *history.EntityOperationCalled:
		return edited(*b, func(b *history.EntityOperationCalled) { b.Input = nil })
	case *history.EntityOperationCompleted:
		return edited(*b, func(b *history.EntityOperationCompleted) { b.Result = nil })
	}
	return nil
}

func edited[T any](body T, edit func(*T)) *T {
	edit(&body)
	return &body
}

// RestorePayload reads the payload of a message again if it is omitted.
func RestorePayload(r Reader, a Address, m *InboxMessage) error {
	if m.omitted == 0 {
		return nil
	}
	data, err := rows.Read(r, inboxKey(a, m.Number))
	if err == nil && data == nil {
		err = fmt.Errorf("message %d is missing", m.Number)
	}
	var stored history.Event
	if err == nil {
		stored, err = rows.DecodeEvent(data)
	}
	if err != nil {
		return fmt.Errorf("read inbox of %s: %w", a, err)
	}
	if m.omittedStart > 0 {
		m.Event.Extra, m.omittedStart = stored.Extra, 0
	}
	m.Event.Body, m.omitted = stored.Body, 0
	return nil
}

// restoreForRewind restores the payloads that [keepForRewind] copies. The decisions of the turn may delete their rows.
func restoreForRewind(r Reader, a Address, t Turn) error {
	if end := t.Episode.Completion(); end == nil || end.Status == history.Completed {
		return nil
	}
	copied := int64(0)
	for _, m := range t.Waiting {
		if !rewind.Succeeded(m.Event.Body) {
			continue
		}
		if copied += payloadBytes(m); copied > maxCopiedBytes {
			break
		}
		if err := RestorePayload(r, a, m); err != nil {
			return err
		}
	}
	return nil
}
