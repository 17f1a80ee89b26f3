package activities

import (
	"context"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// The requests about activities between nodes; results are in results.go.
var (
	methodCancel  = rpc.Declare[cancellation, rpc.None]("activity/cancel", rpc.Msgpack)
	methodSurvey  = rpc.Declare[surveyRequest, surveyAnswer]("activity/survey", rpc.Msgpack)
	methodMissing = rpc.Declare[[]contract.AttemptID, []contract.AttemptID]("activity/missing", rpc.Msgpack)
	methodRoom    = rpc.Declare[string, rpc.None]("activity/room", rpc.Msgpack)
)

// methodRun has an encoding of its own; see encodeRun.
const methodRun = peer.Method("activity/run")

const (
	// surveyPatience is how long a new leader waits for nodes that neither answer nor are
	// known to be gone.
	surveyPatience = 5 * time.Second
	// lostPatience is how long a node may be out of reach, though the membership says that it
	// is alive, until the attempts that it runs count as lost.
	lostPatience = 5 * time.Second
	workRetry    = 50 * time.Millisecond
)

// insist repeats a call to a node until it succeeds, the process is known to be gone, or it
// was out of reach for too long.
func (c Config) insist(ctx context.Context, to peer.NodeID, method peer.Method, body []byte) (answer []byte, err error) {
	return c.insistAgain(ctx, to, method, body, func() ([]byte, error) { return body, nil })
}

// insistAgain is like insist. The repetitions have the body that again returns.
func (c Config) insistAgain(ctx context.Context, to peer.NodeID, method peer.Method, body []byte, again func() ([]byte, error)) (answer []byte, err error) {
	again = sync.OnceValues(again)
	ctx, cancel := context.WithTimeout(ctx, rpc.Patience(lostPatience, len(body)))
	defer cancel()
	for {
		answer, err = c.RPC.Call(ctx, to, method, body)
		if err == nil || !rpc.Retryable(err) {
			c.Peers.Answered(to)
			return answer, err
		}
		if c.Peers.Gone(to) {
			return nil, err
		}
		if !chans.Sleep(ctx, workRetry) {
			return nil, err
		}
		if body, err = again(); err != nil {
			return nil, err
		}
	}
}

// cancellation says that an attempt should end, and why.
type cancellation struct {
	Attempt contract.AttemptID
	Reason  string
	// Awaited is set if its result is still wanted.
	Awaited bool `msgpack:",omitempty"`
}

// sendCancel tells a node of a cancellation. If the message is lost, the attempt runs to its end.
func (d *Dispatcher) sendCancel(to peer.NodeID, c cancellation) {
	notify(d.cfg, to, methodCancel, c)
}

// tellRoom tells a refused node that there is room again: for one activity or, if that is
// empty, for any. If the message is lost, that node tries again by itself.
func (w *Runner) tellRoom(to peer.NodeID, activity string) {
	if to == w.cfg.Self {
		w.dispatcher.roomAt(w.cfg.Self, activity)
		return
	}
	notify(w.cfg, to, methodRoom, activity)
}

// notify sends a message without waiting for an answer.
func notify[Q any](c Config, to peer.NodeID, method rpc.Method[Q, rpc.None], message Q) {
	c.Tasks.Go(func() {
		_, _ = method.Call(c.Ctx, c.RPC.Within(2*time.Second), to, message) // the callers say why a lost message is harmless
	})
}

func (w *Runner) handleCancel(_ context.Context, _ peer.NodeID, stop cancellation) (rpc.None, error) {
	w.takeCancellation(stop)
	return nil, nil
}

func (d *Dispatcher) handleRoom(_ context.Context, from peer.NodeID, activity string) (rpc.None, error) {
	d.roomAt(from, activity)
	return nil, nil
}
