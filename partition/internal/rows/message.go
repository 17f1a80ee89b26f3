package rows

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
)

// OutboxMessage is a message from one instance to another, as it is stored in the outbox.
// Both instances are in the same task hub.
type OutboxMessage struct {
	Hub           history.TaskHub
	From          history.InstanceID
	FromExecution history.ExecutionID
	To            history.InstanceID
	// ToExecution is the execution that the message is for. If the instance has another one,
	// the message is dropped. Empty: it is for any execution. An ExecutionStarted has the ID
	// of the new execution.
	ToExecution history.ExecutionID
	// Cut is the sender's cut number when the message was written.
	Cut   uint64
	Event history.Event
	// KeepDropped is set if an entity or code that tracks messages sends an event. It is kept if it finds no open run.
	KeepDropped bool

	again bool // not stored
}

// SetAgain notes whether the start in a message is a retry, or was decided before a rewind or a fork.
func SetAgain(m *OutboxMessage, again bool) { m.again = again }

// IsAgain returns what [SetAgain] has noted.
func IsAgain(m *OutboxMessage) bool { return m.again }

// Slot returns the slot of the receiver.
func (m *OutboxMessage) Slot() history.Slot { return history.SlotOf(m.Hub, m.To) }

// Encode returns the form that is stored and sent.
func (m *OutboxMessage) Encode() []byte {
	event := history.EncodeEvents([]history.Event{m.Event})
	c := pack.NewRecord(len(event)+len(m.Hub)+len(m.From)+len(m.To)+128, pack.Count(7, m.KeepDropped))
	m.fields(c, &event)
	return c.W.Bytes()
}

// DecodeOutboxMessage reads what Encode returned.
func DecodeOutboxMessage(data []byte) (*OutboxMessage, error) {
	m := &OutboxMessage{}
	var event []byte
	c := pack.OpenRecord(data)
	m.fields(c, &event)
	if err := c.Close(); err != nil {
		return nil, fmt.Errorf("decode message: %w", err)
	}
	var err error
	if m.Event, err = DecodeEvent(event); err != nil {
		return nil, fmt.Errorf("decode message to %s: %w", m.To, err)
	}
	return m, nil
}

// fields writes or reads the message. The event is encoded apart.
func (m *OutboxMessage) fields(c *pack.Codec, event *[]byte) {
	pack.Text(c, &m.Hub)
	pack.Text(c, &m.From)
	pack.Text(c, &m.FromExecution)
	pack.Text(c, &m.To)
	pack.Text(c, &m.ToExecution)
	pack.Number(c, &m.Cut)
	pack.Binary(c, event)
	c.Bool(&m.KeepDropped)
}

// DecodeEvent reads the stored form of exactly one event.
func DecodeEvent(data []byte) (history.Event, error) {
	events, err := history.DecodeEvents(data)
	if err != nil {
		return history.Event{}, err
	}
	if len(events) != 1 {
		return history.Event{}, fmt.Errorf("%w: %d events where 1 belongs", pack.ErrMalformed, len(events))
	}
	return events[0], nil
}
