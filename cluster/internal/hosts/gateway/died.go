package gateway

import (
	"errors"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// diedError ends a call whose worker has vanished while it had the call. Package crashes knows it by its method.
type diedError struct{}

func (diedError) Error() string { return rpc.ErrWorkerDied.Error() }
func (diedError) WorkerDied()   {}
func (diedError) Unwrap() []error {
	return []error{rpc.ErrWorkerDied, peer.ErrUnreachable, workerconn.ErrLost}
}

// withDeath restores the [diedError] of another node.
func withDeath(answer []byte, err error) ([]byte, error) {
	if errors.Is(err, rpc.ErrWorkerDied) {
		return nil, diedError{}
	}
	return answer, err
}

// died reports whether a connection has ended although neither the worker nor this node wanted that.
func (g *Gateway) died(l *link) bool {
	for _, ours := range []error{rpc.ErrUnavailable, api.ErrOverloaded, api.ErrInvalid, access.ErrRevoked} {
		if errors.Is(l.conn.Reason(), ours) {
			return false
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return !l.worker.Go.PlansToStop() && g.cfg.Ctx.Err() == nil
}
