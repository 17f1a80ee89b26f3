package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Relay is a [Network] that survives a cut link. If this node cannot reach another one that is
// alive, its requests take a detour: a third node that reaches both passes them on. The handler still
// gets the node that asked. A request takes at most one detour.
type Relay struct {
	Network
	maxPassing int // bytes
	// alive returns the nodes that are alive.
	alive func() []NodeID
	log   *slog.Logger

	mu       sync.Mutex // guards the fields below
	handlers map[Method]Handler
	cut      map[NodeID]*cutLink // nodes without a connection
	passing  int                 // bytes of other nodes' requests that this node passes on
}

// Refuser is a [Network] that exchanges no requests with some nodes. A [Relay] opens no detour to or from them.
type Refuser interface {
	// Refusal returns why a node is refused, or nil. It does not block.
	Refusal(node NodeID) error
}

// cutLink is a node that this one could not reach.
type cutLink struct {
	via    NodeID    // the node that passed the last request on; "" before the first one
	since  time.Time // when the first request was passed on
	lasts  bool      // it has been cut for so long that this is no coincidence
	probed time.Time // when this node last tried to connect
	gone   bool      // the network has reported that the process is gone
}

// The two legs of a detour, and a request that only opens a connection.
const (
	methodPassOn  = Method("peer/pass-on")
	methodDetour  = Method("peer/detour")
	methodConnect = Method("peer/connect")
)

const (
	// maxPassingBytes bounds the requests that a node passes on at a time. One always fits.
	maxPassingBytes = 64 << 20
	// passingOverhead is what a request takes in addition to its body.
	passingOverhead = 1 << 10
	// cutAfter is how long a link must be cut before people hear of it. After a restart, a node may
	// connect to one node sooner than to another.
	cutAfter = 5 * time.Second
	// probePause is how often a node tries to reach another one directly again.
	probePause = time.Second
)

// detourResult is the first byte of an answer that took a detour. The answer or the text of an error
// follows.
type detourResult byte

const (
	detourAnswer      detourResult = 0
	detourFailed      detourResult = 1 // the handler returned an error
	detourNoHandler   detourResult = 2
	detourUnreachable detourResult = 3 // the other node may or may not have handled the request
	detourNotSent     detourResult = 4
)

// NewRelay returns a network on top of another one. alive returns the nodes that are alive, and does
// not block.
func NewRelay(n Network, alive func() []NodeID, log *slog.Logger) *Relay {
	r := &Relay{Network: n, alive: alive, maxPassing: maxPassingBytes, log: log, handlers: make(map[Method]Handler), cut: make(map[NodeID]*cutLink)}
	n.Handle(methodPassOn, r.passOn)
	n.Handle(methodDetour, r.arrive)
	n.Handle(methodConnect, func(_ NodeID, _ []byte, reply func([]byte, error)) { reply(nil, nil) })
	return r
}

// LimitPassing lowers the bound for the requests that this node passes on. Call it before there are any.
func (r *Relay) LimitPassing(bytes int64) { r.maxPassing = int(min(bytes, maxPassingBytes)) }

// Handle implements [Network].
func (r *Relay) Handle(method Method, h Handler) {
	r.mu.Lock()
	r.handlers[method] = h
	r.mu.Unlock()
	r.Network.Handle(method, h)
}

// Request implements [Network].
func (r *Relay) Request(ctx context.Context, to NodeID, method Method, class Class, body []byte, done func([]byte, error)) {
	if ways := r.detours(to); len(ways) > 0 {
		r.detour(ctx, ways, to, method, class, body, done)
		return
	}
	r.direct(ctx, to, method, class, body, done)
}

func (r *Relay) direct(ctx context.Context, to NodeID, method Method, class Class, body []byte, done func([]byte, error)) {
	r.Network.Request(ctx, to, method, class, body, func(answer []byte, err error) {
		if err != nil && !r.Connected(to) {
			r.mu.Lock()
			r.lostLink(to)
			r.mu.Unlock()
		}
		done(answer, err)
	})
}

// Lost notes that the network has reported that a process is gone. It returns false if that is not
// new. A firewall that refuses connections looks the same, and is reported with each new try.
func (r *Relay) Lost(node NodeID) bool {
	connected := r.Connected(node)
	r.mu.Lock()
	defer r.mu.Unlock()
	if connected {
		r.repaired(node)
		return true
	}
	c := r.lostLink(node)
	news := !c.gone
	c.gone = true
	return news
}

// Joined notes that a node has a new process. What was known of its links is void.
func (r *Relay) Joined(node NodeID) {
	r.mu.Lock()
	delete(r.cut, node)
	r.mu.Unlock()
}

// lostLink returns what is known of a link that is cut. Call with mu held.
func (r *Relay) lostLink(node NodeID) *cutLink {
	c := r.cut[node]
	if c == nil {
		c = &cutLink{}
		r.cut[node] = c
	}
	return c
}

// repaired forgets that a link was cut. Call with mu held.
func (r *Relay) repaired(node NodeID) {
	if c := r.cut[node]; c != nil && c.lasts {
		r.log.Info("connected to a node again", "peer", node)
	}
	delete(r.cut, node)
}

// Detours returns the nodes that are alive, but that this one has reached only through others for
// some time.
func (r *Relay) Detours() (nodes []NodeID) {
	r.mu.Lock()
	for node, c := range r.cut {
		if c.lasts && !r.Connected(node) {
			nodes = append(nodes, node)
		}
	}
	r.mu.Unlock()
	if len(nodes) == 0 {
		return nil
	}
	alive := r.alive()
	slices.Sort(nodes)
	return slices.DeleteFunc(nodes, func(n NodeID) bool { return !slices.Contains(alive, n) })
}

