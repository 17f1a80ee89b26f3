package dispatch

import (
	"context"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/executor"
	"github.com/reprise-run/reprise/internal/peer"
)

var methodCodecWait = rpc.Declare[[]byte, []byte](executor.MethodCodecWait, rpc.Verbatim)

// Bounds of the answer to [executor.MethodCodecWait].
const (
	codecWaitTimeout  = time.Second
	maxCodecWaitBytes = 2 << 10
)

// CodecWait asks the node or the worker of a running attempt; see [why.Facts]. An error means that it is not known.
func (h *Hosts) CodecWait(ctx context.Context, ref api.InstanceRef, c history.Cause, w *history.Worker) string {
	ctx, cancel := context.WithTimeout(ctx, codecWaitTimeout)
	defer cancel()
	key := []byte(executor.CodecWaitKey(ref.Hub, ref.ID, *c.Task))
	var reason []byte
	switch {
	case c.OnWorker:
	case w != nil:
		reason, _ = h.Gateway.Call(ctx, w, executor.MethodCodecWait, key)
	case c.Node == string(h.self):
		reason, _ = h.handleCodecWait(ctx, h.self, key)
	case c.Node != "":
		reason, _ = methodCodecWait.Call(ctx, h.rpc, peer.NodeID(c.Node), key)
	}
	return strings.ToValidUTF8(history.Shorten(string(reason), maxCodecWaitBytes), "?")
}

func (h *Hosts) handleCodecWait(ctx context.Context, _ peer.NodeID, key []byte) ([]byte, error) {
	return h.code.activities.CodecWait(ctx, key)
}
