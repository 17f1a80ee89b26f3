package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// A node withholds an orchestrator that has not passed [preflight]: it acts as if it did not bind the name.
// Its leaders then run the episodes on other nodes.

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
		all = append(all, fmt.Sprintf("%q has not passed preflight: %s", name, reasons[name]))
	}
	return all
}

// Episode implements [leader.Executor].
func (c *code) Episode(ctx context.Context, req leader.EpisodeRequest) (history.Episode, error) {
	if c.withholds(req.Name) {
		return history.Episode{}, leader.ErrWithheld
	}
	return c.Orchestrators.Episode(ctx, req)
}

// Query implements [leader.Executor].
func (c *code) Query(ctx context.Context, q leader.Inquiry) (leader.QueryAnswer, error) {
	if c.withholds(q.Execution.Name) {
		return leader.QueryAnswer{}, leader.ErrWithheld
	}
	return c.Orchestrators.Query(ctx, q)
}
