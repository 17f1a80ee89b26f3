package leader

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition"
)

// parkAtImpasse parks a guarded run instead of recording a turn after which it could not go on. It
// reports whether it has dropped the turn.
func (ep *episodes) parkAtImpasse(in *loadedInstance, j *job) (dropped bool, err error) {
	// Even an empty turn may refuse an update whose caller has had a reply.
	refuses := func(u history.UnrecordedUpdate) bool { return u.Failure != nil }
	if !in.record.IsClaiming() || j.episode.Empty(j.request.Arrived) && !slices.ContainsFunc(j.episode.Unrecorded, refuses) {
		return false, nil
	}
	t := partition.Turn{Began: j.began, Ended: ep.now, Episode: j.episode, Messages: inboxMessages(j.messages)}
	for _, u := range j.episode.Unrecorded {
		if u.Failure == nil {
			t.Waiting = append(t.Waiting, t.Messages[u.Index])
		} else if b, ok := t.Messages[u.Index].Event.Body.(*history.UpdateRequested); ok {
			t.Refusals = append(t.Refusals, &history.UpdateCompleted{Request: b.Request, Name: b.Name, Failure: u.Failure})
		}
		t.Messages[u.Index] = nil
	}
	t.Messages = slices.DeleteFunc(t.Messages, func(m *partition.InboxMessage) bool { return m == nil })
	t.Waiting = append(t.Waiting, inboxMessages(in.messages)...)
	impasse, err := partition.FindImpasse(&ep.state, in.addr, in.record, t)
	if impasse == nil || err != nil {
		return false, err
	}
	// The event of the rewind lists the old steps, which the operator needs now. So it gets a turn of its own first.
	rewound := j.messages[0].Event.Body.Kind() == history.KindExecutionRewound
	if rewound && len(j.messages) == 1 && len(j.episode.Decided) == 0 {
		return false, nil
	}
	in.messages = append(j.messages, in.messages...)
	ep.cfg.Executor.Forget(j.request.Key)
	if rewound && len(j.messages) > 1 {
		in.maxMessages = 1
		ep.instances.requestTurn(in)
		return true, nil
	}
	if err := ep.parking.parkAfter(j, parkedFor(in, partition.NeedsDecision, reason.Reason{}, partition.ImpasseText(impasse))); err != nil {
		return false, err
	}
	return true, partition.KeepImpasse(&ep.state, in.addr, in.record, impasse, ep.now)
}

// forgetOldOutcomes is called after a turn. If the next local activity may have to keep an old outcome, the host reads
// the kept decisions anew, because it would run the activity otherwise.
func (ep *episodes) forgetOldOutcomes(in *loadedInstance, j *job) {
	next, g := j.episode.NextLocal, in.record.Guard()
	keeps := func(d history.Decision) bool {
		return (d.Choice == history.KeepResult || d.Choice == history.KeepFailure) && (d.Step == next.Name || d.HasNumber())
	}
	if next != nil && g != nil && slices.ContainsFunc(g.Decisions, keeps) {
		ep.cfg.Executor.Forget(j.request.Key)
	}
}

// moreDecisions returns the guard of a run that claims its steps after a further rewind, or an [api.ErrNotRewindable].
func moreDecisions(r *partition.Record, more *history.Guard) (*history.Guard, error) {
	more = more.With()
	if slices.ContainsFunc(more.Decisions, func(d history.Decision) bool { return d.Choice == history.Redo && !r.Guard().Has(d.Choice, d.Step) }) {
		return nil, fmt.Errorf("%w: it has gone back already, so no further step can be redone; add --ignore to let a step run with its new input; or go back again with --from", api.ErrNotRewindable)
	}
	all := r.Guard().With(more.Decisions...)
	if err := all.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrNotRewindable, err)
	}
	return all, nil
}

// decide gives such a run the decisions of a request, and tries it again.
func (r *rewindCommand) decide(l *loop, q *request, in *loadedInstance) error {
	all, err := moreDecisions(in.record, r.Guard)
	if err != nil {
		l.answer(q, api.StartAnswer{}, err)
		return nil
	}
	if in.job != nil && in.job.queries == nil && in.record.Parked.Cause == partition.NeedsDecision { // a trial
		l.episodes.dropJob(in)
	}
	if in.job == nil || in.job.queries != nil { // it has the old decisions for its local activities
		l.cfg.Executor.Forget(l.instances.key(in))
	}
	if err := partition.Decide(&l.state, in.addr, in.record, all, l.now); err != nil {
		return err
	}
	if err := l.episodes.ensureTurn(in); err != nil {
		return err
	}
	l.answers.conclude(q, api.StartAnswer{}, nil)
	return nil
}

// ensureTurn makes sure that a run which claims its steps gets another turn, also after a failover.
func (ep *episodes) ensureTurn(in *loadedInstance) error {
	if in.record.Stored > 0 {
		ep.instances.requestTurn(in)
		return nil
	}
	if err := ep.instances.post(in, newMessage(ep.now, history.OrchestratorStarted{})); err != nil {
		return err
	}
	return ep.instances.store(in)
}

// addHeldWork says that a guarded run holds work back, unless it is parked for that.
func (cs *causes) addHeldWork(rec *partition.Record) {
	if n := rec.HeldBack(); n > 0 && rec.Parked.Cause != partition.NeedsDecision {
		cs.add(history.Cause{Kind: history.WaitsForDecision, State: history.WorkHeld, Reason: fmt.Sprintf("its timers and %d of its steps are held back", n)})
	}
}
