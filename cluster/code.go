package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/calls"
	"github.com/reprise-run/reprise/cluster/internal/crashes"
	"github.com/reprise-run/reprise/cluster/internal/lastwords"
	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/executor"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/leader"
)

// code is the user's code that this process binds.
type code struct {
	*executor.Orchestrators
	activities *executor.Activities
	entities   *executor.Entities
	registry   *reprise.Registry
	build      string                            // [Config].Program, or else a hash of the executable
	guard      *crashes.Guard                    // nil until the data directory is open
	program    string                            // as the guard knows it
	entityCode string                            // see [local.NodeInfo]
	shapes     map[string]uint64                 // likewise
	inputs     history.Inputs                    // likewise
	reasons    atomic.Pointer[map[string]string] // see [code.withheld]
	anyYielded atomic.Bool                       // spares each step a look at yielded
	yielded    sync.Map                          // of history.Work without a version; see [Node.yieldSamples]
}

// newCode returns the code of a registry. options.Release identifies the program.
func newCode(registry *reprise.Registry, options executor.Options) *code {
	c := &code{
		Orchestrators: executor.NewOrchestrators(registry, options),
		activities:    executor.NewActivities(registry, options),
		entities:      executor.NewEntities(registry, options),
		registry:      registry,
		build:         options.Release,
	}
	c.reasons.Store(&map[string]string{})
	c.shapes, c.inputs = registry.EntityShapes(), registry.Inputs()
	c.entityCode = local.CodeID(c.build, xxhash.Sum64String(strings.Join(c.operations(), "\x00")))
	return c
}

// Orchestrations returns the names of the orchestrators that are bound and not withheld, sorted.
func (c *code) Orchestrations() []string {
	return slices.DeleteFunc(c.registry.Orchestrators(), c.withholds)
}

// Versions returns their versions as "name@version", sorted.
func (c *code) Versions() []string {
	return slices.DeleteFunc(c.registry.Versions(), func(v string) bool { return c.withholds(v[:strings.LastIndex(v, "@")]) })
}

// Activities returns the names of the activities that are bound, sorted.
func (c *code) Activities() []string { return c.activities.Names() }

// Entities returns the names of the entities that are bound and not withheld, sorted.
func (c *code) Entities() []string {
	return slices.DeleteFunc(c.entities.Names(), func(name string) bool { return c.withholds("@" + name) })
}

// operations returns their operations as "entity@operation".
func (c *code) operations() (all []string) {
	for _, name := range c.Entities() {
		entity, _ := c.registry.Entity(name)
		for _, operation := range entity.Operations() {
			all = append(all, name+"@"+operation)
		}
	}
	return all
}

// Limits returns the limits of an activity.
func (c *code) Limits(activity string) reprise.ActivityLimits { return c.registry.Limits(activity) }

// Binds reports whether an activity is bound.
func (c *code) Binds(activity string) bool {
	_, ok := c.registry.Activity(activity)
	return ok
}

// Start starts an attempt of an activity.
func (c *code) Start(ctx context.Context, task leader.ActivityTask, beat func(history.Payload), ended func(leader.ActivityResult, <-chan struct{})) {
	c.activities.Start(ctx, task, beat, ended)
}

// Abandoned returns how many functions of activities run on after their attempt.
func (c *code) Abandoned() int { return c.activities.Abandoned() + c.AbandonedLocals() }

// Operations implements [leader.EntityExecutor].
func (c *code) Operations(ctx context.Context, req leader.EntityRequest) (history.Batch, error) {
	if c.withholds("@" + req.Name) {
		return history.Batch{}, leader.ErrWithheld
	}
	return c.guardedOperations(ctx, req)
}

// Close waits until no user code runs any more that cannot be stopped, or ctx is done.
func (c *code) Close(ctx context.Context) error {
	return errors.Join(c.Orchestrators.Close(ctx), c.entities.Close(ctx))
}

// hash returns a hash of all names that the process binds and does not withhold.
func (c *code) hash() uint64 {
	h := xxhash.New()
	for _, names := range [][]string{c.Orchestrations(), c.Activities(), c.Versions(), c.Entities(), c.operations()} {
		names = slices.Sorted(slices.Values(names))
		var count [8]byte
		binary.BigEndian.PutUint64(count[:], uint64(len(names)))
		_, _ = h.Write(count[:]) // a hash does not fail
		for _, name := range names {
			_, _ = h.WriteString(name + "\x00") // likewise
		}
	}
	return h.Sum64()
}

// A node withholds an orchestrator that has not passed [preflight]: it acts as if it did not bind the name.
// Its leaders then run the episodes on other nodes. It does the same with an entity, under the name "@name".

