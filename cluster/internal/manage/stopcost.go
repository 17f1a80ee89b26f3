package manage

import (
	"context"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// boundFunction is code that a node binds.
type boundFunction struct{ kind, name string }

// builtIn reports whether the code comes with Reprise: jobs, schedules, durable HTTP.
func (f boundFunction) builtIn() bool { return strings.HasPrefix(f.name, "reprise.") }

// codeCost returns the reasons not to stop the only node that binds some functions. Built-in ones count only
// while they are in use: after a rollback, the last node with the newer release is the only one with its features.
// If the partitions are a reason already, it is not worth the search.
func (ad *Admin) codeCost(ctx context.Context, node string, only []boundFunction, search bool) (reasons []string) {
	for _, f := range only {
		reason := fmt.Sprintf("only %s can run the %s %s", node, f.kind, f.name)
		if f.builtIn() {
			if !search {
				continue
			}
			if used, err := ad.inUse(ctx, f); err != nil && !ad.access.Sees(ctx, "*") { // it may name an instance
				reason += ", which may be in use"
			} else if err != nil {
				reason += fmt.Sprintf(", which may be in use (%v)", err)
			} else if !used {
				continue
			}
		}
		reasons = append(reasons, reason)
	}
	return reasons
}

// inUse reports whether an instance of any task hub needs a built-in function now.
func (ad *Admin) inUse(ctx context.Context, f boundFunction) (bool, error) {
	if strings.HasPrefix(f.name, jobs.Orchestration.Name()) { // a job needs its activities, too
		return ad.inUseBy(ctx, jobs.Hub, boundFunction{"orchestration", jobs.Orchestration.Name()})
	}
	counts, err := ad.router.CountHubs(ctx, ad.layouts.Current(), "")
	if err != nil {
		return false, err
	}
	for hub := range counts {
		if used, err := ad.inUseBy(ctx, hub, f); used || err != nil {
			return used, err
		}
	}
	return false, nil
}

// inUseBy is inUse for one task hub.
func (ad *Admin) inUseBy(ctx context.Context, hub history.TaskHub, f boundFunction) (bool, error) {
	filter := history.Filter{Name: f.name, Status: []history.Status{history.Pending, history.Running, history.Suspended}}
	switch f.kind {
	case "activity":
		filter = history.Filter{WaitsFor: "activity:" + f.name}
	case "entity":
		q := EntitiesQuery{Hub: hub, Prefix: history.InstanceID("@" + f.name + "@"), Limit: 1}
		for {
			page, err := ad.runs.Entities(ctx, q)
			if err != nil || len(page.Entities) > 0 || page.Token == "" {
				return len(page.Entities) > 0, err
			}
			q.Token = page.Token
		}
	}
	counts, err := ad.runs.CountInstances(ctx, CountQuery{Hub: hub, Filter: filter})
	return counts.Groups[""] > 0, err
}

// activityCost says which attempts a stop of a node may cut off, by what happens to them then.
func (ad *Admin) activityCost(ctx context.Context, node peer.NodeID) (repeated, atMostOnce []string) {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	return ad.hosts.DescribeInterruptions(ctx, node, ad.access.Sees(ctx, "*"))
}
