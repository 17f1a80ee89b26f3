package client

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// Schedules manages the schedules of a task hub. A method that changes a schedule returns when that is
// committed. If there is no schedule with the name, the error is [ErrNotFound].
type Schedules struct{ client *Client }

// Schedules returns the schedules of the client's task hub. It does not call the cluster.
func (c *Client) Schedules() *Schedules { return &Schedules{c} }

// ScheduledStart makes a schedule start an orchestration:
//
//	target, err := client.ScheduledStart(c, Report, ReportInput{Region: "eu"})
//	err = c.Schedules().Create(ctx, schedule.Spec{Name: "nightly", Cron: "0 2 * * *", Target: target})
func ScheduledStart[In, Out any](c *Client, d reprise.Orchestrator[In, Out], input In) (schedule.Target, error) {
	payload, err := c.encode(input, "input of orchestration %q", d.Name())
	return schedule.Target{Orchestration: d.Name(), Version: d.VersionName(), Input: payload}, err
}

// ScheduledSignal makes a schedule signal an entity.
func ScheduledSignal[State, In, Out any](c *Client, e reprise.EntityRef[State], p reprise.Operation[State, In, Out], input In) (schedule.Target, error) {
	payload, err := c.encode(input, "input of operation %q", p.Name())
	return schedule.Target{Entity: e.ID(), Operation: p.Name(), Input: payload}, err
}

// LastResult returns the output of the completed run of a schedule with the latest scheduled time. ok is false if there
// is none, or if all are purged; retention spares that run. A scheduled run gets it from an activity; see [From].
//
// A backfill of earlier times does not change the result. A Go worker needs the role read for this call.
func LastResult[In, Out any](ctx context.Context, c *Client, name string, d reprise.Orchestrator[In, Out]) (out Out, ok bool, err error) {
	id, err := c.lastCompleted(ctx, name, d.Name())
	if id == "" {
		return out, false, err
	}
	out, err = Attach(c, d, id).Result(ctx)
	return out, err == nil, err
}

// lastCompleted finds the run for [LastResult]. Lists begin with the newest, and no run is created before its time.
// So the search ends at the first run that was created before the best time so far. After a backfill that is far
// away, so the schedule answers for all but the newest runs, whose ends it may not know yet.
func (c *Client) lastCompleted(ctx context.Context, name, orchestrator string) (id history.InstanceID, _ error) {
	const clockSkew, newest = time.Minute, 32
	latest, seen := time.Time{}, 0
	completed := Filter{Name: orchestrator, Parent: schedule.EntityID(name), Status: []history.Status{history.Completed}}
	for run, err := range c.List(ctx, completed, WithPageSize(newest)) {
		if err != nil {
			return "", err
		}
		if run.Created.Add(clockSkew).Before(latest) {
			break
		}
		if at := schedule.TimeOf(run.ID, run.Tags); at.After(latest) {
			id, latest = run.ID, at
		}
		if seen++; seen == newest {
			if known, err := c.rememberedRun(ctx, name, orchestrator); err != nil && !errors.Is(err, ErrNotFound) {
				return "", err
			} else if known.Time.After(latest) {
				return known.Instance, nil
			} else if known.Instance != "" {
				break
			}
		}
	}
	return id, nil
}

// rememberedRun returns [schedule.State.LastCompleted]. It is zero if the schedule does not track that, or if the run
// has no result of the orchestrator.
func (c *Client) rememberedRun(ctx context.Context, name, orchestrator string) (schedule.Run, error) {
	e, err := c.Entity(ctx, schedule.EntityID(name))
	var s schedule.State
	if err == nil && len(e.State) > 0 {
		err = json.Unmarshal(e.State, &s)
	}
	if err != nil || s.Completed.Instance == "" {
		return schedule.Run{}, err
	}
	last := s.LastCompleted()
	if last.Cause == schedule.Backfilled || last.Cause == schedule.Reopened {
		return schedule.Run{}, nil // a later time may have run before the schedule began to track that
	}
	if in, err := c.Status(ctx, last.Instance); err != nil || in.Status != history.Completed || in.Name != orchestrator {
		return schedule.Run{}, err
	}
	return last, nil
}

// Create creates a schedule. The error is [ErrExists] if one has the name, and [ErrInvalid] if something is
// wrong with the new one. The text says what.
func (s *Schedules) Create(ctx context.Context, spec schedule.Spec) error {
	_, err := Do(ctx, s.client, api.CreateSchedule, api.ScheduleParams{Schedule: spec.Name, Spec: spec})
	return err
}

