package leader

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition"
)

// entityWaits decides about an entity whose next operation no node can run.
//
// If no code can decode the state or knows all its fields, the entity is parked for as long as it takes. If no
// code binds the operation, the entity is parked for [Limits].OperationWait, and then the operation fails. The row
// of the parked entity says when that wait began, so each leader ends it at the same time.
//
// The rows name no programs. So [trials] tries all these entities whenever the bindings change.
type entityWaits struct {
	*base
	instances *instances
	parking   *parking
	trials    *trials

	// A scan looks for waits that are over. All times are by the loop's uptime.
	from     []byte        // where the next page begins; nil: no scan is under way
	began    time.Duration // of the scan
	firstEnd time.Duration // of the waits that are known
	restEnd  time.Duration // no scan begins before

	// The entities are also tried again after pauses: the codec may have needed a service that is back now.
	nextRetry  time.Duration
	retryPause time.Duration

	// mixed has the names of the entities that were run since the bindings last changed; see [entityWaits.fit].
	mixed    map[string]bool
	bindings uint64
}

const (
	// maxStartGrace is how long a new leader lets no wait end. After a restart of the cluster, the node with
	// the code may come a little later.
	maxStartGrace = 30 * time.Second
	// The pauses between these tries double from minRetryPause to maxRetryPause.
	minRetryPause, maxRetryPause = 5 * time.Second, 10 * time.Minute
	// maxMixedNames bounds [entityWaits].mixed.
	maxMixedNames = 1024
	// maxUnfitBytes bounds what the reason of a parked entity quotes from an error.
	maxUnfitBytes = 500
	// waitNote begins the note in the row of a parked entity. The beginning of the wait follows.
	waitNote = "waits since "
)

// recover plans to look at the entities that earlier leaders have parked.
func (ew *entityWaits) recover() error {
	ew.firstEnd, ew.nextRetry, ew.retryPause = never, never, minRetryPause
	first, err := ew.trials.firstRange(partition.ParkedEntitiesRange(ew.cfg.Partition, partition.OperationUnbound))
	if err != nil {
		return err
	}
	if first != nil {
		ew.firstEnd, ew.nextRetry = ew.startGrace(), minRetryPause
	}
	if first, err = ew.trials.firstRange(partition.ParkedEntitiesRange(ew.cfg.Partition, partition.StateMismatch)); first != nil {
		ew.nextRetry = minRetryPause
	}
	return err
}

func (ew *entityWaits) startGrace() time.Duration {
	return min(max(ew.cfg.Limits.OperationWait/10, 0), maxStartGrace)
}

// fit returns how well code must fit the operations of an entity ("@name"). The search for the best code
// takes time, and is of no use while all nodes run the same program.
func (ew *entityWaits) fit(name string) history.Fit {
	if ew.bindings != ew.parking.bindingsChanges || len(ew.mixed) == maxMixedNames {
		ew.bindings = ew.parking.bindingsChanges
		clear(ew.mixed)
	}
	mixed, known := ew.mixed[name]
	if !known {
		programs := len(ew.cfg.Programs(name))
		if ew.cfg.Workers != nil && ew.cfg.Workers.Any() {
			programs-- // they count as one, and get nothing that Go code binds
		}
		mixed = programs > 1
		ew.mixed[name] = mixed
	}
	if mixed {
		return history.FitBest
	}
	return history.FitFully
}

// wait is called when no node could run the first operation of a job. It parks the entity, or asks for another
// run, and puts the operations back. If it returns false, it has done none of that: the operation must fail.
func (ew *entityWaits) wait(in *loadedInstance, j *job, unfit *history.UnfitError) (waits bool, err error) {
	if j.bindings != ew.parking.bindingsChanges { // the code may have arrived meanwhile
		in.entity.putBack(in.record, j.messages)
		ew.instances.requestTurn(in)
		return true, nil
	}
	text := strings.ToValidUTF8(history.Shorten(unfit.Error(), maxUnfitBytes), "\ufffd")
	switch unfit.Kind {
	case history.UnfitInput:
		return false, nil
	case history.UnfitOperation:
		text = fmt.Sprintf("no node binds operation %q", operationName(j.messages[0].Event.Body))
	case history.UnfitCodec:
		if unfit.Why.Code == reason.UnknownField {
			text = "no node takes the " + text
			break
		}
		text = "the codec fails on every node for the " + text
		if !in.record.IsParked() || ew.nextRetry == never { // an outage has begun, and may be short
			ew.nextRetry, ew.retryPause = min(ew.nextRetry, ew.uptime+minRetryPause), minRetryPause
		}
	default:
		if ew.nextRetry == never {
			ew.nextRetry = ew.uptime + ew.retryPause
		}
		in.entity.putBack(in.record, j.messages)
		fault := "no node can decode the "
		if unfit.Why.Code == reason.UnknownField {
			fault = "no running code knows the whole "
		}
		return true, ew.parking.parkAs(in, parkedFor(in, partition.StateMismatch, unfit.Why, fault+text), nil)
	}
	since, err := ew.waitsSince(in, j.messages[0])
	if err != nil {
		return true, err
	}
	end := ew.endOf(since)
	if end <= ew.uptime {
		in.entity.waitedSince = since
		return false, nil
	}
	ew.firstEnd = min(ew.firstEnd, end)
	in.entity.putBack(in.record, j.messages)
	text += "; the operation fails at " + since.Add(ew.cfg.Limits.OperationWait).UTC().Format(time.RFC3339) + " unless code for it arrives"
	return true, ew.parking.parkAs(in, parkedFor(in, partition.OperationUnbound, unfit.Why, text), []string{waitNote + since.UTC().Format(time.RFC3339Nano)})
}

