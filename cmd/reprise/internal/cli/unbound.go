package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/reason"
)

// NoteUnboundIn writes a note if no node of d and no worker runs the orchestration.
func (p *Program) NoteUnboundIn(ctx context.Context, c *client.Client, d client.Cluster, name, waits string) {
	for _, n := range d.Nodes {
		if builtin.Binds(name, n.Orchestrations, n.Activities) || slices.ContainsFunc(n.Orchestrations, func(bound string) bool {
			bound, _, _ = strings.Cut(bound, "@") // a version of it
			return bound == name
		}) {
			return
		}
	}
	workers, err := c.Workers(ctx)
	if err != nil {
		return
	}
	if note := UnboundNote(d.Nodes, workers, name, waits); note != "" {
		p.Note("%s", note)
	}
}

// UnboundNote says why none of the nodes runs an orchestration. It is empty if a worker runs it.
func UnboundNote(nodes []client.Node, workers []history.Worker, name, waits string) string {
	for _, n := range nodes {
		for _, withheld := range n.Withheld {
			if quoted, _ := reason.ReadNotPassed(withheld); quoted == fmt.Sprintf("%q", name) {
				return fmt.Sprintf("orchestration %q has not passed preflight on any node; %s until it has (\"reprise cluster\" says why)", name, waits)
			}
		}
	}
	for _, w := range workers {
		if !w.Disconnected.IsZero() {
			continue
		}
		if w.Go != nil {
			if _, withheld := w.Go.Withheld[name]; withheld || w.BindsInGo(history.OrchestratorWork, name) {
				return ""
			}
			continue
		}
		if w.Filter == nil {
			return ""
		}
		if _, listed := w.Filter[history.OrchestratorWork][strings.ToLower(name)]; listed {
			return ""
		}
	}
	meant := reason.Meant(name, orchestrationsOf(nodes, workers))
	if meant == builtin.JobOf(name) {
		return fmt.Sprintf("%q is an activity, and no orchestration has that name; %s for one. To run the activity as a job, use the name %q", name, waits, meant)
	}
	if activity, isJob := builtin.ActivityOf(name); isJob {
		return fmt.Sprintf("no node or worker binds activity %q%s; %s until you start one that does", activity, reason.Offer(meant), waits)
	}
	return fmt.Sprintf("no node or worker has code for orchestration %q%s; %s until you start a worker that has it", name, reason.Offer(meant), waits)
}

// orchestrationsOf returns the names for which nodes and workers have code.
func orchestrationsOf(nodes []client.Node, workers []history.Worker) (names []string) {
	for _, n := range nodes {
		for _, bound := range n.Orchestrations {
			if name, _, _ := strings.Cut(bound, "@"); name != "" {
				names = append(names, name)
			}
		}
		for _, activity := range n.Activities {
			if job := builtin.JobOf(activity); builtin.Binds(job, nil, n.Activities) {
				names = append(names, job)
			}
		}
	}
	for _, w := range workers {
		switch {
		case !w.Disconnected.IsZero():
		case w.Go != nil && w.Names != nil:
			names = append(names, w.Names[history.OrchestratorWork]...)
		case w.Filter != nil:
			names = slices.AppendSeq(names, maps.Keys(w.Filter[history.OrchestratorWork]))
		}
	}
	return names
}
