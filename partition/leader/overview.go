package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// Findings looks for instances that need a person. It sees everything that was committed before the call.
func (l *Leader) Findings(ctx context.Context, req api.SampleRequest) (found partition.Findings, err error) {
	rd := &l.loop.readers
	obstacles := make(map[queueKey]error) // the dispatcher has a lock that running work needs
	obstacle := func(a *partition.Activity) error {
		key := queueKeyOf(req.Hub, a)
		if _, known := obstacles[key]; !known {
			obstacles[key] = rd.cfg.Dispatcher.Obstacle(activityWork(req.Hub, a), a.Options)
		}
		return obstacles[key]
	}
	noNode := func(a *partition.Activity) error {
		if err := obstacle(a); errors.Is(err, ErrNoNode) {
			return err
		}
		return nil
	}
	dispatched := func(addr partition.Address, taskID int32, a *partition.Activity) bool {
		_, found := rd.attempts.find(contract.AttemptID{Partition: addr.Partition, Hub: addr.Hub, Instance: addr.ID, Execution: a.Execution, TaskID: taskID})
		return found
	}
	held := func(addr partition.Address, taskID int32, a *partition.Activity) *history.LimiterWait {
		var c history.Cause
		if rd.describePermit(req.Hub, &c, a); c.Limiter == nil || c.Limiter.Hold == nil || dispatched(addr, taskID, a) {
			return nil
		}
		return c.Limiter
	}
	noRoom := func(addr partition.Address, taskID int32, a *partition.Activity) error {
		if err := obstacle(a); !dispatched(addr, taskID, a) && !errors.Is(err, ErrLimited) { // a limit is what somebody has asked for
			return err
		}
		return nil
	}
	var open int64
	incomplete, err := l.search(ctx, req.Hub, history.Filter{}, func(s partition.Reader) (err error) {
		if open, err = countOpen(s, rd.cfg.Partition, req.Hub); err != nil {
			return err
		}
		if err = l.loop.trends.recall(rd.ctx, s, rd.cfg.Partition, req.Hub, rd.cfg.Clock(), open); err != nil {
			return err
		}
		var unread error
		idle := func(addr partition.Address, rec *partition.Record, taskID int32) partition.IdleAttempt {
			attempt, err := rd.idleAttempt(s, addr, rec, taskID)
			unread = cmp.Or(unread, err)
			return attempt
		}
		found, err = l.sample(req).Findings(s, partition.Surroundings{Now: rd.cfg.Clock(), DisksFull: rd.disksFull(), Paused: rd.paused(), Frozen: rd.inFreeze.Load(), NoNode: noNode, NoRoom: noRoom, Held: held, Idle: idle, Silent: rd.silentIn(req.Hub)})
		return cmp.Or(err, unread)
	})
	if err == nil {
		rd.addHeld(req.Hub, &found)
		found.LastHour = l.loop.trends.lastHour(req.Hub, rd.cfg.Clock(), open)
	}
	found.Partial = found.Partial || incomplete
	return found, err
}

// silentIn returns [partition.Surroundings].Silent.
func (rd *readers) silentIn(hub history.TaskHub) func(partition.Address, *partition.Record) bool {
	w := rd.cfg.Workers
	if w == nil || !w.AnySilent(hub) {
		return nil
	}
	return func(a partition.Address, r *partition.Record) bool {
		begunInGo := r.Entity == nil && r.Worker == nil && r.Episodes > 0
		return !begunInGo && w.HeldUpBySilence(workOf(a, r.Name, r.Version), r.Worker != nil)
	}
}

// CodeInUse counts open orchestrations by name and version, as [partition.Sample.CodeInUse] does.
func (l *Leader) CodeInUse(ctx context.Context, req api.SampleRequest) (a api.CodeAnswer, err error) {
	a.Incomplete, err = l.search(ctx, req.Hub, history.Filter{}, func(s partition.Reader) (err error) {
		a.Uses, err = l.sample(req).CodeInUse(s)
		return err
	})
	if errors.Is(err, partition.ErrTooManyNames) {
		err = fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return a, err
}

// ReleaseRuns says on which releases the runs of a task hub are, and how the newest ones fare.
func (l *Leader) ReleaseRuns(ctx context.Context, req api.ReleasesRequest) (runs partition.ReleaseRuns, err error) {
	incomplete, err := l.search(ctx, req.Sample.Hub, history.Filter{}, func(s partition.Reader) (err error) {
		runs, err = l.sample(req.Sample).ReleaseRuns(s, min(req.Open, maxPageReads), req.Since)
		return err
	})
	runs.AtLeast = runs.AtLeast || incomplete
	return runs, err
}

func (l *Leader) sample(req api.SampleRequest) partition.Sample {
	return partition.Sample{Partition: l.loop.cfg.Partition, Hub: req.Hub, Records: min(req.Records, maxPageReads)}
}
