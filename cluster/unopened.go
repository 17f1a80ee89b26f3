package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// A node whose stores do not open tells the others before it exits. They store the report, because systemd
// does not start the node again, and because a recovery reads only their disks.

var methodUnopened = rpc.Declare[local.Unopened, rpc.None]("cluster/unopened", rpc.JSON)

// maxUnopenedBytes bounds the error in a report. Pebble may list every table that it misses.
const maxUnopenedBytes = 2000

// reportUnopened tells the other nodes that damage has ended this start.
func (sr *storeRepair) reportUnopened(ctx context.Context, cause error) {
	if sr.startRPC == nil || !errors.Is(cause, ErrCorrupt) {
		return
	}
	sr.endCopy()
	record := sr.data.Record()
	text := cause.Error()
	if len(text) > maxUnopenedBytes {
		text = history.Shorten(text, maxUnopenedBytes) + "; its log has the rest, and the repair"
	}
	report := local.Unopened{Cluster: record.Cluster, Process: sr.process, Error: text}
	others := slices.DeleteFunc(record.Layout.Names(), func(name peer.NodeID) bool { return name == sr.self })
	askEach(ctx, others, func(ctx context.Context, to peer.NodeID) (rpc.None, error) {
		answer, err := methodUnopened.Call(ctx, sr.startRPC, to, report)
		if err != nil {
			sr.log.Warn("could not report the damage to another node", "peer", to, "error", err)
		}
		return answer, err
	})
}

func (sr *storeRepair) handleUnopened(_ context.Context, from peer.NodeID, report local.Unopened) (rpc.None, error) {
	l := sr.layouts.Newest()
	if l == nil {
		return nil, rpc.ErrNotReady
	}
	if report.Cluster != l.Cluster {
		return nil, fmt.Errorf("this node %w", ErrOtherCluster)
	}
	if _, known := l.Node(from); !known {
		return nil, fmt.Errorf("%w: %q", ErrNoNode, from)
	}
	sr.log.Error("another node could not open its stores", "peer", from, "error", report.Error)
	return nil, sr.data.TryUpdate(func(r *local.Record) {
		all := make(map[peer.NodeID]local.Unopened)
		maps.Copy(all, r.Unopened)
		all[from], r.Unopened = report, all
	})
}

// forgetUnopened drops the report of a node, because another process of it has answered.
func (sr *storeRepair) forgetUnopened(name peer.NodeID, process uint64) {
	if report, ok := sr.data.Record().Unopened[name]; !ok || report.Process == process {
		return
	}
	err := sr.data.TryUpdate(func(r *local.Record) {
		r.Unopened = maps.Clone(r.Unopened)
		delete(r.Unopened, name)
	})
	if err != nil {
		sr.log.Warn("could not note that another node has opened its stores", "peer", name, "error", err)
	}
}
