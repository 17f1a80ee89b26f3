package leader

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition"
)

// maxCauses is how many causes of each kind a status lists.
const maxCauses = 20

// addCauses adds why an instance stands still.
func (rd *readers) addCauses(s partition.Reader, addr partition.Address, rec *partition.Record, in *api.Instance) error {
	if rec.Status.Ended() {
		return nil
	}
	cs := causes{state: s, addr: addr, since: rec.Updated}
	if rec.IsSuspended() && rec.Above.By != "" {
		cs.add(history.Cause{Kind: history.WaitsForResume, Target: rec.RefusedEvent(), Since: rec.Suspended, Reason: rec.Above.Reason, Subject: string(rec.Above.By)})
	}
	if rec.SuspendedItself() {
		cs.add(history.Cause{Kind: history.WaitsForResume, Target: rec.RefusedEvent(), Since: rec.Suspended, Reason: rec.SuspendReason})
	}
	cs.addParked(rec)
	cs.addHeldWork(rec)
	cs.addPlace(rec.Place)
	rd.addSlowRun(&cs)
	cs.addBackOffs(rec.Retries)
	cs.addNamed(history.WaitsForEvent, rec.Awaits, rec.AwaitsSince)
	describeSkipped(cs.all, rec)
	if rec.StartArmed {
		cs.add(history.Cause{Kind: history.WaitsForTimer, Since: rec.Created, Until: rec.ScheduledStart})
	}
	if waitsForTurn(rec) {
		events := "stored events"
		if rec.Stored == 1 {
			events = "stored event"
		}
		cs.add(history.Cause{Kind: history.WaitsForTurn, Reason: fmt.Sprintf("%d %s", rec.Stored, events)})
	}
	addRows(&cs, history.WaitsForActivity, rec.Activities, partition.ReadActivities, func(c *history.Cause, a *partition.Activity) {
		rd.describeActivity(addr, c, a)
		if r, again := codeRetryOf(rec.Retries, *c.Task); again {
			c.Since, c.Attempt, c.LastFailure, c.SealedFailure = r.First, r.Attempt, r.LastFailure, ""
		}
	})
	addRows(&cs, history.WaitsForChild, rec.Children, partition.ReadChildren, func(c *history.Cause, child partition.Child) {
		c.Target, c.Name, c.Since = string(child.Instance), child.Name, child.Since
	})
	addRows(&cs, history.WaitsForEntity, rec.Calls, partition.ReadCalls, func(c *history.Cause, call partition.Call) {
		c.Target, c.Name, c.Since = string(call.Target), call.Operation, call.Since
	})
	addRows(&cs, history.WaitsForLock, rec.Sections, partition.ReadSections, func(c *history.Cause, section *partition.Section) {
		in.Sections = append(in.Sections, *c.Task)
		if !section.Entered { // else it does not wait for it any more
			c.Target, c.Since = string(section.LockSet[section.Acquired]), section.Since
			c.Reason = fmt.Sprintf("%d of its %d entities are locked", section.Acquired, len(section.LockSet))
		}
	})
	addRows(&cs, history.WaitsForTimer, rec.Timers, partition.ReadTimerRows, func(c *history.Cause, t partition.TimerRow) {
		if _, listed := codeRetryOf(rec.Retries, *c.Task); !listed {
			c.Since, c.Until = t.Since, t.Due
		}
	})
	cs.describeGraces()
	rd.addIdle(&cs, rec)
	if cs.err == nil {
		cs.err = partition.DescribeLimits(s, addr, rec, cs.all)
	}
	rd.addQueue(&cs, rec)
	cs.addNamed(history.WaitsForUpdate, rec.Updates, rec.HandlesSince) // last: lists show the first cause, and a handler holds nothing up
	cs.markIdle(rec.Place)
	in.Causes = cs.all
	for _, c := range cs.all {
		in.Waiting = append(in.Waiting, c.String())
	}
	return cs.err
}

