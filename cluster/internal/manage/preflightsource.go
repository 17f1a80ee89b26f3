package manage

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/replay"
	"github.com/reprise-run/reprise/schedule"
)

// Histories returns what preflight reads of a task hub.
func (dg *Diagnosis) Histories(hub history.TaskHub) rollout.Source {
	return preflightSource{dg, []api.TaskHub{{Name: hub}}}
}

// AllHistories returns what preflight reads of all task hubs, with the runs that their schedules will start.
func (dg *Diagnosis) AllHistories(ctx context.Context) (rollout.Source, error) {
	hubs, err := dg.hubs.TaskHubs(ctx)
	if err != nil {
		return nil, err
	}
	return rollout.WithSchedules(preflightSource{dg, hubs}), nil
}

// preflightSource implements [replay.Source], [replay.ScheduleSource] and [replay.StateSource] for all task hubs.
type preflightSource struct {
	diagnosis *Diagnosis
	hubs      []api.TaskHub
}

// errListsIncomplete: see [InstancesList].Incomplete.
var errListsIncomplete = errors.New("the cluster still lists the orchestrations of an older release")

// List returns the orchestrations that match a filter, one task hub after the other.
func (s preflightSource) List(ctx context.Context, f history.Filter) iter.Seq2[replay.Instance, error] {
	return func(yield func(replay.Instance, error) bool) {
		for _, hub := range s.hubs {
			if hub.Name == "" { // no task hub, but the default settings
				continue
			}
			q := InstancesQuery{Hub: hub.Name, Filter: f, Limit: 1000}
			for more := true; more; more = q.Cursor != "" {
				page, err := s.diagnosis.runs.Instances(ctx, q)
				if err == nil && page.Incomplete {
					err = errListsIncomplete
				}
				if err != nil {
					yield(replay.Instance{}, err)
					return
				}
				for _, in := range page.Instances {
					id := engine.Identity{Hub: hub.Name, Instance: in.Ref.ID, Execution: in.Execution}
					if !yield(replay.Instance{Identity: id, Name: in.Name, Version: in.Version, Causes: in.Causes, OnWorker: in.OnWorker}, nil) {
						return
					}
				}
				q.Cursor = page.Cursor
			}
		}
	}
}

// History ends early if the execution that replays it outgrows the node's memory.
func (s preflightSource) History(ctx context.Context, in replay.Instance) iter.Seq2[history.Event, error] {
	return func(yield func(history.Event, error) bool) {
		req := api.HistoryRequest{Instance: api.InstanceRef{Hub: in.Hub, ID: in.Instance}, Execution: in.Execution}
		var read historyMemory
		defer read.release()
		growth := memory.Replay{Heap: s.diagnosis.memory.Heap}
		defer growth.Discard()
		for more := true; more; more = req.FromEpisode != 0 {
			page, err := s.diagnosis.runs.History(ctx, req)
			if errors.Is(err, api.ErrNotFound) {
				err = replay.ErrGone
			}
			if err == nil && page.NextEpisode != 0 {
				err = read.reserve(ctx, s.diagnosis.memory.Replays)
			}
			if err != nil {
				yield(history.Event{}, err)
				return
			}
			for _, e := range page.Events {
				if !yield(e, nil) {
					return
				}
			}
			if page.NextEpisode != 0 && !growth.Fits(int64(history.PayloadBytes(page.Events))) {
				s.diagnosis.log.Warn("checked only the beginning of a history, because its execution does not fit into memory", "taskhub", in.Hub, "instance", in.Instance)
				return
			}
			req.Execution, req.FromEpisode = page.Execution, page.NextEpisode
		}
	}
}

// Schedules leaves out those whose version is still to come. A program without it takes nothing away.
func (s preflightSource) Schedules(ctx context.Context) (map[history.TaskHub][]schedule.Start, error) {
	all := make(map[history.TaskHub][]schedule.Start)
	for _, hub := range s.hubs {
		if hub.Name == "" { // no task hub, but the default settings
			continue
		}
		starts, err := s.diagnosis.flow.startingSchedules(ctx, hub.Name)
		if err != nil {
			return nil, err
		}
		known := make(map[history.Work]bool)
		for _, start := range starts {
			work := history.WorkOf(hub.Name, start.Orchestration, start.Version)
			if _, asked := known[work]; !asked && !start.HasRun && start.Version != "" {
				if known[work], err = s.diagnosis.knowsVersion(ctx, work); err != nil {
					return nil, err
				}
			}
			if start.HasRun || known[work] {
				all[hub.Name] = append(all[hub.Name], start)
			}
		}
	}
	return all, nil
}

// knowsVersion reports whether a running program or a stored run has the version of an orchestrator.
func (dg *Diagnosis) knowsVersion(ctx context.Context, work history.Work) (bool, error) {
	bound := slices.Concat(dg.members.Versions(), dg.code.Versions())
	for _, w := range dg.hosts.GoWorkersOf(work) {
		if !w.Go.Withdrawn {
			bound = append(bound, w.Go.Versions...)
		}
	}
	if slices.Contains(bound, work.Name+"@"+work.Version) {
		return true, nil
	}
	for _, err := range (preflightSource{dg, []api.TaskHub{{Name: work.Hub}}}).List(ctx, history.Filter{Name: work.Name, Version: work.Version}) {
		return err == nil, err
	}
	return false, nil
}

// States returns the states of all entities with a name.
func (s preflightSource) States(ctx context.Context, name string) iter.Seq2[replay.State, error] {
	return func(yield func(replay.State, error) bool) {
		for _, hub := range s.hubs {
			if hub.Name == "" { // no task hub, but the default settings
				continue
			}
			q := EntitiesQuery{Hub: hub.Name, Prefix: history.EntityID(name, ""), State: true, Limit: maxEntitiesPage}
			for more := true; more; more = q.Token != "" {
				page, err := s.diagnosis.runs.Entities(ctx, q)
				if err != nil {
					yield(replay.State{}, err)
					return
				}
				for _, e := range page.Entities {
					if !yield(replay.State{Hub: hub.Name, Entity: e.Ref.ID, Payload: e.State}, nil) {
						return
					}
				}
				q.Token = page.Token
			}
		}
	}
}

// Causes returns what an entity waits for.
func (s preflightSource) Causes(ctx context.Context, of replay.State) ([]history.Cause, error) {
	e, err := s.diagnosis.runs.Entity(ctx, api.EntityStatusRequest{Entity: api.InstanceRef{Hub: of.Hub, ID: of.Entity}})
	return e.Causes, err
}
