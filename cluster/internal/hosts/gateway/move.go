package gateway

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

var errMoved = fmt.Errorf("%w: another node has fewer workers; connect to that one", rpc.ErrUnavailable)

// Move sends a worker to the node with an address. Its attempts go with it, as after a stop of this node. But nothing
// forces a move, so it cuts nothing off: a worker stays if its steps do not end soon, or if it does not answer.
func (g *Gateway) Move(ctx context.Context, worker, address string) {
	l := g.beginMove(worker)
	if l == nil {
		return
	}
	err := g.settle(ctx, l)
	g.mu.Lock()
	if err == nil && l.calls == 0 {
		l.conn.Close(workerconn.Moved{Reason: errMoved, To: address})
		g.mu.Unlock()
		return
	}
	l.moving, l.leaving = false, g.cfg.Closed()
	waiters := g.roomAt(l)
	g.mu.Unlock()
	callAll(waiters)
}

// beginMove gives a worker no more work, and returns its link; nil if it must stay.
func (g *Gateway) beginMove(worker string) *link {
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.links[worker]
	if l == nil || l.leaving || l.lapsed || g.cfg.Dev || len(l.leases) > workerwire.MaxClaims {
		return nil
	}
	if !l.refillRates(time.Now()) { // the next node would not know what it has used of its rate
		return nil
	}
	l.moving, l.leaving = true, true
	return l
}
