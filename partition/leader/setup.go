package leader

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// The first turn of a run may only give it what its orchestrator declares; see setup.go in package partition.

// setsUp reports whether the episode of a job only sets its run up.
func (j *job) setsUp() bool {
	return (j.request.NeedsVersion || j.request.NeedsSetup) && contract.SetsUp(j.episode)
}

// fitsSetup reports whether the run has the place that the episode of a job declares, or gets it by that episode.
func (j *job) fitsSetup(r *partition.Record) bool {
	s := j.episode.Setup
	return s == nil || j.setsUp() || s.Failure == nil && (s.Queue == nil || r.Place.Queue().SameKey(s.Queue))
}

// endInSetup ends a run in place of its first turn, and reports whether it did: if the run cannot have the declared
// place, or was canceled while a worker computed it. In the second case, it would wait for a place only to end.
func (ep *episodes) endInSetup(in *loadedInstance, j *job) (bool, error) {
	if j.episode.Setup == nil || !j.setsUp() {
		return false, nil
	}
	all := slices.Concat(j.messages, in.messages)
	why := partition.WhyNotSetUp(in.addr, in.record, j.episode.Setup)
	cancel := slices.IndexFunc(all, func(m *message) bool { return m.Event.Body.Kind() == history.KindExecutionCancelRequested })
	switch {
	case cancel >= 0 && in.record.Status == history.Pending:
		m := all[cancel]
		in.messages = slices.Delete(all, cancel, cancel+1)
		return true, ep.delivery.postCancel(in, m)
	case why != nil:
		in.messages = all
		return true, ep.failUnbegun(in, why)
	}
	return false, nil
}

// changePlace prepares a turn that moves a run into its declared queue, or shows that it needs none. It returns the
// release of what the run has had, which must be sent behind the messages of the turn.
func (ep *episodes) changePlace(in *loadedInstance, t *partition.Turn) (release []partition.OutboxMessage, err error) {
	r := in.record
	var declared *history.QueueEntry
	if t.Episode.Setup != nil {
		declared = t.Episode.Setup.Queue
	}
	orchestrator := partition.NamedOrchestrator{Hub: in.ref.Hub, Name: r.Name}
	if declared != nil {
		err = ep.instances.declared.tellOwner(ep.lanes, in.ref.ID, orchestrator, declared.Queue)
	} else if r.Place.LacksKey() && !t.ByServer {
		if queue, _ := ep.cfg.declaredQueue(workOfRun(in)); queue == "" { // otherwise only this release lacks it
			err = ep.instances.declared.set(ep.base, orchestrator, "")
		}
	}
	ep.tellLostPriority(in, declared)
	switch {
	case declared != nil && !r.Place.Queue().SameKey(declared):
		t.NewPlace = true
		release = partition.ChangePlace(&ep.state, in.addr, r, declared, ep.lanes.lastTicket(in.ref.Hub, declared.Queue), ep.now)
	case declared != nil: // it has its place already
		r.Place.Entry.Priority = declared.Priority
	case r.Place.LacksKey():
		release = partition.ChangePlace(&ep.state, in.addr, r, nil, 0, ep.now)
	}
	return release, err
}

// stepAside is [partition.StepAside]. The caller writes the record.
func (ep *episodes) stepAside(in *loadedInstance) error {
	return ep.lanes.send(partition.StepAside(&ep.state, in.addr, in.record, ep.now))
}

// tellLostPriority logs that a declaration replaces the priority of a start that nobody could refuse.
func (ep *episodes) tellLostPriority(in *loadedInstance, declared *history.QueueEntry) {
	if own := in.record.Place.Queue(); own != nil && declared != nil && own.Priority != 0 && own.Priority != declared.Priority && in.record.Status == history.Pending {
		ep.logger.Warn("replaced the priority of a start by the one that its orchestrator declares", "instance", in.addr.String(),
			"name", in.record.Name, "priority", own.Priority, "declared", declared.Priority)
	}
}

// stepAsideIfSlow lets later starts pass a run whose key takes too long to compute.
func (ep *episodes) stepAsideIfSlow(j *job) error {
	if j.time.asideAt == 0 || ep.uptime < j.time.asideAt {
		return nil
	}
	in := j.instance
	if j.time.asideAt = 0; in.job != j {
		return nil
	}
	if err := ep.stepAside(in); err != nil {
		return err
	}
	return partition.StoreMessages(&ep.state, in.addr, in.record, nil)
}

func workOfRun(in *loadedInstance) history.Work {
	return history.WorkOf(in.ref.Hub, in.record.Name, in.record.Version)
}
