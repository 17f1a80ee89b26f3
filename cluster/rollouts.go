package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/rollout"
	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/tether"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/schedule"
)

// This file connects the parts that follow the releases of Go workers; see package rollout.

// prepareRollouts uses the directory and the gateway only later.
func (n *Node) prepareRollouts() {
	n.goIndex = rollout.OpenIndex(rollout.IndexConfig{
		FS: n.cfg.FS, Dir: n.cfg.DataDir, Replace: n.data.ReplaceFile, RPC: n.rpc, Log: n.log, Freed: n.bindingsChanged, Drained: n.drains.has,
		Workers: func() []history.Worker { return n.directory.GoWorkers() },
		Self:    rollout.Host{ID: n.releaseOf(nil, n.self), Inputs: n.code.inputs.Orchestrators}, Nodes: n.nodesFor, IsNode: n.isReleaseOfNode,
		IsKept: n.calls.IsKept, WithdrawnAs: n.calls.WithdrawnAs,
		Binding: n.calls.Binding, SDKActivities: func() map[history.Work]bool { return n.directory.SDKActivities() },
	})
	n.goPreflight = rollout.NewPreflight(rollout.PreflightConfig{
		Index: n.goIndex, Guard: n.code.guard, Log: n.log,
		Source:  n.histories,
		Workers: func() []history.Worker { return n.gateway.Workers() },
		Call: func(ctx context.Context, w *history.Worker, method tether.Method, body []byte) ([]byte, error) {
			return n.gateway.Call(ctx, w, method, body)
		},
	})
}

// ownNames returns the names of the code that every node binds.
func ownNames() [history.WorkKinds][]string {
	return [history.WorkKinds][]string{
		history.OrchestratorWork: {jobs.Orchestration.Name()}, history.ActivityWork: jobs.Activities(), history.EntityWork: {schedule.EntityName},
	}
}

// workersChanged is called after workers have come, gone or changed their offers, on any node.
func (n *Node) workersChanged() {
	n.calls.Changed()
	n.seeGoWorkers()
	n.dispatcher.GoWorkersChanged()
	n.observeGoWorkers()
	n.yieldSamples()
	n.goPreflight.WorkersChanged()
	n.feed.Touch() // live pages show workers
	n.bindingsChanged()
}

// observeGoWorkers brings the programs of Go workers up to date. The leaders are told first, or they would note a new
// program as tried by a step that began without it. Call [Node.bindingsChanged] afterwards, so that they try it.
func (n *Node) observeGoWorkers() {
	n.bindingsChanged()
	n.goIndex.Observe()
}

// observeNodes notes which releases of the users' code the nodes run.
func (n *Node) observeNodes() {
	n.calls.Changed()
	n.goIndex.ObserveNodes(func() map[string][]rollout.Release {
		codes := make(map[string][]rollout.Release)
		add := func(entities []string, code string, shapes map[string]uint64) {
			for _, name := range entities {
				if name != schedule.EntityName && code != "" {
					codes[name] = append(codes[name], rollout.Release{Code: code, Shape: shapes[name]})
				}
			}
		}
		add(n.code.entities.Names(), n.code.entityCode, n.code.shapes)
		for _, m := range n.members.Others() {
			add(n.members.EntitiesOf(m.Name))
		}
		return codes
	})
}

// releaseOf identifies the release of the code on a Go worker, or else on a node.
func (n *Node) releaseOf(w *history.Worker, node peer.NodeID) uint64 {
	code := n.code.entityCode
	if w != nil {
		code = w.Go.Code
	} else if node != n.self {
		_, code, _ = n.members.EntitiesOf(node)
	}
	return rollout.ReleaseID(code)
}

// goWorkerProgram stands for the releases of the Go workers that run some work.
func (n *Node) goWorkerProgram(work history.Work) string {
	program, _ := n.goIndex.Program(n.boundAs(work))
	return program
}

// goWorkerPrograms is the share of Go workers in [Node.programs]. Leaders look for the best code of an entity only
// if there are several programs, so two releases make two entries.
func (n *Node) goWorkerPrograms(work history.Work) []string {
	switch program, several := n.goIndex.Program(work); {
	case several:
		return []string{program, "go-workers/several"}
	case program != "":
		return []string{program}
	}
	return nil
}

