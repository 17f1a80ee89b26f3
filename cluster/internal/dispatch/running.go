package dispatch

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/activities"
	"github.com/reprise-run/reprise/internal/peer"
)

// maxNamedActivities bounds the lines about each kind of activity.
const maxNamedActivities = 50

// DescribeInterruptions asks a node which attempts it runs, and says what happens to them if it stops. Only with named set
// does it name activities.
func (h *Hosts) DescribeInterruptions(ctx context.Context, node peer.NodeID, named bool) (repeated, atMostOnce []string) {
	all, err := h.Runner.RunningAt(ctx, node)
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
	return limitLines(repeated), limitLines(atMostOnce)
}

// describeRunning begins the sentence about the running attempts of one activity.
func describeRunning(node peer.NodeID, r activities.Running, named bool) string {
	activity := "an activity"
	if named {
		activity = fmt.Sprintf("the activity %q", r.Activity)
	}
	return fmt.Sprintf("%s runs %s of %s, for up to %v so far; an attempt that needs more than another %v",
		node, countAttempts(r.Attempts), activity, r.Oldest.Round(time.Second), r.Grace)
}

func countAttempts(n int) string {
	if n == 1 {
		return "1 attempt"
	}
	return fmt.Sprintf("%d attempts", n)
}

// limitLines replaces the lines beyond maxNamedActivities by their number.
func limitLines(lines []string) []string {
	if more := len(lines) - maxNamedActivities; more > 1 {
		return append(lines[:maxNamedActivities], fmt.Sprintf("and %d more activities", more))
	}
	return lines
}
