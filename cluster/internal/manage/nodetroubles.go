package manage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// preflightTroubles returns a group for each name that nodes withhold because their check has failed. A rollout
// stands still then, although other nodes do the work and no instance suffers.
func preflightTroubles(d api.Cluster) (all []history.Trouble) {
	for _, node := range d.Nodes {
		for _, withheld := range node.Withheld {
			quoted, why := reason.ReadNotPassed(withheld)
			if why == reason.BeingChecked {
				continue
			}
			title := fmt.Sprintf("new code for %s has not passed preflight", quoted)
			if i := slices.IndexFunc(all, func(t history.Trouble) bool { return t.Title == title }); i >= 0 {
				all[i].Count++
				continue
			}
			name := strings.Trim(quoted, `"`)
			t := history.Trouble{
				Kind: history.TroublePreflight, Title: title, Name: name, Count: 1, Entities: strings.HasPrefix(name, "@"),
				Detail: fmt.Sprintf("Node %s does not run it, and is not ready: %s.", node.Name, why),
			}
			if !t.Entities {
				t.Filter = history.Filter{Name: name, Status: []history.Status{history.Pending, history.Running, history.Suspended}}
			}
			all = append(all, t)
		}
	}
	return all
}

// nodeProblems says what a person must repair on the nodes.
func nodeProblems(d api.Cluster) (all []string) {
	if d.Freezing || d.Frozen {
		all = append(all, `the cluster is frozen until "reprise cluster thaw"`)
	}
	if d.Paused {
		all = append(all, `the cluster is paused until "reprise cluster resume"`)
	}
	for _, node := range d.Nodes {
		if node.State == api.NodeDead {
			all = append(all, fmt.Sprintf("node %s is down", node.Name))
		}
		if node.Release == "" && len(node.Problems) > 0 {
			all = append(all, fmt.Sprintf("the stores of node %s do not open", node.Name))
		}
		if node.DiskFull {
			all = append(all, fmt.Sprintf("the disk of node %s is full", node.Name))
		} else if node.DiskLow {
			all = append(all, fmt.Sprintf("the disk of node %s is nearly full", node.Name))
		}
		if len(node.DamagedFiles) > 0 {
			all = append(all, fmt.Sprintf("node %s has a damaged file", node.Name))
		}
		if node.ClockWrong {
			all = append(all, fmt.Sprintf("the clock of node %s is wrong", node.Name))
		}
	}
	for _, p := range d.Partitions {
		for _, r := range p.Replicas {
			if r.CatchUp.Code != "" && r.Reachable {
				all = append(all, fmt.Sprintf("the replica of partition %d on node %s cannot catch up", p.ID, r.Node))
			}
			if problem := fmt.Sprintf("node %s has a damaged replica", r.Node); r.Damage != "" && !slices.Contains(all, problem) {
				all = append(all, problem)
			}
		}
	}
	return all
}