// Replace gives a schedule new settings, which apply to later times. It keeps its runs, and stays paused if
// it is paused. If there is no schedule with the name, Replace creates one. A schedule that code declares then
// stops following that code; see [Schedules.Reset].
func (s *Schedules) Replace(ctx context.Context, spec schedule.Spec) error {
	_, err := Do(ctx, s.client, api.ReplaceSchedule, api.ScheduleParams{Schedule: spec.Name, Spec: spec})
	return err
}

// Reset gives up what [Schedules.Replace] has changed in a schedule that code declares. A program that runs then gives it
// the declared settings, usually within 30 seconds. The error is [ErrInvalid] if no code has declared it.
func (s *Schedules) Reset(ctx context.Context, name string) error {
	_, err := Do(ctx, s.client, api.ResetSchedule, api.ScheduleName{Schedule: name})
	return err
}

// Get returns a schedule with its next times, its last runs, and warnings about its times.
func (s *Schedules) Get(ctx context.Context, name string) (schedule.View, error) {
	return Do(ctx, s.client, api.GetSchedule, api.ScheduleName{Schedule: name})
}

// List yields all schedules. An error ends the loop.
func (s *Schedules) List(ctx context.Context) iter.Seq2[schedule.View, error] {
	return func(yield func(schedule.View, error) bool) {
		for cursor := ""; ; {
			views, next, err := s.Page(ctx, cursor, 0)
			if err != nil {
				yield(schedule.View{}, err)
				return
			}
			for _, v := range views {
				if !yield(v, nil) {
					return
				}
			}
			if cursor = next; cursor == "" {
				return
			}
		}
	}
}

// Page returns a page of the schedules, in the order of their names. cursor is next of the page before, or empty; next is
// empty after the last page. A page has at most 100, which is also what limit 0 means.
func (s *Schedules) Page(ctx context.Context, cursor string, limit int) (views []schedule.View, next string, err error) {
	page, err := Do(ctx, s.client, api.ListSchedules, api.ScheduleListParams{Cursor: cursor, Limit: limit})
	return page.Schedules, page.Cursor, err
}

// Pause stops a schedule until [Schedules.Resume]. What it has started runs on. The reason is for people.
func (s *Schedules) Pause(ctx context.Context, name, reason string) error {
	_, err := Do(ctx, s.client, api.PauseSchedule, api.PauseScheduleParams{Schedule: name, Reason: reason})
	return err
}

// Resume lets a paused schedule go on. The times of the pause are missed times; [schedule.Missed] says what
// happens to them.
func (s *Schedules) Resume(ctx context.Context, name string) error {
	_, err := Do(ctx, s.client, api.ResumeSchedule, api.ScheduleName{Schedule: name})
	return err
}

// Trigger runs a schedule now. It returns the ID of the new orchestration. That is empty if an entity got a
// signal, or if the run waits for the one before.
func (s *Schedules) Trigger(ctx context.Context, name string) (history.InstanceID, error) {
	run, err := Do(ctx, s.client, api.TriggerSchedule, api.ScheduleName{Schedule: name})
	return run.Instance, err
}

// BackfillOption configures [Schedules.Backfill].
type BackfillOption func(*api.BackfillParams)

// RunAgain makes a backfill also run times that have run before.
func RunAgain() BackfillOption { return func(r *api.BackfillParams) { r.Again = true } }

// OnlyCount makes a backfill only return how many times would run. That needs only the role read.
func OnlyCount() BackfillOption { return func(r *api.BackfillParams) { r.DryRun = true } }

// Backfill runs a schedule for the past times in a period that have not run. Both ends belong to the period.
// It returns how many times will run, one after the other.
func (s *Schedules) Backfill(ctx context.Context, name string, from, to time.Time, opts ...BackfillOption) (times int64, err error) {
	request := api.BackfillParams{Schedule: name, From: from, To: to, AnyNumber: true}
	for _, opt := range opts {
		opt(&request)
	}
	done, err := Do(ctx, s.client, api.BackfillSchedule, request)
	return done.Times, err
}

// Delete deletes a schedule. What it has started runs on.
func (s *Schedules) Delete(ctx context.Context, name string) error {
	_, err := Do(ctx, s.client, api.DeleteSchedule, api.ScheduleName{Schedule: name})
	return err
}
