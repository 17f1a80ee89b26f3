package dispatch

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/suspects"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/executor"
	"github.com/reprise-run/reprise/internal/reason"
)

// Code is the user's code that this process binds. It runs orchestrators, activities and entities, unless preflight
// withholds them or they are quarantined. It is safe for concurrent use.
type Code struct {
	*executor.Orchestrators
	activities *executor.Activities
	entities   *executor.Entities
	Registry   *reprise.Registry
	Build      string                            // cluster.Config.Program, or else a hash of the executable
	Warden     *suspects.TurnWarden              // nil until the node connects its parts
	EntityCode string                            // see [local.NodeInfo]
	Shapes     map[string]uint64                 // likewise
	Inputs     history.Inputs                    // likewise
	reasons    atomic.Pointer[map[string]string] // see [Code.Withheld]
	anyYielded atomic.Bool                       // spares each step a look at yielded
	yielded    sync.Map                          // of history.Work without a version; see [Hosts.YieldSamples]
}

// NewCode returns the code of a registry. options.Release identifies the program.
func NewCode(registry *reprise.Registry, options executor.Options) *Code {
	c := &Code{
		Orchestrators: executor.NewOrchestrators(registry, options),
		activities:    executor.NewActivities(registry, options),
		entities:      executor.NewEntities(registry, options),
		Registry:      registry,
		Build:         options.Release,
	}
	c.reasons.Store(&map[string]string{})
	c.Shapes, c.Inputs = registry.EntityShapes(), registry.Inputs()
	c.EntityCode = local.CodeID(c.Build, xxhash.Sum64String(strings.Join(c.operations(), "\x00")))
	return c
}

// Orchestrations returns the names of the orchestrators that are bound and not withheld, sorted.
func (c *Code) Orchestrations() []string {
	return slices.DeleteFunc(c.Registry.Runnable(), c.withholds)
}

// Versions returns their versions as "name@version", sorted.
func (c *Code) Versions() []string {
	return slices.DeleteFunc(c.Registry.Versions(), func(v string) bool { return c.withholds(v[:strings.LastIndex(v, "@")]) })
}

// Activities returns the names of the activities that are bound, sorted.
func (c *Code) Activities() []string { return c.activities.Names() }

// Entities returns the names of the entities that are bound and not withheld, sorted.
func (c *Code) Entities() []string {
	return slices.DeleteFunc(c.entities.Names(), func(name string) bool { return c.withholds("@" + name) })
}

// operations returns their operations as "entity@operation".
func (c *Code) operations() (all []string) {
	for _, name := range c.Entities() {
		entity, _ := c.Registry.Entity(name)
		for _, operation := range entity.Operations() {
			all = append(all, name+"@"+operation)
		}
	}
	return all
}

// Limits returns the limits of an activity.
func (c *Code) Limits(activity string) reprise.ActivityLimits { return c.Registry.Limits(activity) }

// Binds reports whether an activity is bound.
func (c *Code) Binds(activity string) bool {
	_, ok := c.Registry.Activity(activity)
	return ok
}

// Start starts an attempt of an activity.
func (c *Code) Start(ctx context.Context, task contract.ActivityTask, beat func(history.Payload), ended func(contract.ActivityResult, <-chan struct{})) {
	c.activities.Start(ctx, task, beat, ended)
}

// Abandoned returns how many functions of activities run on after their attempt.
func (c *Code) Abandoned() int { return c.activities.Abandoned() + c.AbandonedLocals() }

// Operations implements [leader.EntityExecutor].
func (c *Code) Operations(ctx context.Context, req contract.EntityRequest) (history.Batch, error) {
	if c.withholds("@" + req.Name) {
		return history.Batch{}, contract.ErrWithheld
	}
	if !c.Warden.Watches() {
		return c.entities.Operations(ctx, req)
	}
	if _, bound := c.Registry.Entity(req.Name); !bound {
		return history.Batch{}, contract.ErrUnbound
	}
	return c.Warden.Operations(ctx, suspects.Host{}, req, c.entities.Operations)
}

// Close waits until no user code runs any more that cannot be stopped, or ctx is done.
func (c *Code) Close(ctx context.Context) error {
	return errors.Join(c.Orchestrators.Close(ctx), c.entities.Close(ctx))
}

// Hash returns a hash of all names that the process binds and does not withhold.
func (c *Code) Hash() uint64 {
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

// Withheld returns the reasons for which orchestrators are withheld, by name. The map is a snapshot,
// and callers must not change it.
func (c *Code) Withheld() map[string]string { return *c.reasons.Load() }

// withholds reports whether an orchestrator is withheld.
func (c *Code) withholds(name string) bool { return c.Withheld()[name] != "" }

// withhold withholds an orchestrator, and release ends that. Only one goroutine may call the two.
func (c *Code) withhold(name, reason string) {
	next := maps.Clone(c.Withheld())
	next[name] = reason
	c.reasons.Store(&next)
}

func (c *Code) release(name string) {
	next := maps.Clone(c.Withheld())
	delete(next, name)
	c.reasons.Store(&next)
}

// DescribeWithheld says for each withheld orchestrator why the node does not run it.
func (c *Code) DescribeWithheld() (all []string) {
	reasons := c.Withheld()
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		all = append(all, reason.NotPassed(name, reasons[name]))
	}
	return all
}

// Episode implements [leader.Executor].
func (c *Code) Episode(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	if c.withholds(req.Name) {
		return history.Episode{}, contract.ErrWithheld
	}
	if c.HasYielded(history.Work{Hub: req.Key.Hub, Kind: history.OrchestratorWork, Name: req.Name}) {
		return history.Episode{}, contract.ErrUnbound
	}
	if !c.Warden.Watches() { // with the large frame of watchedEpisode, the stack would have to grow
		return c.Orchestrators.Episode(ctx, req)
	}
	return c.watchedEpisode(ctx, req)
}

// watchedEpisode runs an episode, unless that may end the process.
func (c *Code) watchedEpisode(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	run := func() (history.Episode, error) { return c.Orchestrators.Episode(ctx, req) }
	if !c.bindsOrchestrator(&req) {
		return run()
	}
	return c.Warden.Episode(ctx, suspects.Host{}, &req, run)
}

func (c *Code) bindsOrchestrator(req *contract.EpisodeRequest) bool {
	_, err := c.Registry.OrchestratorOf(req.Name, req.Version)
	return err == nil
}

// Query implements [leader.Executor].
func (c *Code) Query(ctx context.Context, q contract.Inquiry) (api.QueryAnswer, error) {
	if c.withholds(q.Execution.Name) {
		return api.QueryAnswer{}, contract.ErrWithheld
	}
	if c.HasYielded(history.Work{Hub: q.Execution.Key.Hub, Kind: history.OrchestratorWork, Name: q.Execution.Name}) {
		return api.QueryAnswer{}, contract.ErrUnbound
	}
	run := func() (api.QueryAnswer, error) { return c.Orchestrators.Query(ctx, q) }
	if !c.Warden.Watches() || !c.bindsOrchestrator(&q.Execution) {
		return run()
	}
	return c.Warden.Query(ctx, suspects.Host{}, &q, run)
}