// entityCauses returns why the code of an entity makes no progress.
func (rd *readers) entityCauses(addr partition.Address, rec *partition.Record) []history.Cause {
	cs := causes{addr: addr, since: rec.Updated}
	cs.addParked(rec)
	rd.addSlowRun(&cs)
	rd.addQueue(&cs, rec)
	return cs.all
}

// addSlowRun adds a job that runs for long, or waits for its memory.
func (rd *readers) addSlowRun(cs *causes) {
	if since, ok := rd.memoryWaits.Load(api.InstanceRef{Hub: cs.addr.Hub, ID: cs.addr.ID}); ok {
		const reason = "other instances use what its leader's node has for replays and large messages"
		cs.add(history.Cause{Kind: history.WaitsForCapacity, State: history.MemoryBusy, Since: since.(time.Time), Reason: reason})
	}
	if began, ok := rd.slowRuns.Load(api.InstanceRef{Hub: cs.addr.Hub, ID: cs.addr.ID}); ok {
		cs.add(history.Cause{Kind: history.WaitsForTurn, Began: began.(time.Time)})
	}
}

// fullDisks is the cause of all that wait in a partition with [NoSpace].
var fullDisks = history.Cause{Kind: history.WaitsForCapacity, State: history.DisksFull, Reason: "the disks of its partition are full"}

func (rd *readers) disksFull() bool { return rd.cfg.Space != nil && rd.cfg.Space() == NoSpace }

// causes collects why an instance stands still.
type causes struct {
	state partition.Reader
	addr  partition.Address
	since time.Time // of causes that do not know it better
	all   []history.Cause
	err   error // of [addRows]
}

func (cs *causes) add(c history.Cause) {
	if c.Since.IsZero() && c.More == 0 {
		c.Since = cs.since
	}
	cs.all = append(cs.all, c)
}

// codeStates are the states of instances that are parked because of their code.
var codeStates = map[partition.ParkCause]history.CauseState{
	partition.Unbound:              history.CodeUnbound,
	partition.Nondeterministic:     history.CodeMismatch,
	partition.Stuck:                history.CodeStuck,
	partition.Unrecordable:         history.CodeUnrecordable,
	partition.LocalActivityUnbound: history.CodeLacksLocal,
	partition.Panicked:             history.CodePanicked,
	partition.CodecFailed:          history.CodeCodecFails,
}

// entityStates replace codeStates for entities.
var entityStates = map[partition.ParkCause]history.CauseState{
	partition.StateMismatch:    history.CodeStateMismatch,
	partition.OperationUnbound: history.CodeLacksOperation,
}

// addParked says why the instance is parked.
func (cs *causes) addParked(rec *partition.Record) {
	c := history.Cause{Kind: history.WaitsForCode, Target: rec.RefusedEvent(), State: codeStates[rec.Parked.Cause], Since: rec.ParkedSince(), Reason: rec.Parked.Reason}
	switch rec.Parked.Cause {
	case partition.NotParked:
		return
	case partition.NoRoom:
		c.Kind = history.WaitsForCapacity
		_, c.Target, _ = strings.Cut(rec.Parked.Name, "/") // see [entityName]; lanes have no target
		if rec.Parked.LacksMemory() {
			c.State = history.MemoryTooSmall
		} else if rec.Parked.Name == partition.BelowLevel {
			c.State = history.NeedsUpgrade
		}
	case partition.Stuck:
		if rec.Parked.MayEndProcess() {
			c.State = history.CodeEndsProcess
		}
	case partition.NeedsDecision:
		c.Kind = history.WaitsForDecision
	case partition.Unbound:
		c.Name, c.Version = rec.Name, rec.Version
	}
	if state, ok := entityStates[rec.Parked.Cause]; ok && rec.Entity != nil {
		c.State = state
	}
	if rec.Parked.AwaitsRelease() {
		c.State = history.CodeAwaitsRelease
	}
	if c.State != history.NeedsUpgrade {
		setCode(&c, rec.Parked.Why)
	}
	cs.add(c)
}

func setCode(c *history.Cause, why reason.Reason) { c.Code, c.Subject = string(why.Code), why.Subject }