// detours returns the nodes that may pass a request on, the best one first; none if the request should
// go directly.
func (r *Relay) detours(to NodeID) []NodeID {
	r.mu.Lock()
	c := r.cut[to]
	r.mu.Unlock()
	if c == nil || r.refusal(to) != nil {
		return nil
	}
	if r.Connected(to) {
		r.mu.Lock()
		r.repaired(to)
		r.mu.Unlock()
		return nil
	}
	alive := r.alive()
	if !slices.Contains(alive, to) {
		return nil
	}
	r.mu.Lock()
	best, probe := c.via, time.Since(c.probed) >= probePause
	if probe {
		c.probed = time.Now()
	}
	r.mu.Unlock()
	if probe {
		r.Network.Request(context.Background(), to, methodConnect, Urgent, nil, func([]byte, error) {})
	}
	ways := slices.DeleteFunc(slices.Clone(alive), func(n NodeID) bool { return n == to || n == r.Self() || !r.Connected(n) })
	slices.Sort(ways)
	if i := slices.Index(ways, best); i > 0 {
		ways[0], ways[i] = ways[i], ways[0]
	}
	return ways
}

// detour sends a request through the first node that can pass it on. If there is none, the process is
// probably gone: then the request goes directly, and the network reports that.
func (r *Relay) detour(ctx context.Context, ways []NodeID, to NodeID, method Method, class Class, body []byte, done func([]byte, error)) {
	if len(ways) == 0 {
		r.direct(ctx, to, method, class, body, done)
		return
	}
	via := ways[0]
	leg := appendText(appendText([]byte{byte(class)}, string(to)), string(method))
	r.Network.Request(ctx, via, methodPassOn, class, append(leg, body...), func(answer []byte, err error) {
		notSent := errors.Is(err, ErrBusy) || errors.Is(err, ErrNoHandler) || err == nil && len(answer) > 0 && detourResult(answer[0]) == detourNotSent
		if notSent {
			r.detour(ctx, ways[1:], to, method, class, body, done)
			return
		}
		if err != nil {
			done(nil, fmt.Errorf("through %s: %w", via, err))
			return
		}
		r.mu.Lock()
		if c := r.cut[to]; c != nil {
			if c.via == "" {
				c.since = time.Now()
			}
			c.via = via
			if !c.lasts && time.Since(c.since) >= cutAfter {
				c.lasts = true
				r.log.Warn("cannot connect to a node that is alive; requests take a detour. Check the network between the two nodes", "peer", to, "through", via)
			}
		}
		r.mu.Unlock()
		done(decodeDetour(to, method, answer))
	})
}

// passOn passes a request of another node on.
func (r *Relay) passOn(from NodeID, body []byte, reply func([]byte, error)) {
	if len(body) == 0 {
		reply(nil, errFrame)
		return
	}
	class := Class(body[0])
	texts, rest, ok := cutTexts(body[1:], 2)
	if !ok || class > Bulk {
		reply(nil, errFrame)
		return
	}
	to, size := NodeID(texts[0]), len(body)+passingOverhead
	if !r.Connected(to) || !r.reserve(size) {
		reply([]byte{byte(detourNotSent)}, nil)
		return
	}
	leg := appendText(appendText(nil, string(from)), texts[1])
	r.Network.Request(context.Background(), to, methodDetour, class, append(leg, rest...), func(answer []byte, err error) {
		r.mu.Lock()
		r.passing -= size
		r.mu.Unlock()
		switch {
		case errors.Is(err, ErrBusy), errors.Is(err, ErrNoHandler):
			answer = []byte{byte(detourNotSent)}
		case err != nil:
			answer = append([]byte{byte(detourUnreachable)}, err.Error()...)
		}
		reply(answer, nil)
	})
}

// reserve counts a request that this node passes on. It returns false if there are too many.
func (r *Relay) reserve(size int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.passing > 0 && r.passing+size > r.maxPassing {
		return false
	}
	r.passing += size
	return true
}

func (r *Relay) refusal(node NodeID) error {
	if n, ok := r.Network.(Refuser); ok {
		return n.Refusal(node)
	}
	return nil
}

// arrive handles a request that took a detour.
func (r *Relay) arrive(_ NodeID, body []byte, reply func([]byte, error)) {
	texts, rest, ok := cutTexts(body, 2)
	if !ok {
		reply(nil, errFrame)
		return
	}
	if err := r.refusal(NodeID(texts[0])); err != nil {
		reply(append([]byte{byte(detourFailed)}, err.Error()...), nil)
		return
	}
	r.mu.Lock()
	h := r.handlers[Method(texts[1])]
	r.mu.Unlock()
	if h == nil {
		reply([]byte{byte(detourNoHandler)}, nil)
		return
	}
	h(NodeID(texts[0]), rest, func(answer []byte, err error) {
		if err != nil {
			reply(append([]byte{byte(detourFailed)}, err.Error()...), nil)
			return
		}
		reply(append([]byte{byte(detourAnswer)}, answer...), nil)
	})
}

// decodeDetour converts an answer that took a detour to the result of the request.
func decodeDetour(to NodeID, method Method, answer []byte) ([]byte, error) {
	if len(answer) == 0 {
		return nil, errFrame
	}
	switch rest := answer[1:]; detourResult(answer[0]) {
	case detourAnswer:
		return rest, nil
	case detourFailed:
		return nil, &RemoteError{Node: to, Method: method, Message: string(rest)}
	case detourNoHandler:
		return nil, fmt.Errorf("%w: %s at %s", ErrNoHandler, method, to)
	default:
		return nil, fmt.Errorf("%w: %s: %s", ErrUnreachable, to, rest)
	}
}
