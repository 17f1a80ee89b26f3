package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/activities"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// function is code that a node binds.
type function struct{ kind, name string }

// builtIn reports whether the code comes with Reprise: jobs, schedules, durable HTTP.
func (f function) builtIn() bool { return strings.HasPrefix(f.name, "reprise.") }

// codeCost returns the reasons not to stop the only node that binds some functions. Built-in ones count only
// while they are in use: after a rollback, the last node with the newer release is the only one with its features.
// If the partitions are a reason already, it is not worth the search.
func (n *Node) codeCost(ctx context.Context, node string, only []function, search bool) (reasons []string) {
	for _, f := range only {
		reason := fmt.Sprintf("only %s can run the %s %s", node, f.kind, f.name)
		if f.builtIn() {
			if !search {
				continue
			}
			if used, err := n.inUse(ctx, f); err != nil && !n.access.Sees(ctx, "*") { // it may name an instance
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
func (n *Node) inUse(ctx context.Context, f function) (bool, error) {
	if strings.HasPrefix(f.name, jobs.Orchestration.Name()) { // a job needs its activities, too
		return n.inUseBy(ctx, jobs.Hub, function{"orchestration", jobs.Orchestration.Name()})
	}
	counts, err := n.router.CountHubs(ctx, n.layouts.Current(), "")
	if err != nil {
		return false, err
	}
	for hub := range counts {
		if used, err := n.inUseBy(ctx, hub, f); used || err != nil {
			return used, err
		}
	}
	return false, nil
}

func (n *Node) inUseBy(ctx context.Context, hub history.TaskHub, f function) (bool, error) {
	filter := history.Filter{Name: f.name, Status: []history.Status{history.Pending, history.Running, history.Suspended}}
	switch f.kind {
	case "activity":
		filter = history.Filter{WaitsFor: "activity:" + f.name}
	case "entity":
		q := EntitiesQuery{Hub: hub, Prefix: history.InstanceID("@" + f.name + "@"), Limit: 1}
		for {
			page, err := n.Entities(ctx, q)
			if err != nil || len(page.Entities) > 0 || page.Token == "" {
				return len(page.Entities) > 0, err
			}
			q.Token = page.Token
		}
	}
	counts, err := n.CountInstances(ctx, CountQuery{Hub: hub, Filter: filter})
	return counts.Groups[""] > 0, err
}

// maxNamedActivities bounds the lines about each kind of activity.
const maxNamedActivities = 50

// activityCost says which attempts a stop of a node may cut off, by what happens to them then.
func (n *Node) activityCost(ctx context.Context, node peer.NodeID, info *local.NodeInfo) (repeated, atMostOnce []string) {
	if info == nil { // it does not answer, so its attempts are lost already
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, describePatience)
	defer cancel()
	return n.cutOffAttempts(ctx, node, n.access.Sees(ctx, "*"))
}

// cutOffAttempts asks a node which attempts it runs, and says what happens to them if it stops. Only with named set
// does it name activities.
func (n *Node) cutOffAttempts(ctx context.Context, node peer.NodeID, named bool) (repeated, atMostOnce []string) {
	all, err := n.runner.RunningAt(ctx, node)
	if err != nil {
		return nil, []string{fmt.Sprintf("%s did not say which activities it runs: %v", node, err)}
	}
	for _, r := range all {
		if r.AtMostOnce {
			atMostOnce = append(atMostOnce, describeRunning(node, r, named)+" fails with an unknown outcome")
		} else {
			repeated = append(repeated, describeRunning(node, r, named)+" runs again")
		}
	}
	return firstLines(repeated), firstLines(atMostOnce)
}

func describeRunning(node peer.NodeID, r activities.Running, named bool) string {
	activity := "an activity"
	if named {
		activity = fmt.Sprintf("the activity %q", r.Activity)
	}
	return fmt.Sprintf("%s runs %s of %s, for up to %v so far; an attempt that needs more than another %v",
		node, attempts(r.Attempts), activity, r.Oldest.Round(time.Second), r.Grace)
}

func attempts(n int) string {
	if n == 1 {
		return "1 attempt"
	}
	return fmt.Sprintf("%d attempts", n)
}

func firstLines(lines []string) []string {
	if more := len(lines) - maxNamedActivities; more > 1 {
		return append(lines[:maxNamedActivities], fmt.Sprintf("and %d more activities", more))
	}
	return lines
}
