package leader

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// An episode whose result will be ignored may still be in a local activity, of which nothing is stored. The next run
// of a queue waits for it.

// dropJob drops the job that runs, so that its messages wait again.
func (ep *episodes) dropJob(in *loadedInstance) {
	j := in.job
	if j == nil {
		return
	}
	in.messages, in.job = append(j.messages, in.messages...), nil
	if j.queries == nil {
		if ep.dropped == nil {
			ep.dropped = make(map[InstanceRef][]*job)
		}
		ep.dropped[in.ref] = append(ep.dropped[in.ref], j)
	}
}

// forgetDropped is called when a dropped job has returned.
func (ep *episodes) forgetDropped(j *job) {
	ref := j.instance.ref
	if rest := slices.DeleteFunc(ep.dropped[ref], func(other *job) bool { return other == j }); len(rest) > 0 {
		ep.dropped[ref] = rest
	} else {
		delete(ep.dropped, ref)
	}
}

// strayTurns returns the [partition.Turn].Strays. At the end of a run, it lets the nodes find its dropped jobs.
func (ep *episodes) strayTurns(in *loadedInstance, t partition.Turn) (strays []history.Stray) {
	if ep.mayRunForEarlierLeader(in.record, t) {
		strays = append(strays, history.Stray{Age: ep.uptime})
	}
	if end := t.Episode.Completion(); end == nil || end.Status == history.ContinuedAsNew || ep.dropped[in.ref] == nil {
		return strays
	}
	if ep.cfg.TurnRunsOn != nil {
		for _, j := range ep.dropped[in.ref] {
			j.returned = ep.cfg.TurnRunsOn(in.ref)
		}
	}
	delete(ep.dropped, in.ref)
	return append(strays, history.Stray{Instance: in.ref.ID})
}

// mayRunForEarlierLeader reports whether an earlier leader may have left a run of a queue, or its child, in a local
// activity: t repeats a turn that has one, or stops the run before that is known. The function was canceled with that
// leadership.
func (ep *episodes) mayRunForEarlierLeader(r *partition.Record, t partition.Turn) bool {
	last := ep.clock.ContinuedFrom()
	inQueue := r.Place != nil || r.Parent != nil && r.Parent.Places != ""
	if !inQueue || ep.uptime >= history.QueueGrace || last.IsZero() || r.AwaitsPlace() || r.Worker != nil {
		return false
	}
	mayHaveHad := func(m *partition.InboxMessage) bool { // one that was not stored comes again, with a new time
		return m.Event.Body.Kind() != history.KindExecutionTerminated && (!r.Updated.After(last) || !m.Event.Time.After(last))
	}
	if t.ByServer {
		return (r.Place == nil || r.Place.Has(r.Place.Ticket)) && slices.ContainsFunc(slices.Concat(t.Messages, t.Waiting), mayHaveHad)
	}
	return slices.ContainsFunc(t.Messages, mayHaveHad) &&
		slices.ContainsFunc(t.Episode.Decided, func(e history.Event) bool { return e.Body.Kind() == history.KindLocalTaskRun })
}

// reportReturn calls returned. If the episode may have left a function behind, it does so after the grace.
func (j *job) reportReturn() {
	runsOn := func(e history.Event) bool {
		local, ok := e.Body.(*history.LocalTaskRun)
		return ok && local.Failure.RunsOn()
	}
	if j.cutOff || slices.ContainsFunc(j.episode.Decided, runsOn) {
		time.AfterFunc(history.QueueGrace, j.returned)
	} else {
		j.returned()
	}
}
