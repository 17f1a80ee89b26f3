package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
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

	again bool // not stored
}

// setAgain notes whether the start in a message is a retry, or was decided before a rewind or a fork.
func setAgain(m *OutboxMessage, again bool) { m.again = again }

// isAgain returns what [setAgain] has noted.
func isAgain(m *OutboxMessage) bool { return m.again }

// messageTo returns a message from an instance's present execution.
func messageTo(a Address, r *Record, to history.InstanceID, execution history.ExecutionID, body history.Body) OutboxMessage {
	return OutboxMessage{
		Hub: a.Hub, From: a.ID, FromExecution: r.Execution, To: to, ToExecution: execution,
		Event: history.Event{ID: history.NoID, Time: r.Updated, Body: body},
	}
}

// SentBytes returns how many bytes of an entry the message takes with which a decision starts a child, calls
// an entity, or sends something, besides the names of the sender. It is 0 for other decisions.
func SentBytes(body history.Body) int { return decision.SentBytes(body) }

// Slot returns the slot of the receiver.
func (m *OutboxMessage) Slot() history.Slot { return history.SlotOf(m.Hub, m.To) }

// Encode returns the form that is stored and sent.
func (m *OutboxMessage) Encode() []byte {
	event := history.EncodeEvents([]history.Event{m.Event})
	c := pack.NewRecord(len(event)+len(m.Hub)+len(m.From)+len(m.To)+128, 7)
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
	if m.Event, err = decodeEvent(event); err != nil {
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
}

// decodeEvent reads the stored form of exactly one event.
func decodeEvent(data []byte) (history.Event, error) {
	events, err := history.DecodeEvents(data)
	if err != nil {
		return history.Event{}, err
	}
	if len(events) != 1 {
		return history.Event{}, fmt.Errorf("%w: %d events where 1 belongs", pack.ErrMalformed, len(events))
	}
	return events[0], nil
}

// outboxKey is the key of a row of the outbox, without the number of its piece.
func outboxKey(partition, to uint32, sequence uint64) []byte {
	key := tableKey(partition, TableOutbox, 4+8+2)
	key = binary.BigEndian.AppendUint32(key, to)
	return binary.BigEndian.AppendUint64(key, sequence)
}

// WriteOutbox writes message number sequence of a lane. It returns how many pieces its row
// has. The caller also writes the lane's [OutLane].
func WriteOutbox(s Store, partition, to uint32, sequence uint64, m *OutboxMessage) (pieces int) {
	return setRow(s, outboxKey(partition, to, sequence), m.Encode())
}

// DeleteDelivered deletes the row of a message that came from the partition's lane to itself.
func DeleteDelivered(s Store, partition uint32, m *InboxMessage) {
	deleteRow(s, outboxKey(partition, partition, m.OutboxNumber), m.Pieces)
	m.OutboxNumber, m.Pieces = 0, 0
}

// ReadOutboxMessage returns a message of a lane in encoded form, or nil if it is not there.
func ReadOutboxMessage(r Reader, partition, to uint32, sequence uint64) ([]byte, error) {
	data, err := readRow(r, outboxKey(partition, to, sequence))
	if err != nil {
		return nil, fmt.Errorf("read message %d of partition %d to %d: %w", sequence, partition, to, err)
	}
	return data, nil
}

// ReadOutbox calls fn with the messages of a lane in encoded form, in their order, beginning
// with number from, until it returns false.
func ReadOutbox(r Reader, partition, to uint32, from uint64, fn func(sequence uint64, data []byte, pieces int) bool) error {
	err := scanRows(r, outboxKey(partition, to, from), prefixEnd(binary.BigEndian.AppendUint32(tableKey(partition, TableOutbox, 4), to)),
		func(row, data []byte, pieces int) (bool, error) {
			return fn(binary.BigEndian.Uint64(row[len(row)-8:]), data, pieces), nil
		})
	if err != nil {
		return fmt.Errorf("read the lane of partition %d to %d: %w", partition, to, err)
	}
	return nil
}

// TrimOutbox deletes the messages of a lane after number behind, up to number through. The
// receiver must have recorded them.
func TrimOutbox(s Store, partition, to uint32, behind, through uint64) error {
	return deleteAll(s, outboxKey(partition, to, behind+1), outboxKey(partition, to, through+1))
}
