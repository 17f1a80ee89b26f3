package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// activityPrograms returns the programs that can run an activity now. Each has a name that changes with its code.
func (n *Node) activityPrograms(work history.Work) (all []string) {
	bound := n.boundAs(work).Name
	if slices.Contains(n.code.Activities(), bound) {
		all = append(all, local.CodeID(n.code.build, n.code.hash()))
	}
	for _, node := range n.members.BindingActivity(bound) {
		if p := n.members.CodeOf(node); !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	if p := n.goWorkerProgram(work); p != "" {
		all = append(all, p)
	}
	return all
}

// repairActivities retries or resolves the activities of an instance that wait for their next attempt. The error is
// [leader.ErrStale] if it has none.
func (n *Node) repairActivities(ctx context.Context, c history.Change, of leader.InstanceRef, who leader.RequestIdentity) error {
	changed, seen := false, make(map[int32]bool)
	for more := true; more; {
		f, err := n.forecast(ctx, leader.ForecastRequest{Instance: of, Action: history.Resolve, Activity: c.Activity})
		if err != nil {
			return err
		}
		more = false
		for _, task := range f.Failing {
			if seen[task] { // it has failed again
				continue
			}
			seen[task], more = true, f.MoreFailing
			one := who
			one.ID = fmt.Sprintf("%s#%d", who.ID, task)
			err := n.repairActivity(ctx, c, leader.PendingActivity{Instance: of, TaskID: task}, one)
			if err != nil && !errors.Is(err, leader.ErrStale) {
				return err
			}
			changed = changed || err == nil
		}
	}
	if !changed {
		return leader.ErrStale
	}
	return nil
}

func (n *Node) repairActivity(ctx context.Context, c history.Change, a leader.PendingActivity, who leader.RequestIdentity) error {
	if c.Action == history.RetryNow {
		return n.RetryNow(ctx, leader.RetryNowRequest{Activity: a, Identity: who})
	}
	req := leader.ResolveRequest{Activity: a, Result: c.Data, Identity: who}
	if c.Data == nil {
		req.Failure = &history.Failure{Type: "error", Message: c.Reason}
	}
	return n.Resolve(ctx, req)
}
