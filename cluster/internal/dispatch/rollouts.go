package dispatch

import (
	"context"
	"slices"

	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/schedule"
)

// This file connects the parts that follow the releases of Go workers; see package rollout.

// newRolloutParts uses the directory and the gateway only later.
func (h *Hosts) newRolloutParts() {
	h.GoIndex = rollout.OpenIndex(rollout.IndexConfig{
		FS: h.cfg.FS, Dir: h.cfg.DataDir, Replace: h.data.ReplaceFile, RPC: h.rpc, Log: h.log, Freed: h.BindingsChanged, Drained: h.Drains.Has,
		Workers: func() []history.Worker { return h.Directory.GoWorkers() },
		Self:    rollout.Host{ID: h.releaseID(nil, h.self), Inputs: h.code.Inputs}, Nodes: h.nodeReleasesFor, IsNode: h.isReleaseOfNode,
		IsKept: h.Calls.IsKept, WithdrawnAs: h.Calls.WithdrawnAs,
		Binding: h.Calls.Binding, SDKActivities: func() map[history.Work]bool { return h.Directory.SDKActivities() },
	})
	h.GoPreflight = rollout.NewPreflight(rollout.PreflightConfig{
		Index: h.GoIndex, Warden: h.code.Warden, Log: h.log,
		Source:  h.cfg.Histories,
		Workers: func() []history.Worker { return h.Gateway.Workers() },
		Call: func(ctx context.Context, w *history.Worker, method workerconn.Method, body []byte) ([]byte, error) {
			return h.Gateway.Call(ctx, w, method, body)
		},
	})
}

// builtInNames returns the names of the code that every node binds.
func builtInNames() [history.WorkKinds][]string {
	return [history.WorkKinds][]string{
		history.OrchestratorWork: {jobs.Orchestration.Name()}, history.ActivityWork: jobs.Activities(), history.EntityWork: {schedule.EntityName},
	}
}

// workersChanged is called after workers have come, gone or changed their offers, on any node.
func (h *Hosts) workersChanged() {
	h.Calls.Changed()
	h.noteGoWorkers()
	h.Dispatcher.GoWorkersChanged()
	h.refreshWorkerReleases()
	h.YieldSamples()
	h.GoPreflight.WorkersChanged()
	h.cfg.Feed.Touch() // live pages show workers
	h.BindingsChanged()
}

// refreshWorkerReleases brings the programs of Go workers up to date. The leaders are told first, or they would note a new
// program as tried by a step that began without it. Call [Hosts.BindingsChanged] afterwards, so that they try it.
func (h *Hosts) refreshWorkerReleases() {
	h.BindingsChanged()
	h.GoIndex.Observe()
}

// RefreshNodeReleases notes which releases of the users' code the nodes run.
func (h *Hosts) RefreshNodeReleases() {
	h.Calls.Changed()
	h.GoIndex.ObserveNodes(func() map[string][]rollout.Release {
		codes := make(map[string][]rollout.Release)
		add := func(entities []string, code string, shapes map[string]uint64) {
			for _, name := range entities {
				if name != schedule.EntityName && code != "" {
					codes[name] = append(codes[name], rollout.Release{Code: code, Shape: shapes[name]})
				}
			}
		}
		add(h.code.entities.Names(), h.code.EntityCode, h.code.Shapes)
		for _, m := range h.members.Others() {
			add(h.members.EntitiesOf(m.Name))
		}
		return codes
	})
}

// releaseID identifies the release of the code on a Go worker, or else on a node.
func (h *Hosts) releaseID(w *history.Worker, node peer.NodeID) uint64 {
	code := h.code.EntityCode
	if w != nil {
		code = w.Go.Code
	} else if node != h.self {
		_, code, _ = h.members.EntitiesOf(node)
	}
	return rollout.ReleaseID(code)
}

// GoWorkerProgram stands for the releases of the Go workers that run some work.
func (h *Hosts) GoWorkerProgram(work history.Work) string {
	program, _ := h.GoIndex.Program(h.BoundAs(work))
	return program
}

// goWorkerPrograms is the share of Go workers in [Hosts.ProgramsFor]. Leaders look for the best code of an entity only
// if there are several programs, so two releases make two entries.
func (h *Hosts) goWorkerPrograms(work history.Work) []string {
	switch program, several := h.GoIndex.Program(work); {
	case several:
		return []string{program, "go-workers/several"}
	case program != "":
		return []string{program}
	}
	return nil
}

// GoWorkerVersions returns the versions that the Go workers of a task hub bind, as "name@version", with repetitions.
func (h *Hosts) GoWorkerVersions(hub history.TaskHub) (all []string) {
	seen := make(map[string]bool)
	for _, w := range h.Directory.Workers(hub) {
		if w.Go != nil && !seen[w.Go.Code] {
			seen[w.Go.Code], all = true, append(all, w.Go.Versions...)
		}
	}
	return all
}

// nodeReleasesFor returns the releases of the nodes that bind an orchestrator or an entity.
func (h *Hosts) nodeReleasesFor(work history.Work) (all []rollout.Host) {
	if h.code.HasYielded(work) {
		return nil
	}
	bound, binding := h.code.Registry.Runs(work.Name), h.nodesWithOrchestrator
	if work.Kind == history.EntityWork {
		bound, binding = slices.Contains(h.code.entities.Names(), work.Name), h.nodesWithEntity
	}
	if bound {
		all = append(all, rollout.Host{ID: h.releaseID(nil, h.self), Inputs: h.code.Inputs})
	}
	for _, node := range binding(work.Name) {
		all = append(all, rollout.Host{ID: h.releaseID(nil, node), Inputs: h.members.InputsOf(node)})
	}
	return all
}

// isReleaseOfNode reports whether any node runs a release.
func (h *Hosts) isReleaseOfNode(release uint64) bool {
	if release == h.releaseID(nil, h.self) {
		return true
	}
	for _, m := range h.members.Others() {
		if release == h.releaseID(nil, m.Name) {
			return true
		}
	}
	return false
}
