package httpapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
)

// How long the start of an unknown orchestrator waits for a worker, and how often it looks for one.
const (
	workerPatience = 3 * time.Second
	workerInterval = 100 * time.Millisecond
)

// codeSource is the part of a [cluster.Node] that knows which code there is.
type codeSource interface {
	MayBind(work history.Work) bool
	BoundSpellings(work history.Work) []string
	KnownWorkers(hub history.TaskHub) []history.Worker
	CountInstances(ctx context.Context, q cluster.CountQuery) (api.InstanceCounts, error)
}

// nodeCode is the codeSource of a node.
type nodeCode struct {
	*cluster.Hosts
	*cluster.Runs
}

// codeCheck finds the orchestrator that a start means, and refuses unknown ones. In doubt it accepts: the sender of
// a webhook does not repeat a request after 400, but an instance can wait for its code.
type codeCheck struct {
	source   codeSource
	patience time.Duration
}

// resolve returns the name of an orchestrator as its code spells it. It returns [errNoCode] if nothing indicates
// that somebody runs it.
func (c codeCheck) resolve(ctx context.Context, work history.Work) (string, error) {
	names, err := c.present(ctx, work)
	if err == nil && len(names) == 0 {
		names, err = c.earlier(ctx, work)
	}
	for over := time.After(c.patience); err == nil && len(names) == 0; names, err = c.present(ctx, work) {
		select {
		case <-time.After(workerInterval):
		case <-ctx.Done():
			return "", fmt.Errorf("wait for a worker: %w", ctx.Err())
		case <-over:
			job := history.Work{Hub: work.Hub, Kind: work.Kind, Name: builtin.JobOf(work.Name)}
			if jobs := c.source.BoundSpellings(job); len(jobs) > 0 {
				return "", fmt.Errorf("%w: %q is an activity; to run it as a job, start %q", errNoCode, work.Name, jobs[0])
			}
			return "", fmt.Errorf("%w: no node and no worker of task hub %q runs %s; check the name, or start its worker", errNoCode, work.Hub, work)
		}
	}
	if err != nil {
		return "", fmt.Errorf("look for earlier instances of %s: %w", work, err)
	}
	slices.Sort(names)
	if names = slices.Compact(names); len(names) > 1 {
		return "", invalid("%s could be any of %q; write its name in the case of one of them", work, names)
	}
	return names[0], nil
}

// checkStart refuses the request of an operation if it would start an orchestrator that nobody runs under exactly that name.
func (c codeCheck) checkStart(ctx context.Context, hub history.TaskHub, request any) error {
	starter, ok := request.(interface{ Starts() *api.NewRun })
	if !ok {
		return nil
	}
	run := starter.Starts()
	if run == nil || run.Name == "" { // the handler refuses an empty name
		return nil
	}
	name, err := c.resolve(ctx, history.Work{Hub: hub, Kind: history.OrchestratorWork, Name: run.Name, Version: run.Version})
	if err == nil && name != run.Name {
		err = fmt.Errorf("%w: %q is spelled %q", errNoCode, run.Name, name)
	}
	return err
}

// present returns the names that a start may mean, among those of Go programs and connected workers.
func (c codeCheck) present(ctx context.Context, work history.Work) ([]string, error) {
	names, asWritten := c.source.BoundSpellings(work), []string{work.Name}
	if slices.Contains(names, work.Name) {
		return asWritten, nil
	}
	unlisted := false // a worker takes the name, but does not tell how it spells it
	for _, w := range c.source.KnownWorkers(work.Hub) {
		if w.Go == nil && (w.Filter == nil || w.Filter.Matches(work)) { // the names of Go workers are bound ones
			listed := spellings(w, work)
			names, unlisted = append(names, listed...), unlisted || len(listed) == 0
		}
	}
	switch {
	case slices.Contains(names, work.Name), len(names) == 0 && (unlisted || c.source.MayBind(work)):
		return asWritten, nil
	case unlisted: // failed instances prove nothing here: such a worker fails the names that it lacks
		if ran, err := c.ran(ctx, work, history.Running, history.Completed); ran || err != nil {
			return asWritten, err
		}
	}
	return names, nil
}

// spellings returns how a worker spells the name of some work.
func spellings(w history.Worker, work history.Work) (names []string) {
	if w.Names == nil {
		return nil
	}
	for _, name := range w.Names[work.Kind] {
		if strings.EqualFold(name, work.Name) {
			names = append(names, name)
		}
	}
	return names
}

// earlier returns the names that a start may mean, among those of earlier instances. These tell of workers that are
// away. All nodes see them, also after a restart.
func (c codeCheck) earlier(ctx context.Context, work history.Work) (names []string, _ error) {
	begun := []history.Status{history.Running, history.Completed, history.Failed}
	if ran, err := c.ran(ctx, work, begun...); ran || err != nil {
		return []string{work.Name}, err
	}
	counts, err := c.source.CountInstances(ctx, cluster.CountQuery{Hub: work.Hub, Filter: history.Filter{Status: begun}, By: history.GroupByName})
	if errors.Is(err, api.ErrInvalid) { // the task hub has too many names to compare
		return nil, nil
	}
	for name, n := range counts.Groups {
		if n > 0 && strings.EqualFold(name, work.Name) {
			names = append(names, name)
		}
	}
	return names, err
}

// ran reports whether the task hub may have an instance with exactly this name, and one of the statuses.
func (c codeCheck) ran(ctx context.Context, work history.Work, statuses ...history.Status) (bool, error) {
	counts, err := c.source.CountInstances(ctx, cluster.CountQuery{Hub: work.Hub, Filter: history.Filter{Name: work.Name, Status: statuses}})
	return counts.Groups[""] > 0 || counts.Incomplete, err
}
