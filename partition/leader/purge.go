package leader

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Purge deletes an orchestration that has ended, or an entity that is not in use: all its rows, and the
// answers to its requests. It returns when that is committed, with the number of purged instances. Errors:
// [api.ErrNotFound], [api.ErrNotEnded], [api.ErrStepsToCheck], and those of all requests.
//
// If an entity is parked because no code can decode its state, and is not locked, Purge deletes only the
// state. The operations that wait run afterwards.
func (l *Leader) Purge(ctx context.Context, req api.PurgeRequest) (int64, error) {
	if err := validateAny(req.Instance, req.Identity); err != nil {
		return 0, err
	}
	o, err := l.await(ctx, &request{instance: req.Instance, run: req.Run, identity: req.Identity, command: (*purgeCommand)(&req)})
	return o.purged, err
}

type purgeCommand api.PurgeRequest

// known answers a purge that was answered before.
func (r *purgeCommand) known(l *loop, q *request) (bool, error) {
	remembered, err := partition.ReadAnswer(&l.state, l.answers.addressOf(q), partition.ByMinute, q.identity.ID, q.identity.Sent)
	if err != nil || remembered == nil {
		return false, err
	}
	l.answerPurge(q, remembered.Purged, errorOf(remembered.Code))
	return true, nil
}

func (r *purgeCommand) do(l *loop, q *request, in *loadedInstance) error {
	if in.record == nil {
		return r.purgeWithoutRecord(l, q, in)
	}
	if !(*api.PurgeRequest)(r).IsChild(in.record.Parent) {
		l.answers.concludePurge(q, 0, api.ErrNotFound)
		return nil
	}
	if in.hasUnfitState() && in.record.Entity.LockedBy == nil {
		if err := l.entities.dropState(in); err != nil {
			return err
		}
		l.answers.concludePurge(q, 1, nil)
		return nil
	}
	if in.entity == nil && !in.record.Status.Ended() || in.entity != nil && inUse(in) {
		l.answers.concludePurge(q, 0, api.ErrNotEnded)
		return nil
	}
	if r.SparesChecks && len(in.record.ToCheck()) > 0 { // they may be the only trace of a payment
		l.answerPurge(q, 0, api.ErrStepsToCheck)
		return nil
	}
	if in.entity == nil { // retention leaves its dropped events
		if _, err := l.failedSignals.purge(in); err != nil {
			return err
		}
	}
	if err := l.instances.purge(in, partition.Purged); err != nil {
		return err
	}
	l.answers.concludePurge(q, 1+r.Below, nil)
	return nil
}

// purge deletes an orchestration that has ended, or an entity that is not in use, with everything that is
// remembered of it.
func (is *instances) purge(in *loadedInstance, why partition.Deletion) (err error) {
	is.cfg.Executor.Forget(is.key(in))
	var newest time.Time
	switch p, since := is.prepared, is.answers.updates.ended.rememberedSince(in.record); {
	case p != nil && p.addr == in.addr && p.plan != nil:
		newest = p.plan.Apply(&is.state, in.record)
	case in.entity != nil:
		newest, err = partition.PurgeEntity(&is.state, in.addr, in.record, since)
	default:
		newest, err = partition.Purge(&is.state, in.addr, in.record, since)
	}
	if err != nil {
		return err
	}
	if err := partition.KeepGeneration(&is.state, is.cfg.secret(), in.addr, in.record, why); err != nil {
		return err
	}
	is.purged(in)
	return is.answers.refuseUntil(in.addr, newest)
}

// inUse reports whether an entity is locked, runs, or has operations to run, also if these are not stored.
func inUse(in *loadedInstance) bool {
	return in.job != nil || in.fresh || in.entity.waiting > 0 || in.record.InUse()
}

// purged forgets an instance whose rows the open entry deletes.
func (is *instances) purged(in *loadedInstance) {
	for _, q := range in.queries {
		is.whenCommitted(func() { q.refuse(api.ErrNotFound) })
	}
	if in.entity != nil {
		is.entities.forgetIfGone(in)
		return
	}
	in.previous, in.record = in.record, nil
	in.job, in.queries, in.queriesFirst, in.tail = nil, nil, false, nil
	in.messages, in.inboxLoaded = nil, true
	in.unapplied++
	is.state.open.instances = append(is.state.open.instances, in)
}

// answerPurge answers the caller of a purge.
func (b *base) answerPurge(to *request, purged int64, err error) {
	e := b.state.open
	e.needed = true
	e.answers = append(e.answers, answer{to, outcome{purged: purged, err: err}})
}

// concludePurge answers a purge and remembers the answer.
func (an *answers) concludePurge(q *request, purged int64, err error) {
	if q.identity.ID != "" {
		partition.SetAnswer(&an.state, an.addressOf(q), partition.ByMinute, q.identity.ID, q.identity.Sent,
			partition.Answer{Code: codeOf(err), Purged: purged})
	}
	an.answerPurge(q, purged, err)
}

// refuseUntil refuses requests to an instance that were first sent up to a time, because the answers to such
// requests were purged. For a time that is far ahead, it refuses those of the whole slot, because each request to the
// slot would have to look for a hash in all minutes until then.
func (an *answers) refuseUntil(a partition.Address, sent time.Time) error {
	slot := history.SlotOf(a.Hub, a.ID)
	if !sent.After(an.purged[slot]) {
		return nil
	}
	if !sent.After(an.now.Add(an.cfg.Limits.AnswerWindow)) {
		return an.hashes.Note(&an.state, a, sent)
	}
	an.purged[slot] = sent
	partition.SetPurged(&an.state, an.cfg.Partition, slot, sent)
	return nil
}

// accepted returns when a request must have been sent first, at the earliest: then its answer would be
// remembered if an earlier copy had been executed. It may leave out purges of older requests.
func (an *answers) accepted(q *request, a partition.Address) (time.Time, error) {
	first := later(an.now.Add(-an.cfg.Limits.AnswerWindow), an.restored.AnswersSince)
	if _, ok := q.command.(*purgeCommand); ok { // answers to purges are never purged
		return first, nil
	}
	if len(an.purged) > 0 {
		first = later(first, an.purged[history.SlotOf(a.Hub, a.ID)].Add(1))
	}
	until, err := an.hashes.Until(&an.state, a, later(first, q.identity.Sent))
	return later(first, until.Add(1)), err
}

// acceptAgain forgets for which slots requests are refused that are too old anyway.
func (an *answers) acceptAgain(before time.Time) {
	var old []history.Slot
	for slot, sent := range an.purged {
		if sent.Before(before) {
			old = append(old, slot)
		}
	}
	slices.Sort(old)
	for _, slot := range old {
		delete(an.purged, slot)
		partition.SetPurged(&an.state, an.cfg.Partition, slot, time.Time{})
	}
}