// goWorkerVersions returns the versions that the Go workers of a task hub bind, as "name@version", with repetitions.
func (n *Node) goWorkerVersions(hub history.TaskHub) (all []string) {
	seen := make(map[string]bool)
	for _, w := range n.directory.Workers(hub) {
		if w.Go != nil && !seen[w.Go.Code] {
			seen[w.Go.Code], all = true, append(all, w.Go.Versions...)
		}
	}
	return all
}

// nodesFor returns the releases of the nodes that bind an orchestrator or an entity.
func (n *Node) nodesFor(work history.Work) (all []rollout.Host) {
	if n.code.hasYielded(work) {
		return nil
	}
	bound, binding := n.code.registry.Orchestrators, n.bindingOrchestration
	if work.Kind == history.EntityWork {
		bound, binding = n.code.entities.Names, n.bindingEntity
	}
	if slices.Contains(bound(), work.Name) {
		all = append(all, rollout.Host{ID: n.releaseOf(nil, n.self), Inputs: n.code.inputs.Orchestrators})
	}
	for _, node := range binding(work.Name) {
		all = append(all, rollout.Host{ID: n.releaseOf(nil, node), Inputs: n.members.InputsOf(node).Orchestrators})
	}
	return all
}

func (n *Node) isReleaseOfNode(release uint64) bool {
	if release == n.releaseOf(nil, n.self) {
		return true
	}
	for _, m := range n.members.Others() {
		if release == n.releaseOf(nil, m.Name) {
			return true
		}
	}
	return false
}

// SetCanary sets the canary of a task hub, or ends it if it is the zero value. It returns when that is committed.
// Errors: as for [Node.SetTaskHub].
func (n *Node) SetCanary(ctx context.Context, hub history.TaskHub, c history.Canary) error {
	if err := checkHubOfWorkers(hub); err != nil {
		return err
	}
	if c != (history.Canary{}) {
		if err := c.Check(); err != nil {
			return fmt.Errorf("%w: %w", leader.ErrInvalid, err)
		}
		c = history.Canary{Release: history.ReleaseName(c.Release), Percent: c.Percent, AutoStop: c.AutoStop, Since: n.cfg.Clock().UTC()}
	}
	return n.changeHub(ctx, hub, func(to peer.NodeID, cluster string) error {
		old := n.layouts.Hub(hub).Canary
		takesWork := func(w history.Worker) bool { return w.Go != nil && old.Has(w.Go) && !w.Go.Stopping }
		ends := old.IsSet() && old.Release != c.Release && !n.isWithdrawn(hub, old.Release)
		hasWorkers := slices.ContainsFunc(n.directory.Workers(hub), takesWork)
		if ends && !hasWorkers {
			if id, _, err := n.findKeptRun(ctx, hub, old.Release); err != nil {
				return err
			} else if id != "" {
				return fmt.Errorf(`other releases would take the runs of the canary %q, such as %q, and may misread their inputs; use "reprise withdraw" first`, old.Release, id)
			}
		}
		switch wait := n.goIndex.MayReturn(hub, old.Release); {
		case !ends || old.Percent > 0:
		case hasWorkers:
			return fmt.Errorf(`the workers of the canary %q would get new runs again; stop them first, or use "reprise withdraw"`, old.Release)
		case wait > 0:
			return fmt.Errorf(`the workers of the canary %q may restart and get new runs again; use "reprise withdraw", or keep them off and try again in %v`, old.Release, wait.Truncate(time.Second)+time.Second)
		}
		return n.control.AskToSetCanary(ctx, to, cluster, hub, c)
	})
}

// keptRunPages bounds the search of [Node.findKeptRun], which begins with the newest runs.
const keptRunPages = 10

