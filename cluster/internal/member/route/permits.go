package route

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

func limiterOwner(hub history.TaskHub, name string) api.InstanceRef {
	return api.InstanceRef{Hub: hub, ID: history.LimiterOwner(name)}
}

// The requests of operators to the owners of limiters.
var (
	Limiters = declareReading(reading[api.LimitersRequest, []history.LimiterState]{
		method:    "limiter/list",
		partition: func(q api.LimitersRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).Limiters,
	})
	Limiter = declareUnstored(request[api.LimiterRequest, history.LimiterDetail]{
		method:   "limiter/detail",
		instance: func(q api.LimiterRequest) api.InstanceRef { return limiterOwner(q.Hub, q.Query.Limiter) },
		call:     (*leader.Leader).Limiter,
	})
	ChangeLimiter = declare(request[api.ChangeLimiterRequest, struct{}]{
		method:   "limiter/change",
		instance: func(q api.ChangeLimiterRequest) api.InstanceRef { return limiterOwner(q.Hub, q.Change.Limiter) },
		identity: func(q *api.ChangeLimiterRequest) *api.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).ChangeLimiter),
	})
)

const (
	methodPermits = peer.Method("limiter/permits")
	// permitPatience is how long a call for permits waits for another node.
	permitPatience = leader.PermitCallWait + 3*time.Second
	// permitTries bounds how many nodes get a call that none has taken.
	permitTries = 3
)

// Permits brings calls to the owners of limiters, for all leaders on this node. It implements [leader.Permits].
type Permits struct {
	net    peer.Network
	router *Router
	tries  atomic.Uint32 // of partitions whose leader is not known
}

var _ leader.Permits = (*Permits)(nil)

// NewPermits returns the transport of a node.
func NewPermits(net peer.Network, router *Router) *Permits { return &Permits{net: net, router: router} }

// Serve takes the calls of other nodes.
func (t *Permits) Serve() { t.net.Handle(methodPermits, t.handle) }

// Ask implements [leader.Permits]. It speaks to the network itself, so that a call that waits needs no goroutine.
func (t *Permits) Ask(call leader.PermitCall, done func(leader.PermitAnswer, error)) {
	t.ask(call, done, permitTries)
}

func (t *Permits) ask(call leader.PermitCall, done func(leader.PermitAnswer, error), tries int) {
	p, ok := t.router.PartitionOf(limiterOwner(call.Hub, call.Limiter))
	if !ok {
		done(leader.PermitAnswer{}, rpc.ErrNotReady)
		return
	}
	if l, _ := t.router.Here(p); l != nil {
		l.AskPermits(call, done)
		return
	}
	to, ok := t.router.guess(p, int(t.tries.Load()))
	if !ok {
		done(leader.PermitAnswer{}, fmt.Errorf("partition %d: %w", p, rpc.ErrNotHere))
		return
	}
	body, err := msgpack.Marshal(call)
	if err != nil {
		done(leader.PermitAnswer{}, fmt.Errorf("encode a call for permits: %w", err))
		return
	}
	ctx, cancel := context.WithTimeout(t.router.ctx, permitPatience)
	t.net.Request(ctx, to, methodPermits, peer.Normal, body, func(b []byte, err error) {
		cancel()
		var answer leader.PermitAnswer
		if err == nil {
			b, err = rpc.DecodeAnswer(b)
		}
		if err == nil {
			err = msgpack.Unmarshal(b, &answer)
		}
		if t.router.learn(p, to, err); err == nil {
			done(answer, nil)
			return
		}
		if t.tries.Add(1); tries > 1 && rpc.NothingDone(err) {
			t.ask(call, done, tries-1)
			return
		}
		done(leader.PermitAnswer{}, fmt.Errorf("ask %s for permits of limiter %q: %w", to, call.Limiter, err))
	})
}

// handle takes a call for a limiter that is owned here.
func (t *Permits) handle(_ peer.NodeID, body []byte, reply func([]byte, error)) {
	done := func(answer leader.PermitAnswer, err error) {
		var b []byte
		if err == nil {
			b, err = msgpack.Marshal(answer)
		}
		reply(rpc.EncodeAnswer(b, err), nil)
	}
	var call leader.PermitCall
	if err := msgpack.Unmarshal(body, &call); err != nil {
		done(leader.PermitAnswer{}, fmt.Errorf("decode a call for permits: %w", err))
		return
	}
	p, ok := t.router.PartitionOf(limiterOwner(call.Hub, call.Limiter))
	switch l, _ := t.router.Here(p); {
	case !ok:
		done(leader.PermitAnswer{}, rpc.ErrNotReady)
	case l == nil:
		done(leader.PermitAnswer{}, t.router.NotHere(p))
	default:
		l.AskPermits(call, done)
	}
}
