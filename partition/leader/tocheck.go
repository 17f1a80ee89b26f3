package leader

import (
	"cmp"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/partition"
)

// listOpen adds the open activities to the steps to check if a turn ends the run without its code.
func (ac *activities) listOpen(in *loadedInstance, t partition.Turn, taken []*message) error {
	if t.Episode.Completion() == nil {
		return nil
	}
	t.Messages, t.Waiting = inboxMessages(taken), inboxMessages(in.messages)
	// Nothing has run since a rewind or a fork that still waits for its place. The rows tell of the tries before.
	p := in.record.Place
	held := in.record.AwaitsPlace() && (p.Rewound || p.Unchecked) && ac.knowsAllOf(in)
	return partition.ListOpenActivities(&ac.state, in.addr, in.record, t, func(id int32, row *partition.Activity) bool {
		return held && !row.MayHaveActed || ac.notes.neverBegan(cmp.Or(in.attempts[id], ac.newAttempt(in, id, row)))
	})
}

// dismissOfRun forgets the steps that a person has checked, or the unread events.
func (d *dismissal) dismissOfRun(l *loop, q *request, in *loadedInstance) error {
	if in.record == nil || in.entity != nil {
		l.answer(q, api.StartAnswer{}, api.ErrNotFound)
		return nil
	}
	if in.fresh { // it may have inherited steps, whose histories it gets by that
		if err := l.instances.store(in); err != nil {
			return err
		}
	}
	wasKept, ended, keep := in.record.IsKept() || in.record.HasUnread(), in.record.Completed, 0
	if l.cfg.Hub != nil {
		keep = l.cfg.Hub(in.ref.Hub).KeepExecutions
	}
	var err error
	if d.Unread {
		err = partition.DismissUnread(&l.state, in.addr, in.record, d.Until)
	} else {
		err = partition.DismissChecks(&l.state, in.addr, in.record, d.Until, keep)
	}
	if err != nil {
		return err
	}
	if wasKept { // retention may have passed over it
		l.whenCommitted(func() { l.retention.ended(ended) })
	}
	l.answer(q, api.StartAnswer{}, nil)
	return nil
}
