package partition

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Section is a critical section that an execution waits for, or is in. The partition locks
// its entities one after the other, in the order of the bytes of their IDs. All sections use
// this order, so they never wait for each other in a circle.
type Section struct {
	LockSet []history.InstanceID
	// Acquired is how many of the entities are locked. The next one was asked for its lock.
	Acquired int
	// Entered is set when the execution has got the message that all are locked.
	Entered bool
	// Since is when the execution asked for it; zero: that is not known.
	Since time.Time
}

// Encode returns the stored form.
func (x *Section) Encode() []byte {
	c := pack.NewRecord(16+64*len(x.LockSet), pack.Count(3, !x.Since.IsZero()))
	x.fields(c)
	return c.W.Bytes()
}

func decodeSection(value []byte) (*Section, error) {
	x := &Section{}
	c := pack.OpenRecord(value)
	x.fields(c)
	err := c.Close()
	if err == nil && (x.Acquired < 0 || x.Acquired > len(x.LockSet) || x.Entered != (x.Acquired == len(x.LockSet))) {
		err = fmt.Errorf("%w: %d of %d entities are locked, entered: %t", pack.ErrMalformed, x.Acquired, len(x.LockSet), x.Entered)
	}
	if err != nil {
		return nil, fmt.Errorf("decode critical section: %w", err)
	}
	return x, nil
}

func (x *Section) fields(c *pack.Codec) {
	pack.Texts(c, &x.LockSet)
	pack.Number(c, &x.Acquired)
	c.Bool(&x.Entered)
	c.Time(&x.Since)
}

func sectionKey(a Address, taskID int32) []byte { return rows.NumberedKey(a, TableSections, taskID) }

// ReadSection returns the critical section that a decision of an instance asked for, or nil if
// it was left.
func ReadSection(r Reader, a Address, taskID int32) (*Section, error) {
	value, err := r.Get(sectionKey(a, taskID))
	if err != nil || value == nil {
		return nil, err
	}
	return decodeSection(value)
}

// ReadSections calls fn with the critical sections of an instance in the order of
// their decisions until it returns false.
func ReadSections(r Reader, a Address, fn func(taskID int32, c *Section) bool) error {
	return rows.ReadNumbered(r, a, TableSections, decodeSection, fn)
}

// ValidateSections reports why the decisions of a valid episode break the rules of critical
// sections: sections do not nest, and a call inside a section goes to one of its entities.
// taken are the messages that the episode took.
func ValidateSections(s Reader, a Address, r *Record, taken []*InboxMessage, ep history.Episode) error {
	if !slices.ContainsFunc(ep.Decided, needsSections) {
		return nil
	}
	open, err := openSections(s, a, r, taken)
	if err != nil {
		return err
	}
	for _, e := range ep.Decided {
		switch b := e.Body.(type) {
		case *history.EntityLockRequested:
			if len(open) > 0 {
				return fmt.Errorf("%w: a critical section inside another one (decision %d)", ErrUnsupported, e.ID)
			}
			open[e.ID] = &Section{LockSet: b.LockSet}
		case *history.EntityUnlockSent:
			delete(open, b.TaskID)
		case *history.EntityOperationCalled:
			if b.Section == history.NoID {
				continue
			}
			x := open[b.Section]
			if x == nil || !x.Entered || !slices.Contains(x.LockSet, b.Target) {
				return fmt.Errorf("%w: entity %q is called in critical section %d, which does not hold it (decision %d)", ErrUnsupported, b.Target, b.Section, e.ID)
			}
		}
	}
	return nil
}

// needsSections reports whether a decision can break the rules of critical sections.
func needsSections(e history.Event) bool {
	switch b := e.Body.(type) {
	case *history.EntityLockRequested:
		return true
	case *history.EntityOperationCalled:
		return b.Section != history.NoID
	}
	return false
}

// openSections returns the critical sections of an instance as they are after it took some
// messages.
func openSections(s Reader, a Address, r *Record, taken []*InboxMessage) (map[int32]*Section, error) {
	open := make(map[int32]*Section)
	if r.Sections == 0 {
		return open, nil
	}
	err := ReadSections(s, a, func(taskID int32, x *Section) bool {
		open[taskID] = x
		return true
	})
	for _, m := range taken {
		if b, ok := m.Event.Body.(*history.EntityLockGranted); ok && open[b.TaskID] != nil {
			open[b.TaskID].Entered = true
		}
	}
	return open, err
}

// requestLock begins to wait for a critical section: it asks the first entity for its lock.
func requestLock(s Store, a Address, r *Record, taskID int32, b *history.EntityLockRequested, fx *Effects) {
	s.Set(sectionKey(a, taskID), (&Section{LockSet: b.LockSet, Since: fx.since}).Encode())
	r.Sections++
	fx.Sent = append(fx.Sent, lockRequest(a, r, b.LockSet[0], taskID))
}

func lockRequest(a Address, r *Record, entity history.InstanceID, taskID int32) OutboxMessage {
	return messageTo(a, r, entity, "", &history.EntityLockRequested{Holder: callerOf(a, r, taskID)})
}

// LockNext records that another entity of a section is locked, but not yet the last one. It
// returns the message that asks the next one for its lock.
func LockNext(s Store, a Address, r *Record, taskID int32, x *Section) (OutboxMessage, error) {
	x.Acquired++
	s.Set(sectionKey(a, taskID), x.Encode())
	request := lockRequest(a, r, x.LockSet[x.Acquired], taskID)
	if !r.Listing.Stands() {
		return request, nil
	}
	return request, writeRecord(s, a, r) // it is listed by the entity for which it waited
}

// enterSection records that the execution has got the message that all entities are locked.
func enterSection(s Store, a Address, taskID int32) error {
	x, err := ReadSection(s, a, taskID)
	if err == nil && x != nil && !x.Entered {
		x.Acquired, x.Entered = len(x.LockSet), true
		s.Set(sectionKey(a, taskID), x.Encode())
	}
	return err
}

// releaseLock leaves a section, or stops waiting for it. Every entity that was asked for its
// lock gets a release. It follows the request in the same lane, so it never arrives first.
func releaseLock(s Store, a Address, r *Record, taskID int32, waiting []*InboxMessage, fx *Effects) error {
	x, err := ReadSection(s, a, taskID)
	if err != nil || x == nil {
		return err
	}
	s.Delete(sectionKey(a, taskID))
	r.Sections--
	for _, id := range x.LockSet[:min(x.Acquired+1, len(x.LockSet))] {
		fx.Sent = append(fx.Sent, messageTo(a, r, id, "", &history.EntityUnlockSent{TaskID: taskID, Holder: callerOf(a, r, taskID)}))
	}
	return dropOutcome(s, a, r, taskID, waiting, fx)
}

// ReleaseUnwanted returns the release that answers a granted lock if its section does not wait
// any more.
func ReleaseUnwanted(grant *OutboxMessage, taskID int32) OutboxMessage {
	return OutboxMessage{
		Hub: grant.Hub, From: grant.To, FromExecution: grant.ToExecution, To: grant.From,
		Event: history.Event{ID: history.NoID, Time: grant.Event.Time, Body: &history.EntityUnlockSent{
			TaskID: taskID,
			Holder: &history.ParentInstance{Instance: grant.To, Execution: grant.ToExecution, TaskID: taskID},
		}},
	}
}
