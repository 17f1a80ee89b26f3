package activities

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/cluster/internal/rpc"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// The requests about activities between nodes; results are in results.go.
const (
	methodRun     = peer.Method("activity/run")
	methodCancel  = peer.Method("activity/cancel")
	methodSurvey  = peer.Method("activity/survey")
	methodMissing = peer.Method("activity/missing")
	methodRoom    = peer.Method("activity/room")
)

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
func (c Config) insist(to peer.NodeID, method peer.Method, body []byte) (answer []byte, err error) {
	return c.insistAgain(to, method, body, func() ([]byte, error) { return body, nil })
}

// insistAgain is like insist. The repetitions have the body that again returns.
func (c Config) insistAgain(to peer.NodeID, method peer.Method, body []byte, again func() ([]byte, error)) (answer []byte, err error) {
	again = sync.OnceValues(again)
	ctx, cancel := context.WithTimeout(c.Ctx, rpc.Patience(lostPatience, len(body)))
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

// ask makes one call, and decodes its answer.
func (c Config) ask(ctx context.Context, to peer.NodeID, method peer.Method, request, answer any) error {
	body, err := msgpack.Marshal(request)
	if err != nil {
		return fmt.Errorf("encode %s: %w", method, err)
	}
	if body, err = c.RPC.Call(ctx, to, method, body); err != nil {
		return err
	}
	if err := msgpack.Unmarshal(body, answer); err != nil {
		return fmt.Errorf("decode answer to %s: %w", method, err)
	}
	return nil
}

// cancellation says that an attempt should end, and why.
type cancellation struct {
	Attempt leader.AttemptID
	Reason  string
	// Awaited is set if its result is still wanted.
	Awaited bool `msgpack:",omitempty"`
}

// sendCancel tells a node of a cancellation. If the message is lost, the attempt runs to its end.
func (d *Dispatcher) sendCancel(to peer.NodeID, c cancellation) {
	d.cfg.notify(to, methodCancel, c)
}

// tellRoom tells a refused node that there is room again: for one activity or, if that is
// empty, for any. If the message is lost, that node tries again by itself.
func (w *Runner) tellRoom(to peer.NodeID, activity string) {
	if to == w.cfg.Self {
		w.dispatcher.roomAt(w.cfg.Self, activity)
		return
	}
	w.cfg.notify(to, methodRoom, activity)
}

// notify sends a message without waiting for an answer.
func (c Config) notify(to peer.NodeID, method peer.Method, v any) {
	body, err := msgpack.Marshal(v)
	if err != nil {
		c.Log.Error("cannot encode a message", "method", method, "error", err)
		return
	}
	c.Tasks.Go(func() {
		ctx, cancel := context.WithTimeout(c.Ctx, 2*time.Second)
		defer cancel()
		_, _ = c.RPC.Call(ctx, to, method, body) // the callers say why a lost message is harmless
	})
}

func (w *Runner) handleCancel(_ context.Context, _ peer.NodeID, body []byte) ([]byte, error) {
	var stop cancellation
	if err := msgpack.Unmarshal(body, &stop); err != nil {
		return nil, fmt.Errorf("decode attempt: %w", err)
	}
	w.takeCancellation(stop)
	return nil, nil
}

func (d *Dispatcher) handleRoom(_ context.Context, from peer.NodeID, body []byte) ([]byte, error) {
	var activity string
	if err := msgpack.Unmarshal(body, &activity); err != nil {
		return nil, fmt.Errorf("decode name of an activity: %w", err)
	}
	d.roomAt(from, activity)
	return nil, nil
}
