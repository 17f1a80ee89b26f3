package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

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

// outboxKey is the key of a row of the outbox, without the number of its piece.
func outboxKey(partition, to uint32, sequence uint64) []byte {
	key := rows.TableKey(partition, TableOutbox, 4+8+2)
	key = binary.BigEndian.AppendUint32(key, to)
	return binary.BigEndian.AppendUint64(key, sequence)
}

// WriteOutbox writes message number sequence of a lane. It returns how many pieces its row
// has. The caller also writes the lane's [OutLane].
func WriteOutbox(s Store, partition, to uint32, sequence uint64, m *OutboxMessage) (pieces int) {
	return rows.Set(s, outboxKey(partition, to, sequence), m.Encode())
}

// DeleteDelivered deletes the row of a message that came from the partition's lane to itself.
func DeleteDelivered(s Store, partition uint32, m *InboxMessage) {
	rows.Delete(s, outboxKey(partition, partition, m.OutboxNumber), m.Pieces)
	m.OutboxNumber, m.Pieces = 0, 0
}

// ReadOutboxMessage returns a message of a lane in encoded form, or nil if it is not there.
func ReadOutboxMessage(r Reader, partition, to uint32, sequence uint64) ([]byte, error) {
	data, err := rows.Read(r, outboxKey(partition, to, sequence))
	if err != nil {
		return nil, fmt.Errorf("read message %d of partition %d to %d: %w", sequence, partition, to, err)
	}
	return data, nil
}

// ReadOutbox calls fn with the messages of a lane in encoded form, in their order, beginning
// with number from, until it returns false.
func ReadOutbox(r Reader, partition, to uint32, from uint64, fn func(sequence uint64, data []byte, pieces int) bool) error {
	err := rows.ScanWhole(r, outboxKey(partition, to, from), rows.PrefixEnd(binary.BigEndian.AppendUint32(rows.TableKey(partition, TableOutbox, 4), to)),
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
	return rows.DeleteAll(s, outboxKey(partition, to, behind+1), outboxKey(partition, to, through+1))
}
