//go:build long

package sim

import (
	"context"
	"errors"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/replay"
	"github.com/reprise-run/reprise/why"
)

// keepAsking asks again and again why the open orchestrations do not move, while faults happen (G18).
func (c *client) keepAsking(ctx context.Context) {
	for pause(ctx, 20*time.Second) {
		open, _ := c.listOpen()
		for _, ref := range open {
			if ctx.Err() == nil {
				c.explain(ref)
			}
		}
	}
}

// checkExplanations asks about all open orchestrations when the faults have ended. Now each must get an answer
// from a leader.
func (l *workload) checkExplanations() {
	c := l.client(0, 8)
	c.patience = 5 * time.Minute // nodes may still be starting
	open, complete := c.listOpen()
	if !complete {
		l.complain("G18: after all faults, the cluster does not list the open orchestrations")
	}
	for _, ref := range open {
		for deadline := time.Now().Add(c.patience); !c.explain(ref); {
			if time.Now().After(deadline) {
				l.complain("G18: after all faults, no leader says why %s does not move", ref)
				return
			}
		}
	}
}

// listOpen returns the open orchestrations of all task hubs.
func (c *client) listOpen() (open []api.InstanceRef, complete bool) {
	var hubs []api.TaskHub
	err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
		hubs, err = node.TaskHubs(ctx)
		return err
	})
	complete = err == nil
	for _, hub := range hubs {
		if hub.Name == "" { // the settings of all others
			continue
		}
		found, all := c.listAll(cluster.InstancesQuery{Hub: hub.Name, Filter: replay.Open(""), Limit: 1000})
		complete = complete && all
		for _, in := range found {
			open = append(open, in.Ref)
		}
	}
	return open, complete
}

// explain checks the answer for one orchestration. It reports whether leaders have given all of it.
func (c *client) explain(ref api.InstanceRef) bool {
	var a why.Answer
	err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
		a, err = node.Why(ctx, ref)
		return err
	})
	if err != nil || len(a.Chain) == 0 { // it may have ended meanwhile, or be purged
		return err == nil || errors.Is(err, api.ErrNotFound)
	}
	c.explained.Add(1)
	if flaw := flawOf(ref.ID, a); flaw != "" {
		c.complain("G18: the explanation of %s %s: %q", ref, flaw, a.Sentences)
	}
	return a.Chain[len(a.Chain)-1].Cause.Kind != history.WaitsForLeader
}

// flawOf says what is wrong with an answer; empty if nothing. No orchestration of the simulation can be in a
// cycle, or waits only for its cancellation.
func flawOf(id history.InstanceID, a why.Answer) string {
	for _, l := range a.Chain {
		if l.Instance != id {
			return "has a gap in its chain"
		}
		id = history.InstanceID(l.Cause.Target)
	}
	switch last := a.Chain[len(a.Chain)-1].Cause; {
	case a.Cycle:
		return "names a cycle that cannot exist"
	case last.Kind == history.WaitsForCancel:
		return "knows no cause"
	case last.Kind == history.WaitsForChild, last.Kind == history.WaitsForEntity, last.Kind == history.WaitsForLock, last.Kind == history.WaitsForUnlock:
		return "ends before a cause that a person can act on"
	case len(a.Advice) == 0:
		return "has no advice"
	}
	return ""
}
