package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/executor"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// code is the user's code that this process binds.
type code struct {
	*executor.Orchestrators
	activities *executor.Activities
	entities   *executor.Entities
	registry   *reprise.Registry
	reasons    atomic.Pointer[map[string]string] // see [code.withheld]
}

func newCode(registry *reprise.Registry, cfg Config) *code {
	options := executor.Options{Node: cfg.Name, Logger: cfg.Logger, KeptExecutions: cfg.KeptExecutions}
	c := &code{
		Orchestrators: executor.NewOrchestrators(registry, options),
		activities:    executor.NewActivities(registry, options),
		entities:      executor.NewEntities(registry, options),
		registry:      registry,
	}
	c.reasons.Store(&map[string]string{})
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

// Activities and Entities return the names that are bound, sorted.
func (c *code) Activities() []string { return c.activities.Names() }
func (c *code) Entities() []string   { return c.entities.Names() }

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
func (c *code) Abandoned() int { return c.activities.Abandoned() }

// Operations implements [leader.EntityExecutor].
func (c *code) Operations(ctx context.Context, req leader.EntityRequest) (history.Batch, error) {
	return c.entities.Operations(ctx, req)
}

// Close waits until no user code runs any more that cannot be stopped, or ctx is done.
func (c *code) Close(ctx context.Context) error {
	return errors.Join(c.Orchestrators.Close(ctx), c.entities.Close(ctx))
}

// hash returns a hash of all names that the process binds and does not withhold.
func (c *code) hash() uint64 {
	h := xxhash.New()
	for _, names := range [][]string{c.Orchestrations(), c.Activities(), c.Versions(), c.Entities()} {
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
