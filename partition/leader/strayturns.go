package leader

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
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
			ep.dropped = make(map[api.InstanceRef][]*job)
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

// lostItsHost reports whether an episode has failed although another process may still run it.
func lostItsHost(err error) bool {
	var lost interface{ HostLost() }
	return errors.As(err, &lost)
}

// noteLost remembers a job that was cut off, for the next turn of its instance.
func (ep *episodes) noteLost(j *job) {
	if r := j.instance.record; !j.cutOff || j.returned != nil || r == nil || !inOrBelowQueue(r) {
		return
	}
	if ep.lost == nil {
		ep.lost = make(map[api.InstanceRef]time.Duration)
	}
	maps.DeleteFunc(ep.lost, func(_ api.InstanceRef, at time.Duration) bool { return ep.uptime-at >= history.QueueGrace })
	ep.lost[j.instance.ref] = ep.uptime
}

func inOrBelowQueue(r *partition.Record) bool {
	return r.Place != nil || r.Parent != nil && r.Parent.Places != ""
}

func ranLocal(episode history.Episode) bool {
	return slices.ContainsFunc(episode.Decided, func(e history.Event) bool { return e.Body.Kind() == history.KindLocalTaskRun })
}

// strayTurns returns the [partition.Turn].Strays. At the end of a run, it lets the nodes find its dropped jobs.
func (ep *episodes) strayTurns(in *loadedInstance, t partition.Turn) (strays []history.Stray) {
	if ep.mayRunForEarlierLeader(in.record, t) {
		strays = append(strays, history.Stray{Age: ep.uptime})
	}
	if at, ok := ep.lost[in.ref]; ok && (t.ByServer || ranLocal(t.Episode)) {
		strays = append(strays, history.Stray{Age: ep.uptime - at})
	}
	delete(ep.lost, in.ref)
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
	if !inOrBelowQueue(r) || ep.uptime >= history.QueueGrace || last.IsZero() || r.AwaitsPlace() || r.Worker != nil {
		return false
	}
	mayHaveHad := func(m *partition.InboxMessage) bool { // one that was not stored comes again, with a new time
		return m.Event.Body.Kind() != history.KindExecutionTerminated && (!r.Updated.After(last) || !m.Event.Time.After(last))
	}
	if t.ByServer {
		return (r.Place == nil || r.Place.Has(r.Place.Ticket)) && slices.ContainsFunc(slices.Concat(t.Messages, t.Waiting), mayHaveHad)
	}
	return slices.ContainsFunc(t.Messages, mayHaveHad) && ranLocal(t.Episode)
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
