package leader

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/actions"
	"github.com/reprise-run/reprise/partition"
)

// Forecast says what an action would do. It changes nothing, and the loop does not wait for it. The answer is
// linearizable. Errors: [api.ErrNotFound], and [api.ErrExists] if another instance has the ID of the child.
func (l *Leader) Forecast(ctx context.Context, req api.ForecastRequest) (f api.Forecast, err error) {
	if err := validateTarget(req.Instance, api.RequestIdentity{}); err != nil {
		return f, err
	}
	rd := &l.loop.readers
	if err := rd.confirm(ctx); err != nil {
		return f, err
	}
	if actions.Of(req.Action).Rewinds {
		select {
		case rd.wholeHistory <- struct{}{}:
			defer func() { <-rd.wholeHistory }()
		case <-ctx.Done():
			return f, ctx.Err()
		}
	}
	in, err := rd.readInstance(req.Instance, func(s partition.Reader, addr partition.Address, rec *partition.Record, _ *api.Instance) error {
		f = api.Forecast{Begun: rec.Status != history.Pending}
		switch req.Action {
		case history.Raise:
			f.Awaited = awaits(rec, req.Event)
			setObstacle(&f, rd.refuseRaise(rec, req.Event))
		case history.Restart, history.Fork:
			return rd.forecastAnew(ctx, s, addr, rec, req, &f)
		case history.RetryNow:
			return rd.forecastRetry(s, addr, rec, req.Task, &f)
		case history.Resolve:
			return rd.forecastFailing(s, addr, req.Activity, &f)
		case history.Rewind:
			err := rd.forecastRewind(ctx, s, addr, rec, req, &f)
			if f.Obstacle != "" && f.Rewind.Plan == nil { // there is no room to read the history
				f.Rewind.Plan = &history.Plan{Stage: history.PlanProposed, Objections: []history.Objection{history.ObjectionImpossible}}
			}
			return err
		}
		return nil
	})
	f.Instance = in
	return f, err
}

func setObstacle(f *api.Forecast, refusal error) {
	if refusal != nil {
		f.Obstacle = refusal.Error()
	}
}

// space returns how much space the disks have now.
func (rd *readers) space() (s space) {
	if rd.cfg.Space != nil {
		s.now = rd.cfg.Space()
	}
	return s
}

func (rd *readers) refuseRaise(rec *partition.Record, name string) error {
	if err := rd.space().refuse(&raiseCommand{}, true); err != nil {
		return err
	}
	return rd.cfg.Limits.refuseCount(rec, rec.Stored, history.Untaken{Name: name})
}

func (rd *readers) forecastRetry(s partition.Reader, addr partition.Address, rec *partition.Record, task int32, f *api.Forecast) error {
	row, err := partition.ReadActivity(s, addr, task)
	if err != nil {
		return err
	}
	if row == nil {
		f.Obstacle = fmt.Sprintf("task %d is not a pending activity; it may have ended", task)
		return nil
	}
	f.Activity = history.Cause{Kind: history.WaitsForActivity, Task: &task}
	rd.describeActivity(addr, &f.Activity, row)
	due := !row.NextAttempt.After(rd.cfg.Clock()) && f.Activity.State != history.ActivityHeld
	setObstacle(f, refuseRetry(rec, row, f.Activity.State == history.ActivityRunning, due))
	return nil
}

// forecastAnew plans a restart or a fork. If there is no room to read the history, the forecast says so instead of a plan.
func (rd *readers) forecastAnew(ctx context.Context, s partition.Reader, addr partition.Address, rec *partition.Record, req api.ForecastRequest, f *api.Forecast) error {
	if refusal := rd.space().refuse(&startCommand{}, !req.NewID); refusal != nil && req.Child == nil {
		f.Rewind.Plan = &history.Plan{Stage: history.PlanProposed, Objections: []history.Objection{history.ObjectionImpossible}}
		setObstacle(f, refusal)
		return nil
	}
	err := rd.forecastRewind(ctx, s, addr, rec, req, f)
	if f.Rewind.Plan == nil && f.Obstacle != "" {
		f.Rewind.Unread, f.Obstacle = "its history is too large for a plan", ""
	}
	return err
}

func (rd *readers) forecastRewind(ctx context.Context, s partition.Reader, addr partition.Address, rec *partition.Record, req api.ForecastRequest, f *api.Forecast) (err error) {
	child := req.Child
	if child != nil && !partition.IsWantedChild(rec, *child) {
		return api.ErrExists
	}
	if anew := req.Action != history.Rewind; !anew && takesDecisions(rec, req.Guard) && child == nil && !req.Search {
		if f.Rewind.Plan, err = partition.ReadClaims(s, addr, rec, req.Guard); err == nil {
			_, err = moreDecisions(rec, req.Guard)
		}
	} else if anew || child == nil || child.Point != nil || req.Search || api.RewoundWithParent(rec.Status) {
		if refusal := refuseLargeRewind(&rd.cfg.Memory, rec); refusal != nil {
			setObstacle(f, refusal)
			return nil
		}
		var taken need
		if taken, err = rd.takeForRead(ctx, rewindBytes(rec)/replayCopies); err != nil {
			return err
		}
		defer taken.give()
		counted := takeForRewind(&rd.cfg.Memory, untilDone{s, rd.ctx}, 0)
		defer counted.give()
		found := findingsAbout(req.Found, rec)
		o := partition.RewindOptions{Undone: req.Undone, Guard: req.Guard, Below: found.Below, WithParent: child != nil}
		o.Followed = child != nil && child.Point != nil && child.Point.Followed
		o.BelowRerunLevel, o.Waits = rd.cfg.formatLevel() < history.RerunLevel, notedIn(rd.epoch)
		o.Search = req.Search && !o.BelowRerunLevel
		if anew {
			f.Rewind, err = partition.ForecastAnew(counted, addr, rec, req.Action, o)
		} else {
			f.Rewind, err = partition.ForecastRewind(counted, addr, rec, o)
		}
	}
	if errors.Is(err, api.ErrNotRewindable) {
		setObstacle(f, err)
		return nil
	}
	f.Obstacle = f.Rewind.RefuseUnnoted(addr.ID, req.Undone)
	return err
}
