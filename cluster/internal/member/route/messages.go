package route

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

const (
	methodMessages = peer.Method("partition/letters")
	// messagePatience is how long a run of messages may wait for its answer. Its
	// receiver records it within milliseconds, or says that it does not.
	messagePatience = 10 * time.Second
)

// Messages brings messages to the leaders of other partitions, for all leaders on
// this node. It implements [leader.Transport].
type Messages struct {
	ctx    context.Context // ends with the node
	net    peer.Network
	router *Router
	tries  atomic.Uint32 // of partitions whose leader is not known
}

var _ leader.Transport = (*Messages)(nil)

// NewMessages returns the transport of a node. ctx ends with the node.
func NewMessages(ctx context.Context, net peer.Network, router *Router) *Messages {
	return &Messages{ctx: ctx, net: net, router: router}
}

// Serve takes the messages of other nodes.
func (t *Messages) Serve() { t.net.Handle(methodMessages, t.handle) }

// Send implements [leader.Transport]. It speaks to the network itself and not
// through rpc, whose handlers may overtake each other.
func (t *Messages) Send(run leader.LaneRun, done func(leader.LaneAnswer, error)) {
	if l, _ := t.router.Here(run.To); l != nil {
		l.Deliver(run, done)
		return
	}
	to, ok := t.router.guess(run.To, int(t.tries.Load()))
	if !ok {
		done(leader.LaneAnswer{}, fmt.Errorf("partition %d: %w", run.To, rpc.ErrNotHere))
		return
	}
	body, err := msgpack.Marshal(run)
	if err != nil {
		done(leader.LaneAnswer{}, fmt.Errorf("encode messages: %w", err))
		return
	}
	ctx, cancel := context.WithTimeout(t.ctx, rpc.Patience(messagePatience, len(body)))
	t.net.Request(ctx, to, methodMessages, peer.Normal, body, func(b []byte, err error) {
		cancel()
		var answer leader.LaneAnswer
		if err == nil {
			b, err = rpc.DecodeAnswer(b)
		}
		if err == nil {
			err = msgpack.Unmarshal(b, &answer)
		}
		if err != nil {
			t.tries.Add(1)
			err = fmt.Errorf("send messages for partition %d to %s: %w", run.To, to, err)
		}
		t.router.learn(run.To, to, err)
		done(answer, err)
	})
}

// handle takes messages for a partition that is led here.
func (t *Messages) handle(_ peer.NodeID, body []byte, reply func([]byte, error)) {
	var run leader.LaneRun
	if err := msgpack.Unmarshal(body, &run); err != nil {
		reply(rpc.EncodeAnswer(nil, fmt.Errorf("decode messages: %w", err)), nil)
		return
	}
	l, _ := t.router.Here(run.To)
	if l == nil {
		reply(rpc.EncodeAnswer(nil, t.router.NotHere(run.To)), nil)
		return
	}
	l.Deliver(run, func(answer leader.LaneAnswer, err error) {
		var b []byte
		if err == nil {
			b, err = msgpack.Marshal(answer)
		}
		reply(rpc.EncodeAnswer(b, err), nil)
	})
}
