package queues

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The reasons why [Change] does nothing.
var (
	ErrUnknown = errors.New("no such queue")
	ErrInUse   = errors.New("it has runs, so it cannot be deleted")
)

// ValidateChange reports what is wrong with a change, whatever the state of the queue.
func ValidateChange(c history.QueueChange) error {
	if err := history.ValidateQueueName(c.Queue); err != nil {
		return err
	}
	switch {
	case min(limitOr(c.PerKey, 0), limitOr(c.InAll, 0), limitOr(c.MaxWaiting, 0)) < 0:
		return errors.New("a limit of the queue is negative")
	case c.Delete && !reflect.DeepEqual(c, history.QueueChange{Queue: c.Queue, Delete: true}):
		return errors.New("only a whole queue can be deleted, and not together with another change")
	case c.Key != nil && c.InAll != nil:
		return errors.New("the limit for all keys cannot be set for one key")
	case c.Key != nil && c.Declared != nil:
		return errors.New("code cannot declare limits for one key")
	case c.Key != nil:
		return history.ValidateKey(*c.Key)
	case c.Declared != nil:
		return c.Declared.Validate()
	}
	return nil
}

// Change records a valid change, and grants the first of the places that it frees. Only a change
// that sets a limit creates a queue, so that the pause of a misspelled name is noticed.
func Change(s rows.Store, a Address, c history.QueueChange, now time.Time) (Effects, error) {
	return ownQueue(s, a, now, func(o *queueOwner) (bool, error) {
		switch creates := c.Declared != nil || cmp.Or(c.PerKey, c.InAll, c.MaxWaiting) != nil; {
		case !o.stored && !creates:
			return false, ErrUnknown
		case c.Delete && o.holding+o.waiting+o.aside+o.arrivals.count > 0:
			return false, ErrInUse
		case c.Delete:
			o.queueRow = queueRow{}
			return false, deleteQueue(s, a)
		case c.Key != nil:
			k, err := o.readKey(*c.Key)
			if err != nil {
				return false, err
			}
			changeQueueSettings(&k.set, c)
			o.writeKey(k)
		default:
			was := o.limits()
			if c.Declared != nil {
				o.declaredAt = now.UnixNano()
			}
			if c.Declarers != nil {
				o.declarers = *c.Declarers
			}
			o.declared = cmp.Or(c.Declared, o.declared)
			changeQueueSettings(&o.set, c)
			o.reviewIfRaised(was)
		}
		return true, o.servePage()
	})
}

func changeQueueSettings(s *history.QueueSettings, c history.QueueChange) {
	if c.Reset {
		*s = history.QueueSettings{Paused: s.Paused}
	}
	s.PerKey, s.InAll, s.MaxWaiting = cmp.Or(c.PerKey, s.PerKey), cmp.Or(c.InAll, s.InAll), cmp.Or(c.MaxWaiting, s.MaxWaiting)
	if c.Paused != nil {
		s.Paused = *c.Paused
	}
}

var queueTables = []rows.Table{rows.TableQueues, rows.TableQueueKeys, rows.TableTickets, rows.TableQueueOrder, rows.TableQueueTurns, rows.TableQueueFloors, rows.TableQueueBookings, rows.TableQueueArrivals}

// DeleteIdle deletes some queues of a task hub that have no runs, and returns how many.
func DeleteIdle(s rows.Store, partition uint32, hub history.TaskHub) (int, error) {
	const most = 8
	var idle []Address
	err := Scan(s, Address{Partition: partition}, func(q Listed) bool {
		if q.Address.Hub == hub && q.State.Holding+q.State.Waiting+q.aside == 0 {
			idle = append(idle, q.Address)
		}
		return len(idle) < most
	})
	for _, a := range idle {
		if err == nil {
			err = deleteQueue(s, a)
		}
	}
	return len(idle), err
}

func deleteQueue(s rows.Store, a Address) error {
	for _, t := range queueTables {
		from := rows.Key(a.keys().owner, t, 0)
		if err := rows.DeleteAll(s, from, rows.PrefixEnd(from)); err != nil {
			return fmt.Errorf("delete queue %s: %w", a, err)
		}
	}
	return nil
}
