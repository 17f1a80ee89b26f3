package gateway

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/quickpack"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/internal/workerconn"
)

const methodCall = peer.Method("go-workers/call")

// deafPatience is for how long a worker gets further steps while the node does not read its answers.
const deafPatience = time.Second

var errNotRead = fmt.Errorf("%w: the node has no memory for a large message of the worker; see the share from-workers", api.ErrOverloaded)

// passedCall asks a node to call one of its workers.
type passedCall struct {
	Worker string
	Method workerconn.Method
	Body   []byte
}

// Serve answers the calls of other nodes.
func (g *Gateway) Serve() {
	g.cfg.RPC.Handle(methodCall, func(ctx context.Context, _ peer.NodeID, body []byte) ([]byte, error) {
		var call passedCall
		if err := quickpack.Unmarshal(body, &call); err != nil {
			return nil, fmt.Errorf("decode a call for a worker: %w", err)
		}
		return g.callHere(ctx, call)
	})
}

// Call calls a Go worker of any node. The error is a [peer.ErrUnreachable] if the worker or its node is gone, and a
// [api.ErrOverloaded] if too much waits to be sent to the worker, or if it has left before an episode was sent.
func (g *Gateway) Call(ctx context.Context, w *history.Worker, method workerconn.Method, body []byte) ([]byte, error) {
	call := passedCall{w.ID, method, body}
	if w.Node == string(g.cfg.Self) {
		return g.callHere(ctx, call)
	}
	if side := g.shortcut(w); side != "" {
		return g.callHere(ctx, passedCall{side, method, body})
	}
	body, err := quickpack.Marshal(call)
	if err != nil {
		return nil, fmt.Errorf("encode a call for a worker: %w", err)
	}
	return withDeath(g.cfg.RPC.Call(ctx, peer.NodeID(w.Node), methodCall, body))
}

func (g *Gateway) callHere(ctx context.Context, call passedCall) ([]byte, error) {
	l := g.beginCall(&call)
	// A lost episode would count as one whose local activity has begun. None begins while a piece of its history is missing.
	if l == nil && (call.Method == steps.MethodEpisode || call.Method == steps.MethodPiece) {
		return nil, fmt.Errorf("%w: the worker has left its node", api.ErrOverloaded)
	}
	if l == nil {
		return nil, fmt.Errorf("%w: %w", peer.ErrUnreachable, workerconn.ErrLost)
	}
	defer g.endCall(l)
	defer g.endStep(l, &call)
	answer, err := l.call(ctx, call.Method, call.Body)
	switch {
	case errors.Is(err, workerconn.ErrLost) && g.died(l):
		return nil, diedError{}
	case errors.Is(err, workerconn.ErrLost):
		return nil, fmt.Errorf("%w: %w", peer.ErrUnreachable, err)
	case errors.Is(err, workerconn.ErrBusy):
		return nil, fmt.Errorf("%w: %w", api.ErrOverloaded, err)
	}
	return answer, err
}

// call calls the worker. While the node does not read it, the node answers pings in its place. Otherwise leaders would
// give up the steps that it has done, and repeat their local activities elsewhere.
func (l *link) call(ctx context.Context, method workerconn.Method, body []byte) ([]byte, error) {
	hearing, deafFor := l.conn.Hearing()
	if deafFor > deafPatience && steps.IsStep(string(method)) {
		return nil, errNotRead
	}
	if method != steps.MethodPing {
		return l.conn.Call(ctx, method, body)
	}
	if hearing.Err() == nil {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(hearing, cancel)()
		if answer, err := l.conn.Call(ctx, method, body); hearing.Err() == nil {
			return answer, err
		}
	}
	return steps.Alive(), nil
}