// withheld returns the reasons for which orchestrators are withheld, by name. The map is a snapshot,
// and callers must not change it.
func (c *code) withheld() map[string]string { return *c.reasons.Load() }

// withholds reports whether an orchestrator is withheld.
func (c *code) withholds(name string) bool { return c.withheld()[name] != "" }

// withhold withholds an orchestrator, and release ends that. Only one goroutine may call the two.
func (c *code) withhold(name, reason string) {
	next := maps.Clone(c.withheld())
	next[name] = reason
	c.reasons.Store(&next)
}

func (c *code) release(name string) {
	next := maps.Clone(c.withheld())
	delete(next, name)
	c.reasons.Store(&next)
}

// describeWithheld says for each withheld orchestrator why the node does not run it.
func (c *code) describeWithheld() (all []string) {
	reasons := c.withheld()
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		all = append(all, reason.NotPassed(name, reasons[name]))
	}
	return all
}

// yieldSamples gives up each of [Config].Samples in the task hubs in which a worker binds it. A name does not come back
// when its worker leaves, or the sample would continue that worker's instances.
func (n *Node) yieldSamples() {
	for _, name := range n.cfg.Samples {
		work := history.Work{Kind: history.OrchestratorWork, Name: name}
		if n.code.Binds(name) {
			work.Kind = history.ActivityWork
		}
		listing := n.directory.HubsListing(work.Kind, name)
		for _, work.Hub = range slices.AppendSeq(listing, maps.Keys(n.goIndex.Hubs())) {
			if !n.code.hasYielded(work) && (n.goIndex.Has(work) || slices.Contains(listing, work.Hub)) {
				n.code.yielded.Store(work, true)
				n.code.anyYielded.Store(true)
				n.log.Info("gave up a sample, because a worker binds its name", "name", name, "taskhub", string(work.Hub))
			}
		}
	}
}

func (c *code) hasYielded(work history.Work) (yes bool) {
	if c.anyYielded.Load() {
		_, yes = c.yielded.Load(history.Work{Hub: work.Hub, Kind: work.Kind, Name: work.Name})
	}
	return yes
}

// Episode implements [leader.Executor].
func (c *code) Episode(ctx context.Context, req leader.EpisodeRequest) (history.Episode, error) {
	if c.withholds(req.Name) {
		return history.Episode{}, leader.ErrWithheld
	}
	if c.hasYielded(history.Work{Hub: req.Key.Hub, Kind: history.OrchestratorWork, Name: req.Name}) {
		return history.Episode{}, leader.ErrUnbound
	}
	if !c.guard.Watches() { // with the large frame of guardedEpisode, the stack would have to grow
		return c.Orchestrators.Episode(ctx, req)
	}
	return c.guardedEpisode(ctx, req)
}

// Query implements [leader.Executor].
func (c *code) Query(ctx context.Context, q leader.Inquiry) (leader.QueryAnswer, error) {
	if c.withholds(q.Execution.Name) {
		return leader.QueryAnswer{}, leader.ErrWithheld
	}
	if c.hasYielded(history.Work{Hub: q.Execution.Key.Hub, Kind: history.OrchestratorWork, Name: q.Execution.Name}) {
		return leader.QueryAnswer{}, leader.ErrUnbound
	}
	return c.guardedQuery(ctx, q)
}

// programOf identifies the program of a node.
func programOf(cfg Config) string {
	if program := parse.Release(cfg.Program); program != "" {
		return program
	}
	return executor.Program()
}

