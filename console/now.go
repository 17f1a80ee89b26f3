package console

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/fleet"
)

// now answers: does anything need me?
type now struct {
	history.Overview
	// Unchecked says that there were too many instances to look at each. It is not among the troubles.
	Unchecked *history.Trouble
	Statuses  []statusCount
	Total     int64
	// GoWorkers says which are connected; empty if none is.
	GoWorkers string
	// Upgrading is the notice of an upgrade that is not finished. That is no trouble.
	Upgrading string
	// OtherHubs have instances, while this task hub has none.
	OtherHubs []client.TaskHub
}

type statusCount struct {
	Status history.Status
	Count  int64
}

func newNow(overview history.Overview) now {
	n := now{Overview: overview}
	if last := len(n.Troubles) - 1; last >= 0 && n.Troubles[last].Kind == history.TroubleUnchecked {
		n.Troubles, n.Unchecked = n.Troubles[:last], &n.Troubles[last]
	}
	return n
}

func loadNow(ctx context.Context, v *visit) (any, error) {
	var upgrading string
	var clusterErr error
	var asking sync.WaitGroup // both calls wait for a node that hangs
	asking.Go(func() { upgrading, clusterErr = upgradeNotice(ctx, v.client) })
	overview, err := v.client.Overview(ctx)
	asking.Wait()
	n := newNow(overview)
	n.Upgrading = upgrading
	if n.Statuses, n.Total = statusCounts(overview.ByStatus); err != nil {
		return n, err
	}
	if clusterErr != nil { // the overview matters more
		n.NodeProblems = append(n.NodeProblems, "could not ask whether an upgrade is unfinished: "+clusterErr.Error())
	}
	workers, err := v.client.Workers(ctx)
	if err != nil {
		return n, err
	}
	if n.GoWorkers = fleet.Summary(workers); n.Total > 0 {
		return n, nil
	}
	hubs, err := v.client.TaskHubs(ctx)
	if errors.Is(err, client.ErrDenied) { // the visitor may not know of others
		return n, nil
	}
	hubs = slices.DeleteFunc(hubs, func(h client.TaskHub) bool { return h.Open+h.Ended == 0 })
	n.OtherHubs = hubs[:min(len(hubs), pageRows)]
	return n, err
}

// upgradeNotice is [now].Upgrading. It is empty for a visitor who may not describe the cluster.
func upgradeNotice(ctx context.Context, c *client.Client) (string, error) {
	d, err := c.Cluster(ctx)
	if errors.Is(err, client.ErrDenied) {
		return "", nil
	}
	return fleet.UpgradeNotice(d.NextFormatLevel, d.UpgradeWaitsFor), err
}

// statusCounts returns all statuses, also those without instances, so that none moves on the page.
func statusCounts(byStatus map[string]int64) (all []statusCount, total int64) {
	for _, s := range []history.Status{history.Running, history.Pending, history.Suspended, history.Failed, history.Completed, history.Canceled, history.Terminated} {
		all = append(all, statusCount{s, byStatus[s.String()]})
		total += byStatus[s.String()]
	}
	return all, total
}

// Remedy returns the action that usually helps a whole group; empty if there is none.
func (now) Remedy(t history.Trouble) history.Action {
	if !t.Exact {
		return "" // it would change other instances, too
	}
	return map[string]history.Action{
		history.TroubleFailed: history.Rewind, history.TroubleDecision: history.Rewind, history.TroubleSuspended: history.Resume,
	}[t.Kind]
}