// waitsSince returns when an operation began to wait for code. The time behind another such operation counts,
// so that their waits do not add up. The time behind a lock or a backlog does not: the code may have been there.
func (ew *entityWaits) waitsSince(in *loadedInstance, m *message) (time.Time, error) {
	if p := in.record.Parked; p.Cause == partition.OperationUnbound && !p.AwaitsRelease() {
		notes, err := partition.ReadTried(&ew.state, in.addr, p)
		if since, ok := sinceIn(notes); ok || err != nil {
			return since, err
		}
	}
	if in.entity.waitedSince.IsZero() || m.Event.Time.After(ew.now) {
		return ew.now, nil
	}
	return later(in.entity.waitedSince, m.Event.Time), nil
}

// sinceIn returns the beginning of the wait from the row of a parked entity.
func sinceIn(notes []string) (time.Time, bool) {
	for _, note := range slices.Backward(notes) {
		if text, ok := strings.CutPrefix(note, waitNote); ok {
			since, err := time.Parse(time.RFC3339Nano, text)
			return since, err == nil
		}
	}
	return time.Time{}, false
}

// endOf returns the uptime at which a wait is over.
func (ew *entityWaits) endOf(since time.Time) time.Duration {
	left := since.Add(ew.cfg.Limits.OperationWait).Sub(ew.now)
	return max(ew.uptime+min(left, never-1-ew.uptime), ew.startGrace())
}

// due: few entities are tried at a time, so that others need not wait behind them.
func (ew *entityWaits) due() time.Duration {
	if ew.from != nil {
		return dueIf(ew.instances.retried == 0 && !ew.instances.manyRest())
	}
	return max(ew.firstEnd, ew.restEnd)
}

// scanPage gives a turn to the next entities whose wait is over. That turn asks the nodes a last time.
func (ew *entityWaits) scanPage() error {
	first, to := partition.ParkedEntitiesRange(ew.cfg.Partition, partition.OperationUnbound)
	if ew.from == nil {
		ew.from, ew.began, ew.firstEnd = first, ew.uptime, never
	}
	var over [][]byte
	next, err := ew.state.Page(ew.from, to, func(key, value []byte) (bool, error) {
		_, p, err := partition.ParseParkedKey(key)
		if err != nil || p.AwaitsRelease() { // that wait has no end
			return err == nil, err
		}
		notes, err := partition.DecodeTried(value)
		if since, ok := sinceIn(notes); ok && ew.endOf(since) > ew.uptime {
			ew.firstEnd = min(ew.firstEnd, ew.endOf(since))
		} else {
			over = append(over, bytes.Clone(key))
		}
		return len(over) < ew.cfg.Limits.Episodes, err
	})
	if err != nil {
		return err
	}
	for _, key := range over {
		addr, _, err := partition.ParseParkedKey(key)
		if err != nil {
			return err
		}
		in, err := ew.instances.load(api.InstanceRef{Hub: addr.Hub, ID: addr.ID})
		if err != nil {
			return err
		}
		ew.instances.retry(in)
	}
	if ew.from = next; next == nil {
		ew.restEnd = ew.uptime + max(ew.uptime-ew.began, time.Second)
	}
	return nil
}

func (ew *entityWaits) retryDue() time.Duration { return ew.nextRetry }

// retryParked plans trials of the entities that may wait for their codec. Their rows do not tell them from
// those that wait for code.
func (ew *entityWaits) retryParked() error {
	pause := min(2*ew.retryPause, maxRetryPause)
	ew.nextRetry, ew.retryPause = never, minRetryPause
	for _, cause := range []partition.ParkCause{partition.StateMismatch, partition.OperationUnbound} {
		ranges, err := ew.trials.rangesIn(partition.ParkedEntitiesRange(ew.cfg.Partition, cause))
		if err != nil {
			return err
		}
		if len(ranges) > 0 {
			ew.trials.add(ranges)
			ew.nextRetry, ew.retryPause = ew.uptime+pause, pause
		}
	}
	return nil
}

// withheld parks an entity whose code is bound here, but has not passed preflight. If its state did not fit
// before, preflight must still see that.
func (ew *entityWaits) withheld(in *loadedInstance, j *job) error {
	if !in.hasUnfitState() {
		return ew.parking.parkAfter(j, parkedBy(in, partition.Unbound, j.err))
	}
	if j.bindings != ew.parking.bindingsChanges {
		ew.instances.requestTurn(in)
	}
	return nil
}

// hasUnfitState reports whether an entity is parked because no code can decode its state.
func (in *loadedInstance) hasUnfitState() bool {
	return in.entity != nil && in.record.Parked.Cause == partition.StateMismatch
}

// dropState deletes a state that no code can decode. The operation "delete" cannot do that while others wait
// before it. They all run now.
func (es *entities) dropState(in *loadedInstance) error {
	if j := in.job; j != nil { // its result is for the old state
		in.job = nil
		in.entity.putBack(in.record, j.messages)
	}
	if err := es.instances.loadInbox(in); err != nil {
		return err
	}
	es.instances.requestTurn(in)
	return partition.DropState(&es.state, in.addr, in.record, in.entity.takeOwnTimers())
}
