package partition

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Entities have no history and no local activities. So two causes have another meaning for them, and
// leaders of all releases try such entities again when other code arrives.
const (
	// StateMismatch is the cause of an entity whose state no code can decode.
	StateMismatch = Nondeterministic
	// OperationUnbound is the cause of an entity whose next operation no node binds, or no codec can read.
	OperationUnbound = LocalActivityUnbound
)

// NewerRelease stands in [Parked].Version, with the cause [OperationUnbound], for an entity that waits for the release
// that has written its state. Entities have no versions.
const NewerRelease = "newer"

// AwaitsRelease reports whether only older code runs, which would drop fields of an entity's state.
func (p Parked) AwaitsRelease() bool {
	return p.Cause == OperationUnbound && p.Version == NewerRelease && history.InstanceID(p.Name).IsEntity()
}

// ParkedEntitiesRange returns the bounds of the entities that are parked for a cause that concerns their code.
func ParkedEntitiesRange(partition uint32, cause ParkCause) (from, to []byte) {
	from, _ = ParkedRange(partition, cause)
	from = append(from, '@')
	return from, rows.PrefixEnd(from)
}

// DropState deletes the state of a parked entity, and makes the entity ready for the operations that wait.
// dueTimers are as in [EntityTurn].
func DropState(s Store, a Address, r *Record, dueTimers []*InboxMessage) error {
	if err := cancelOwnTimers(s, a, r, dueTimers); err != nil {
		return err
	}
	unpark(s, a, r)
	setState(s, a, r.Entity, nil)
	resizeState(s, a, r, 0)
	writeEntity(s, a, r)
	return nil
}
