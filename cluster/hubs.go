package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/cluster/jobs"
	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/cluster/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// ErrHubRefused: of [Node.SetTaskHub]: too many task hubs have settings, or this one is being deleted.
var ErrHubRefused = errors.New("settings refused")

// TaskHub describes a task hub. Without a name, it stands for all that have no settings of their own.
type TaskHub struct {
	Name     history.TaskHub
	Own      bool // it has settings of its own
	Settings history.HubSettings
	leader.HubCount
}

// fetchNewestLayout asks the leader of the system group for the layout, which has all changes that were
// acknowledged.
func (n *Node) fetchNewestLayout(ctx context.Context) error {
	d, err := n.Describe(ctx)
	if err != nil {
		return err
	}
	return n.control.Joiner.FetchLayout(ctx, peer.NodeID(d.Partitions[0].Leader))
}

// TaskHub returns a task hub. Errors: ErrNeedsUpgrade, ErrUnavailable.
func (n *Node) TaskHub(ctx context.Context, name history.TaskHub) (TaskHub, error) {
	_ = n.fetchNewestLayout(ctx) // without a leader, nobody can change settings, and those here must do
	l := n.layouts.Current()
	if l == nil {
		return TaskHub{}, fmt.Errorf("read task hub %q: %w: %w", name, ErrUnavailable, rpc.ErrNotReady)
	}
	if err := n.layouts.NeedsLevel(layout.ManagementLevel, "a task hub with settings"); err != nil {
		return TaskHub{}, err // older nodes count nothing
	}
	counts, err := n.router.CountHubs(ctx, l, name)
	_, own := l.Hubs[name]
	return TaskHub{name, own, n.layouts.Hub(name), counts[name]}, err
}

// TaskHubs returns all task hubs that have orchestrations or settings of their own. The first one has
// no name. Errors: ErrNeedsUpgrade, ErrUnavailable.
func (n *Node) TaskHubs(ctx context.Context) ([]TaskHub, error) {
	_ = n.fetchNewestLayout(ctx) // as for TaskHub
	l := n.layouts.Current()
	if l == nil {
		return nil, fmt.Errorf("list task hubs: %w: %w", ErrUnavailable, rpc.ErrNotReady)
	}
	if err := n.layouts.NeedsLevel(layout.ManagementLevel, "a list of task hubs"); err != nil {
		return nil, err
	}
	counts, err := n.router.CountHubs(ctx, l, "")
	if err != nil {
		return nil, err
	}
	for name := range l.Hubs {
		if _, ok := counts[name]; !ok { // also those without orchestrations
			counts[name] = leader.HubCount{}
		}
	}
	delete(counts, jobs.Hub) // clients cannot name it
	hubs := []TaskHub{{Settings: l.OtherHubs}}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		_, own := l.Hubs[name]
		hubs = append(hubs, TaskHub{name, own, n.layouts.Hub(name), counts[name]})
	}
	return hubs, nil
}

// SetTaskHub replaces the settings of a task hub; nil: from now on, it has those of all others. If fields
// are given, only these change. The empty name stands for all task hubs without settings of their own. It
// returns when the change is committed. Errors: ErrHubRefused, ErrNeedsUpgrade, [leader.ErrInvalid],
// ErrUnavailable.
func (n *Node) SetTaskHub(ctx context.Context, name history.TaskHub, settings *history.HubSettings, fields ...history.HubField) error {
	if name != "" {
		if err := history.ValidateTaskHub(name); err != nil {
			return err
		}
	}
	if name == jobs.Hub {
		return fmt.Errorf("%w: the task hub %q belongs to the cluster", leader.ErrInvalid, name)
	}
	if settings == nil && len(fields) > 0 {
		return fmt.Errorf("%w: the request names fields, but has no settings; send empty settings to clear these fields", leader.ErrInvalid)
	}
	if settings != nil {
		if err := settings.Check(); err != nil {
			return fmt.Errorf("%w: %w", leader.ErrInvalid, err)
		}
		if _, err := settings.With(*settings, fields...); err != nil { // so each field exists
			return fmt.Errorf("%w: %w", leader.ErrInvalid, err)
		}
	}
	if err := n.layouts.NeedsLevel(layout.ManagementLevel, "a task hub with settings"); err != nil {
		return err
	}
	d, err := n.Describe(ctx)
	if err != nil {
		return err
	}
	to := peer.NodeID(d.Partitions[0].Leader)
	if to == "" {
		return fmt.Errorf("set task hub %q: %w: the system group has no leader", name, ErrUnavailable)
	}
	if err := n.control.AskToSetHub(ctx, to, d.ClusterID, name, settings, fields); err != nil {
		is := ErrHubRefused
		if rpc.Retryable(err) || ctx.Err() != nil {
			is = ErrUnavailable
		}
		return fmt.Errorf("%w: set task hub %q by way of %s: %w", is, name, to, err)
	}
	// Whoever asks this node next sees the new settings.
	if err := n.control.Joiner.FetchLayout(ctx, to); err != nil {
		return fmt.Errorf("%w: set task hub %q, and could not learn that from %s: %w", ErrUnavailable, name, to, err)
	}
	return nil
}

// hubSettings returns the settings of a task hub for the leaders on this node. If the clock of the node is
// wrong, it purges nothing.
func (n *Node) hubSettings(name history.TaskHub) history.HubSettings {
	s := n.layouts.Hub(name)
	if n.control.Clocks.State().Wrong {
		s.Retain = history.Retention{}
	}
	return s
}