// addNamed adds events or updates.
func (cs *causes) addNamed(kind history.WaitKind, names []string, since func(int) time.Time) {
	for i, name := range names {
		if i == maxCauses {
			cs.add(history.Cause{Kind: kind, More: int64(len(names) - i)})
			return
		}
		cs.add(history.Cause{Kind: kind, Target: name, Since: since(i)})
	}
}

// addRows adds the pending rows of one kind. describe fills in the cause. If there is no target and no time
// then, the row is left out.
func addRows[T any](cs *causes, kind history.WaitKind, count int64, read func(partition.Reader, partition.Address, func(int32, T) bool) error, describe func(*history.Cause, T)) {
	if count == 0 || cs.err != nil {
		return
	}
	shown := int64(0)
	cs.err = read(cs.state, cs.addr, func(id int32, row T) bool {
		c := history.Cause{Kind: kind, Task: &id}
		if describe(&c, row); c.Target != "" || !c.Until.IsZero() {
			cs.add(c)
		}
		shown++
		return shown < maxCauses
	})
	if more := count - shown; more > 0 && cs.err == nil {
		cs.add(history.Cause{Kind: kind, More: more})
	}
}

// describeActivity says where an activity is.
func (rd *readers) describeActivity(addr partition.Address, c *history.Cause, a *partition.Activity) {
	c.Target, c.Since, c.Attempt, c.LastFailure, c.Lost = a.Name, a.First, a.Attempt, a.LastFailure, a.MayHaveActed
	if f := a.Panic; f != nil && strings.HasPrefix(a.LastFailure, f.Brief()) { // or it is that of an earlier attempt
		c.SealedFailure = history.Sealed(f.Data)
	}
	if a.Canceled {
		defer describeCanceled(c, a)
	}
	if !a.Outside.IsZero() {
		c.State, c.Until = history.ActivityByToken, a.OutsideDeadline
		c.Token = history.AttemptToken{Hub: addr.Hub, Instance: addr.ID, Execution: a.Execution, TaskID: *c.Task, Fence: a.Outside}.String()
		return
	}
	if a.AwaitsRepair() {
		describeRepairWait(c, a)
		return
	}
	c.Overdue = rd.cfg.Dispatcher.Overdue(a.Name)
	c.Until = a.NextAttempt
	id := contract.AttemptID{Partition: addr.Partition, Hub: addr.Hub, Instance: addr.ID, Execution: a.Execution, TaskID: *c.Task}
	if run, ok := rd.attempts.find(id); ok {
		id.Fence = run.fence
		if c.Node = rd.cfg.Dispatcher.Node(id); c.Node != "" { // otherwise it is offered, and may be refused
			c.State, c.Began = history.ActivityRunning, run.began
			return
		}
	}
	if a.NextAttempt.After(rd.cfg.Clock()) {
		c.State = history.ActivityBacksOff
	} else if rd.awaited.Load().delays(addr.Hub, a) {
		c.State, c.Reason = history.ActivityQueued, awaitedReason
		setCode(c, reason.WorkerGrace.With())
		return
	}
	err := rd.cfg.Dispatcher.Obstacle(activityWork(addr.Hub, a), a.Options)
	switch {
	case errors.Is(err, ErrNoNode):
		c.State, c.Reason = history.ActivityUnbound, err.Error()
	case err == nil || c.State != "":
	case errors.Is(err, ErrHubLimited):
		c.State, c.Reason = history.ActivityHubLimited, err.Error()
	case errors.Is(err, ErrLimited):
		c.State, c.Reason = history.ActivityLimited, err.Error()
	default:
		c.State, c.Reason = history.ActivityQueued, err.Error()
	}
	rd.describePermit(addr.Hub, c, a)
	rd.describeSuspicion(id, c, a)
	switch c.State {
	case history.ActivityUnbound:
		setCode(c, reason.Of(err).Or(reason.ActivityUnbound))
	case history.ActivityQueued:
		setCode(c, reason.Of(err).Or(reason.Queued))
	}
}
