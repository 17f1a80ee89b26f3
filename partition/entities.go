package partition

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Entity is the part of an entity's record that orchestrations do not have.
//
// An entity has rows as long as it has a state, is locked, or has waiting messages or
// scheduled operations. This time is one execution of the entity.
type Entity struct {
	// LockedBy is the decision that holds the lock. Nil: the entity is not locked.
	LockedBy *history.ParentInstance
	// Modified is when its last run was recorded.
	Modified time.Time
	// State is the number of the row with the state. 0: there is no state. Pieces is how many
	// pieces the row has. A long state is written as a row with a new number, so that the old
	// state stays whole until the entry that replaces it. LastState is the highest number so far.
	State     uint64
	Pieces    int
	LastState uint64
	// Scheduled counts the operations that are not due yet. NextSignal is the ID of the next
	// one.
	Scheduled  int64
	NextSignal int32
	// Listed is set while the entity has its row in the list of entities.
	Listed bool
}

// entityFields writes or reads the entity's part of a record. It is nil for orchestrations.
func entityFields(c *pack.Codec, v **Entity) {
	rows.NestedField(c, *v != nil, 8, func() {
		e := rows.OrNew(v)
		rows.ValueField(c, &e.LockedBy)
		c.Time(&e.Modified)
		pack.Number(c, &e.State)
		pack.Number(c, &e.Pieces)
		pack.Number(c, &e.LastState)
		pack.Number(c, &e.Scheduled)
		pack.Number(c, &e.NextSignal)
		c.Bool(&e.Listed)
	})
}

func (e *Entity) describe(l *line, scheduledBytes int64) {
	l.number("scheduled", e.Scheduled)
	l.number("scheduled-bytes", scheduledBytes)
	l.number("state", int64(e.State))
	if by := e.LockedBy; by != nil {
		l.add("locked-by=%s#%d", by.Instance, by.TaskID)
	}
}

// NewEntityRecord returns the record of a new entity. It does not write it. If the same entry
// deletes the rows of the entity's last execution, before is the record of that execution;
// otherwise it is nil.
func NewEntityRecord(a Address, execution history.ExecutionID, before *Record, now time.Time) *Record {
	name, _ := a.ID.Entity()
	r := &Record{
		Execution: execution, Name: "@" + name, Status: history.Running, Created: now, Updated: now,
		LastID: history.NoID, InboxUse: InboxUse{NextMessage: 1}, Entity: &Entity{},
	}
	if before != nil { // an entry must not delete and write the same key
		r.NextMessage = before.NextMessage
		r.Entity.LastState, r.Entity.NextSignal = before.Entity.LastState, before.Entity.NextSignal
	}
	return r
}

// IsHolder reports whether p is the decision that holds the entity's lock.
func (e *Entity) IsHolder(p *history.ParentInstance) bool {
	by := e.LockedBy
	return by != nil && p != nil && by.Instance == p.Instance && by.Execution == p.Execution && by.TaskID == p.TaskID
}

// InUse reports whether an entity is locked, or has operations to run.
func (r *Record) InUse() bool {
	return r.Entity.LockedBy != nil || r.Entity.Scheduled > 0 || r.Stored > 0
}

// IsGone reports whether nothing is left of an entity. Then it has no rows.
func (r *Record) IsGone() bool { return r.Entity.State == 0 && !r.InUse() }

// writeEntity writes the record of an entity, or deletes its last rows if it is gone.
func writeEntity(s Store, a Address, r *Record) {
	gone := r.IsGone()
	if gone {
		unpark(s, a, r)
	}
	setReady(s, a, r)
	if !gone {
		addToList(s, a, r)
		s.Set(a.RecordKey(), r.Encode())
		return
	}
	if e := r.Entity; e.Listed { // otherwise it had no rows
		e.Listed = false
		s.Delete(entityKey(a))
		s.Delete(a.RecordKey())
	}
}

func stateKey(a Address, number uint64) []byte {
	return binary.BigEndian.AppendUint64(rows.Key(a, TableEntityStates, 8+2), number)
}

// ReadState returns the state of an entity, or nil if it has none.
func ReadState(r Reader, a Address, rec *Record) (history.Payload, error) {
	if rec.Entity.State == 0 {
		return nil, nil
	}
	state := history.Payload{}
	for n := range rec.Entity.Pieces {
		value, err := r.Get(rows.PieceKey(stateKey(a, rec.Entity.State), n))
		if err == nil && len(value) < rows.PieceHeader {
			err = fmt.Errorf("%w: piece %d of %d has %d bytes", pack.ErrMalformed, n, rec.Entity.Pieces, len(value))
		}
		if err != nil {
			return nil, fmt.Errorf("read the state of %s: %w", a, err)
		}
		state = append(state, value[rows.PieceHeader:]...)
	}
	return state, nil
}

// setState writes the state of an entity.
func setState(s Store, a Address, e *Entity, state history.Payload) {
	old, pieces := e.State, e.Pieces
	switch {
	case state == nil:
		e.State, e.Pieces = 0, 0
	case old != 0 && pieces == 1 && len(state) <= rows.UnsplitBytes:
		rows.Set(s, stateKey(a, old), state) // overwrites the old state
		return
	default:
		e.LastState++
		e.State = e.LastState
		e.Pieces = rows.Set(s, stateKey(a, e.State), state)
	}
	if old != 0 {
		rows.Delete(s, stateKey(a, old), pieces)
	}
}