// programs implements [leader.Config].Programs.
func (n *Node) programs(name string) (all []string) {
	work := history.WorkOf("", name, "")
	bound, binding := n.code.Orchestrations(), n.bindingOrchestration
	if entity, ok := strings.CutPrefix(name, "@"); ok {
		name, bound, binding = entity, n.code.Entities(), n.bindingEntity
	}
	if slices.Contains(bound, name) {
		all = append(all, local.CodeID(n.code.build, n.code.hash()))
	}
	for _, node := range binding(name) {
		if p := n.members.CodeOf(node); !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	all = append(all, n.goWorkerPrograms(work)...)
	if n.directory.Any() {
		all = append(all, "workers")
	}
	return all
}

// newCalls returns what chooses the releases for activities. It uses the other parts only later.
func (n *Node) newCalls() *calls.Router {
	return calls.New(calls.Config{
		Hosts: n.hostsOfCalls, Withdrawn: n.isWithdrawn, KeepsRuns: n.keepsRuns, BoundAs: n.boundAs, Dev: n.cfg.Dev, Self: string(n.self), Log: n.log, Ctx: n.ctx,
		Load:   func() ([]byte, error) { return lastwords.Load(n.cfg.FS, n.cfg.FS.PathJoin(n.cfg.DataDir, calls.File)) },
		Store:  func(b []byte) error { return n.data.ReplaceFile(calls.File, b) },
		InSDK:  func(work history.Work) bool { return n.directory.WantedBySDK(work) },
		Canary: func(hub history.TaskHub) history.Canary { return n.layouts.Hub(hub).Canary },
		Forgot: n.bindingsChanged,
		Wake: func() {
			for _, l := range n.replicas.Leaders() {
				l.CapacityFreed()
			}
		},
	})
}

func (n *Node) hostsOfCalls() (all []calls.Host) {
	nodes, own := n.members.Infos(), ownNames()
	nodes[n.self] = local.NodeInfo{
		Labels: n.cfg.Labels, Program: n.code.build, EntityCode: n.code.entityCode, Inputs: n.code.inputs,
		Entities: n.code.Entities(), Activities: n.code.Activities(), Orchestrations: n.code.Orchestrations(), WithheldNames: slices.Collect(maps.Keys(n.code.withheld())),
	}
	withWithheld := func(names, withheld []string) []string {
		withheld = slices.DeleteFunc(slices.Clone(withheld), func(name string) bool { return history.WorkOf("", name, "").Kind == history.EntityWork })
		return slices.Sorted(slices.Values(append(withheld, names...)))
	}
	ofUser := func(names []string, kind history.WorkKind) []string {
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return slices.Contains(own[kind], name) || slices.Contains(n.cfg.Samples, name)
		})
	}
	for name, i := range nodes {
		all = append(all, calls.Host{
			Node: string(name), Code: i.EntityCode, Release: history.ReleaseName(i.Program), Labels: i.Labels, Inputs: i.Inputs,
			Activities: ofUser(i.Activities, history.ActivityWork), Orchestrators: ofUser(withWithheld(i.Orchestrations, i.WithheldNames), history.OrchestratorWork),
			Entities: ofUser(i.Entities, history.EntityWork), Stopping: n.members.SaidLeaving(name) || n.drains.has(name),
		})
	}
	for _, w := range n.directory.GoWorkers() {
		if !n.drains.has(peer.NodeID(w.Node)) { // it is about to connect to another node
			all = append(all, calls.Host{
				Hub: w.Hub, Code: w.Go.Code, Release: history.ReleaseName(w.Go.Program), Labels: w.Go.Labels, Inputs: w.Go.Inputs,
				Activities: w.Names[history.ActivityWork], Entities: w.Names[history.EntityWork], Stopping: w.Go.Stopping,
				Orchestrators: withWithheld(w.Names[history.OrchestratorWork], slices.Collect(maps.Keys(w.Go.Withheld))),
			})
		}
	}
	return all
}

// MayBind reports whether a Go program of the cluster binds the name of some work, or that is not known yet.
// Nodes that are down count, and so do Go workers that the task hub has had lately.
func (n *Node) MayBind(work history.Work) bool { return n.nodesBind(work) || n.goIndex.Has(work) }

// nodesBind is [Node.MayBind] without Go workers.
func (n *Node) nodesBind(work history.Work) bool {
	return n.goNames.Has(work) && !n.code.hasYielded(work)
}

// boundAs returns the work under the name of the function that runs it. That is [reprise.OtherActivities] for an
// activity that nobody else has, if there is such a function. It does not get those of Reprise, such as HTTP calls.
func (n *Node) boundAs(work history.Work) history.Work {
	others := history.Work{Hub: work.Hub, Kind: history.ActivityWork, Name: reprise.OtherActivities}
	if work.Kind != history.ActivityWork || n.MayBind(work) || !n.MayBind(others) || n.leftToWorkers(work) ||
		n.goIndex.LeftToSDK(work) || strings.HasPrefix(work.Name, "reprise.") {
		return work
	}
	return others
}

// BoundSpellings returns the names that Go programs of the cluster bind, and that are the name of some work apart
// from case. If they bind exactly that name, it is the only one. The same programs count as for [Node.MayBind].
// A node that has just started waits a few seconds at most to learn the names.
func (n *Node) BoundSpellings(work history.Work) (names []string) {
	if _, found := slices.BinarySearch(n.goNames.Known(work.Kind), work.Name); !found {
		ctx, cancel := context.WithTimeout(n.ctx, 3*time.Second)
		defer cancel()
		n.goNames.Await(ctx)
	}
	bound := n.goNames.Known(work.Kind)
	if _, found := slices.BinarySearch(bound, work.Name); found || n.goIndex.Has(work) {
		return []string{work.Name}
	}
	for _, name := range bound {
		if strings.EqualFold(name, work.Name) {
			names = append(names, name)
		}
	}
	names = append(names, n.goIndex.Spellings(work)...)
	slices.Sort(names)
	return slices.Compact(names)
}
