package leader

import "github.com/reprise-run/reprise/partition"

// dismissChecks forgets the steps that a person has checked.
func (r *DismissRequest) dismissChecks(l *loop, q *request, in *loadedInstance) error {
	if in.record == nil || in.entity != nil {
		l.answer(q, StartAnswer{}, ErrNotFound)
		return nil
	}
	if in.fresh { // it may have inherited steps, whose histories it gets by that
		if err := l.instances.store(in); err != nil {
			return err
		}
	}
	wasKept, ended, keep := in.record.KeptForCheck(), in.record.Completed, 0
	if l.cfg.Hub != nil {
		keep = l.cfg.Hub(in.ref.Hub).KeepExecutions
	}
	if err := partition.DismissChecks(&l.state, in.addr, in.record, r.Until, keep); err != nil {
		return err
	}
	if wasKept { // retention may have passed over it
		l.whenCommitted(func() { l.retention.ended(ended) })
	}
	l.answer(q, StartAnswer{}, nil)
	return nil
}
