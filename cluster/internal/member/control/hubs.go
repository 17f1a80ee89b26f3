package control

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// The settings of task hubs are part of the layout: every node has them, and only the leader of the
// system group changes them.
var methodSetHub = rpc.Declare[setHubRequest, rpc.None]("cluster/set-hub", rpc.JSON)

// setHubRequest asks the leader of the system group to change the settings of a task hub.
type setHubRequest struct {
	Cluster  string
	Hub      history.TaskHub
	Settings *history.HubSettings // nil: those of all others
	Fields   []history.HubField   `json:",omitempty"` // that change; empty: all
}

// AskToSetHub asks the leader of the system group to change the settings of a task hub; see [layout.Layout.WithHub].
func (c *Control) AskToSetHub(ctx context.Context, to peer.NodeID, cluster string, hub history.TaskHub, settings *history.HubSettings, fields []history.HubField) error {
	_, err := methodSetHub.Call(ctx, c.cfg.RPC.Briefly(), to, setHubRequest{cluster, hub, settings, fields})
	return err
}

// handleSetHub changes the settings of a task hub.
func (s *System) handleSetHub(ctx context.Context, _ peer.NodeID, req setHubRequest) (rpc.None, error) {
	return nil, s.changeHub(ctx, req.Cluster, req.Hub, func(l *layout.Layout) (*layout.Layout, error) {
		return l.WithHub(req.Hub, req.Settings, req.Fields...)
	})
}

var methodSetCanary = rpc.Declare[canaryRequest, rpc.None]("cluster/set-canary", rpc.JSON)

type canaryRequest struct {
	Cluster string
	Hub     history.TaskHub
	Canary  history.Canary
}

// AskToSetCanary asks the leader of the system group for [layout.Layout.WithCanary].
func (c *Control) AskToSetCanary(ctx context.Context, to peer.NodeID, cluster string, hub history.TaskHub, canary history.Canary) error {
	_, err := methodSetCanary.Call(ctx, c.cfg.RPC.Briefly(), to, canaryRequest{cluster, hub, canary})
	return err
}

func (s *System) handleSetCanary(ctx context.Context, _ peer.NodeID, req canaryRequest) (rpc.None, error) {
	return nil, s.changeHub(ctx, req.Cluster, req.Hub, func(l *layout.Layout) (*layout.Layout, error) { return l.WithCanary(req.Hub, req.Canary) })
}

var methodWithdraw = rpc.Declare[withdrawRequest, rpc.None]("cluster/withdraw-release", rpc.JSON)

type withdrawRequest struct {
	Cluster string
	Hub     history.TaskHub
	Release string
	Undo    bool
	Move    bool
}

// AskToWithdraw asks the leader of the system group for [layout.Layout.WithWithdrawn].
func (c *Control) AskToWithdraw(ctx context.Context, to peer.NodeID, cluster string, hub history.TaskHub, release string, undo, move bool) error {
	_, err := methodWithdraw.Call(ctx, c.cfg.RPC.Briefly(), to, withdrawRequest{cluster, hub, release, undo, move})
	return err
}

func (s *System) handleWithdraw(ctx context.Context, _ peer.NodeID, req withdrawRequest) (rpc.None, error) {
	return nil, s.changeHub(ctx, req.Cluster, req.Hub, func(l *layout.Layout) (*layout.Layout, error) {
		return l.WithWithdrawn(req.Hub, req.Release, !req.Undo, req.Move)
	})
}

func (s *System) changeHub(ctx context.Context, cluster string, hub history.TaskHub, with func(*layout.Layout) (*layout.Layout, error)) error {
	if cluster != s.data.Record().Cluster {
		return fmt.Errorf("set task hub %q: this node %w", hub, layout.ErrOtherCluster)
	}
	var refused error
	_, err := s.Change(ctx, func(l *layout.Layout) *layout.Layout {
		if l.Freeze.Stage != freeze.Thawed {
			refused = api.ErrFrozen
			return l
		}
		next, err := with(l)
		if refused = err; err != nil {
			return l
		}
		return next
	})
	return errors.Join(err, refused)
}
