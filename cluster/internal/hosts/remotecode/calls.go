package remotecode

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/steps"
)

const methodOperations = peer.Method("entity/operations")

// betweenNodes returns the name of a method between nodes. For operations, it is not the name that Go workers know.
func betweenNodes(method string) peer.Method {
	if method == steps.MethodOperations {
		return methodOperations
	}
	return peer.Method(method)
}

// callOf returns the function that calls a host.
func (e *Executor) callOf(to route) steps.Call {
	if to.worker != nil {
		return shapeChecked(steps.Open(func(ctx context.Context, method string, body []byte) ([]byte, error) {
			return e.Cluster.CallWorker(ctx, to.worker, method, body)
		}))
	}
	return func(ctx context.Context, method string, body []byte) ([]byte, error) {
		return e.rpc.Call(ctx, to.node, betweenNodes(method), body)
	}
}

// Serve runs code for other nodes.
func (e *Executor) Serve() {
	for _, method := range steps.Methods() {
		e.rpc.Handle(betweenNodes(method), func(ctx context.Context, _ peer.NodeID, body []byte) ([]byte, error) {
			return e.serve(ctx, method, body)
		})
	}
}

// usualPieceBytes is the size up to which a piece of a history is never refused, because that would waste the replay
// so far. The leader's node bounds their number: it has reserved memory for each history that it sends.
const usualPieceBytes = 4 << 20

func (e *Executor) serve(ctx context.Context, method string, body []byte) ([]byte, error) {
	if method == steps.MethodPiece && len(body) <= usualPieceBytes {
		return e.host.Serve(ctx, method, body)
	}
	if method == steps.MethodEpisode && e.Stalls.CatchingUp() { // it may be long given up, and would run its local activities
		return nil, fmt.Errorf("%w: node %s has stood still, and is catching up", api.ErrOverloaded, e.self)
	}
	give, err := e.take(body)
	if err != nil {
		return nil, err
	}
	defer give()
	if method != steps.MethodEpisode && method != steps.MethodOperations {
		return e.host.Serve(ctx, method, body)
	}
	e.serving.Add(1)
	defer e.serving.Add(-1)
	return bounded(ctx, func() ([]byte, error) { return e.host.Serve(ctx, method, body) })
}