// findKeptRun returns an open or failed run that a release has run and that stays with it, or "". With more, it has
// given up before the oldest runs.
func (n *Node) findKeptRun(ctx context.Context, hub history.TaskHub, release string) (_ history.InstanceID, more bool, _ error) {
	unfinished := []history.Status{history.Pending, history.Running, history.Suspended, history.Failed}
	q := InstancesQuery{Hub: hub, Filter: history.Filter{Release: release, Status: unfinished}, Limit: 100}
	for range keptRunPages {
		list, err := n.Instances(ctx, q)
		if err != nil {
			return "", false, fmt.Errorf("look for the runs of release %q: %w", release, err)
		}
		for _, in := range list.Instances {
			if in.StaysWithRelease() {
				return in.Ref.ID, false, nil
			}
		}
		if q.Cursor = list.Cursor; len(q.Cursor) == 0 {
			break
		}
	}
	return "", len(q.Cursor) > 0, nil
}

func checkHubOfWorkers(hub history.TaskHub) error {
	if hub == jobs.Hub {
		return fmt.Errorf("%w: the task hub %q belongs to the cluster", leader.ErrInvalid, hub)
	}
	return history.ValidateTaskHub(hub)
}

const (
	// openRecords is how many open runs all partitions read together for [Node.Releases].
	openRecords = 48_000
	// canaryPause is the time between two looks at a canary that may stop itself.
	canaryPause = 2 * time.Second
)

// Releases describes the releases of the Go workers of a task hub. Errors: as for [Node.Instances].
func (n *Node) Releases(ctx context.Context, hub history.TaskHub) (history.Releases, error) {
	c := n.layouts.Hub(hub).Canary
	runs, err := n.releaseRuns(ctx, hub, openRecords, c.Since)
	if err != nil {
		return history.Releases{}, err
	}
	return n.goIndex.Describe(hub, c, runs), nil
}

func (n *Node) releaseRuns(ctx context.Context, hub history.TaskHub, open int, since time.Time) ([]partition.ReleaseRuns, error) {
	parts, err := n.listedPartitions()
	if err != nil {
		return nil, err
	}
	all := make([]partition.ReleaseRuns, len(parts))
	return all, route.InParallel(len(parts), func(i int) (err error) {
		sample := leader.SampleRequest{Partition: parts[i].ID, Hub: hub, Records: max(codeRecords/len(parts), minSampleRecords)}
		if all[i], err = route.ReleaseRuns.Read(ctx, n.router, leader.ReleasesRequest{Sample: sample, Open: open / len(parts), Since: since}); err != nil {
			return fmt.Errorf("look at partition %d: %w", sample.Partition, err)
		}
		return nil
	})
}

// watchCanaries stops the canaries that fail, while this node leads the system group.
func (n *Node) watchCanaries(ctx context.Context) {
	for {
		changed, next := n.changed.Wait(), (<-chan time.Time)(nil)
		began := time.Now()
		for hub, c := range n.goIndex.Canaries() {
			if c.AutoStop && c.Percent > 0 && n.control.System.Leads() {
				if err := n.judgeCanary(ctx, hub, c); err != nil && ctx.Err() == nil {
					n.log.Warn("could not check a canary", "taskhub", string(hub), "error", err)
				}
			}
			if c.AutoStop && c.Percent > 0 {
				changed, next = nil, time.After(canaryPause+min(9*time.Since(began), 5*canaryPause))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-next:
		}
	}
}

func (n *Node) judgeCanary(ctx context.Context, hub history.TaskHub, c history.Canary) error {
	ctx, cancel := context.WithTimeout(ctx, 5*canaryPause)
	defer cancel()
	runs, unread := n.releaseRuns(ctx, hub, 0, c.Since) // the partitions that answer may be proof enough
	why := n.goIndex.Judge(hub, c, runs)
	if why == "" {
		return unread
	}
	stopped := c
	stopped.Percent, stopped.Stopped, stopped.Why = 0, n.cfg.Clock().UTC(), why
	l, err := n.control.System.Change(ctx, func(l *layout.Layout) *layout.Layout {
		if now := l.Canaries[hub]; now.Release == c.Release && now.Since.Equal(c.Since) && now.AutoStop {
			if next, err := l.WithCanary(hub, stopped); err == nil { // or the task hub is being deleted
				return next
			}
		}
		return l
	})
	if err == nil && l.Canaries[hub].Why == why {
		n.log.Warn("stopped a canary release of your code", "taskhub", string(hub), "release", c.Release, "reason", why)
	}
	return err
}
