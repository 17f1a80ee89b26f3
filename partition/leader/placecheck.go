package leader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// placeChecks lets the code compute the place of a run that waits for one; see placecheck.go in package partition.
type placeChecks struct{ *episodes }

// planCheck plans a check for a start that must wait, unless its caller is known or likely to have the declaration. Only
// Go code sends the limits of a queue. The caller writes the record.
func (ep placeChecks) planCheck(in *loadedInstance) error {
	p := in.record.Place
	if p.LacksKey() {
		return nil
	}
	queue, err := ep.instances.declared.now(ep.base, workOfRun(in))
	if p.Unchecked = queue != "" && (p.Unchecked || p.Entry.Limits == nil || p.Entry.Queue != queue); p.Unchecked {
		ep.instances.requestTurn(in)
	}
	return err
}

// startCheck starts the check of an instance that is stopped, if it needs one.
func (ep placeChecks) startCheck(in *loadedInstance) error {
	r := in.record
	if !r.NeedsCheck() || r.IsSuspended() {
		ep.instances.checkIdle(in)
		return nil
	}
	if queue, present := ep.cfg.declaredQueue(workOfRun(in)); present && queue == "" || r.Worker != nil {
		ep.instances.checkIdle(in)
		return ep.applyCheck(in, history.Episode{})
	}
	if !ep.mayStart(in) {
		ep.instances.checkIdle(in)
		return ep.parkBehind(in)
	}
	start, err := ep.startForCheck(in)
	if err != nil {
		return err
	}
	j := &job{}
	if admitted, err := ep.memoryLines.admit(in, j, 0); err != nil {
		return err
	} else if !admitted {
		return ep.memoryLines.wait(in, j)
	}
	ep.requested++
	j.request = contract.EpisodeRequest{
		Key: ep.instances.key(in), Name: r.Name, Version: r.Version, NeedsVersion: partition.NeedsVersion(r), OnlyCheck: true,
		Arrived: []history.Event{{ID: history.NoID, Time: ep.now, Body: history.OrchestratorStarted{}}, start},
		Fence:   history.Fence{Epoch: ep.epoch, N: ep.requested}, FormatLevel: ep.cfg.formatLevel(), Asked: &j.asked, LostEnd: &j.lostEnd,
		History: func(context.Context) ([]history.Event, error) { return nil, nil },
	}
	ep.launch(in, j)
	return nil
}

// startForCheck returns the start of the present execution, with the tags that the run has now.
func (ep placeChecks) startForCheck(in *loadedInstance) (start history.Event, err error) {
	var events []history.Event
	if in.record.Episodes > 0 {
		events, err = partition.ReadEpisode(&ep.state, in.addr, in.record.StoredAs(), 0)
	} else if err = ep.instances.loadInbox(in); err == nil {
		if i := startOf(in.messages); i >= 0 {
			err = ep.instances.restorePayloads(in, in.messages[i:i+1])
			events = append(events, in.messages[i].Event)
		}
	}
	i := slices.IndexFunc(events, func(e history.Event) bool { return e.Body.Kind() == history.KindExecutionStarted })
	if err != nil {
		return start, err
	} else if i < 0 {
		return start, fmt.Errorf("compute the place of %s: it has no start", in.addr)
	}
	start = events[i]
	started := *start.Body.(*history.ExecutionStarted)
	started.Tags, started.Deadline, start.Body = in.record.Tags, time.Time{}, &started
	return start, nil
}

// finishCheck takes the result of a check.
func (ep placeChecks) finishCheck(in *loadedInstance, j *job) error {
	ep.cfg.Executor.Forget(j.request.Key)
	if !in.record.NeedsCheck() { // it has got its place, so its first turn decides
		ep.instances.requestTurn(in)
		return nil
	}
	if j.err == nil {
		j.err = partition.Validate(in.record, history.Episode{Setup: j.episode.Setup, Tags: j.episode.Tags})
	}
	if j.err != nil {
		return ep.handleFailure(in, j)
	}
	return ep.applyCheck(in, j.episode)
}

// applyCheck moves a run to the place that an episode has computed, or fails it.
func (ep placeChecks) applyCheck(in *loadedInstance, computed history.Episode) error {
	ep.parking.resumed(in)
	var to *history.QueueEntry
	var lastTicket uint64
	if s := computed.Setup; s != nil {
		if why := partition.WhyNotSetUp(in.addr, in.record, s); why != nil && in.record.Status == history.Pending {
			return ep.failUnbegun(in, why)
		} else if why != nil {
			return ep.endByServer(in, &history.ExecutionCompleted{Status: history.Failed, Failure: why}, nil)
		}
		to = s.Queue
	}
	if to == nil && in.record.Place.LacksKey() { // the declaration is gone, and the code counts on the queue of its start
		start, err := ep.startForCheck(in)
		if err != nil {
			return err
		}
		if own := start.Body.(*history.ExecutionStarted).Queue; own != nil && !own.LacksKey() {
			to = own.WithoutLimits()
		}
	}
	if to != nil {
		lastTicket = ep.lanes.lastTicket(in.ref.Hub, to.Queue)
	}
	ep.tellLostPriority(in, to)
	fx, err := partition.ApplyCheck(&ep.state, in.addr, in.record, to, computed.Tags, lastTicket, ep.now)
	if err != nil {
		return err
	}
	if in.record.AwaitsPlace() {
		return ep.lanes.send(fx.Sent)
	}
	ep.state.open.full = ep.state.open.full || len(fx.Sent) > 0 // they may be as large as those of a rewind
	return errors.Join(ep.runOn(in, fx), ep.activities.recovery.release(in))
}
