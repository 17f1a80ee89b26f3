package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/peer"
)

// Endpoint calls other nodes and answers their calls. It is safe for concurrent use.
//
// A request is: version 1 · call 8 · milliseconds that the caller waits 8 (0: no
// limit) · body. An answer is: version 1 · code 1 · body, or the error's text.
type Endpoint struct {
	net  peer.Network
	ctx  context.Context // of all handlers
	wg   *sync.WaitGroup
	next func() uint64

	mu      sync.Mutex // guards the fields below
	running map[callKey]context.CancelFunc
	stopped bool
}

type callKey struct {
	from peer.NodeID
	call uint64
}

const (
	version       = 1
	requestHeader = 17
	answerHeader  = 2
	methodCancel  = peer.Method("cluster/cancel")
	// maxCalls bounds how many requests of other nodes run here at a time.
	maxCalls = 1 << 16
)

// errDoubled: the network delivered a request twice.
var errDoubled = errors.New("call runs already")

// New returns an endpoint whose handlers run under ctx and are counted in wg.
func New(ctx context.Context, net peer.Network, wg *sync.WaitGroup) *Endpoint {
	// Two processes of one node must not use the same numbers.
	start := rand.Uint64()
	var mu sync.Mutex
	r := &Endpoint{net: net, ctx: ctx, wg: wg, running: make(map[callKey]context.CancelFunc)}
	r.next = func() uint64 {
		mu.Lock()
		defer mu.Unlock()
		start++
		return start
	}
	net.Handle(methodCancel, func(from peer.NodeID, body []byte, reply func([]byte, error)) {
		if len(body) == 8 {
			r.cancel(callKey{from, binary.BigEndian.Uint64(body)})
		}
		reply(nil, nil)
	})
	return r
}

// Handle serves a method. h runs on a goroutine of its own. Its context ends when the
// caller's deadline has passed, when the caller gives up, and when the node stops.
func (r *Endpoint) Handle(method peer.Method, h func(ctx context.Context, from peer.NodeID, body []byte) ([]byte, error)) {
	r.net.Handle(method, func(from peer.NodeID, body []byte, reply func([]byte, error)) {
		if len(body) < requestHeader || body[0] != version {
			reply(nil, errors.New("request of an unknown version"))
			return
		}
		key := callKey{from, binary.BigEndian.Uint64(body[1:])}
		limit := time.Duration(binary.BigEndian.Uint64(body[9:])) * time.Millisecond
		ctx, err := r.begin(key, limit)
		if errors.Is(err, errDoubled) {
			return // the first one answers
		}
		if err != nil {
			reply(EncodeAnswer(nil, err), nil)
			return
		}
		go func() {
			defer r.wg.Done()
			defer r.cancel(key)
			answer, err := h(ctx, from, body[requestHeader:])
			// A caller that reads the answer has not given up, so it may try again.
			if (r.ctx.Err() != nil || ctx.Err() != nil) && errors.Is(err, context.Canceled) {
				err = fmt.Errorf("%w: the node stopped during the call, or took the caller for dead", peer.ErrUnreachable)
			}
			reply(EncodeAnswer(answer, err), nil)
		}()
	})
}

// begin registers a call and counts it in wg.
func (r *Endpoint) begin(key callKey, limit time.Duration) (context.Context, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped {
		return nil, fmt.Errorf("%w: node is stopping", ErrNotHere)
	}
	if len(r.running) >= maxCalls {
		return nil, fmt.Errorf("%w: too many calls run", api.ErrOverloaded)
	}
	if r.running[key] != nil {
		return nil, errDoubled
	}
	ctx, cancel := r.ctx, context.CancelFunc(nil)
	if limit > 0 {
		ctx, cancel = context.WithTimeout(ctx, limit)
	} else {
		ctx, cancel = context.WithCancel(ctx)
	}
	r.running[key] = cancel
	r.wg.Add(1)
	return ctx, nil
}

func (r *Endpoint) cancel(key callKey) {
	r.mu.Lock()
	cancel := r.running[key]
	delete(r.running, key)
	r.mu.Unlock()
	if cancel != nil {
		cancel()
	}
}

// PeerLost cancels the calls of a node whose process is gone.
func (r *Endpoint) PeerLost(node peer.NodeID) {
	r.mu.Lock()
	var keys []callKey
	for k := range r.running {
		if k.from == node {
			keys = append(keys, k)
		}
	}
	r.mu.Unlock()
	for _, k := range keys {
		r.cancel(k)
	}
}

// Stop refuses new calls.
func (r *Endpoint) Stop() {
	r.mu.Lock()
	r.stopped = true
	r.mu.Unlock()
}

// slowestLink is the bandwidth, in bytes a second, that a link between two nodes should have.
const slowestLink = 1 << 20

// Patience returns how long to wait for an answer that should come within usual, if the request has
// so many bytes. On a slow link, a request that is given up and sent again may never arrive.
func Patience(usual time.Duration, bytes int) time.Duration {
	return usual + time.Duration(bytes)*time.Second/slowestLink
}

// Call calls another node and waits for the answer. Errors of the network wrap
// [peer.ErrUnreachable] or [peer.ErrBusy]. Errors of the other node keep their identity if
// the table in errors.go has them.
func (r *Endpoint) Call(ctx context.Context, to peer.NodeID, method peer.Method, body []byte) ([]byte, error) {
	return r.call(ctx, to, method, peer.Normal, body)
}

// CallBulk is like Call, but everything else overtakes the request and its answer.
func (r *Endpoint) CallBulk(ctx context.Context, to peer.NodeID, method peer.Method, body []byte) ([]byte, error) {
	return r.call(ctx, to, method, peer.Bulk, body)
}

func (r *Endpoint) call(ctx context.Context, to peer.NodeID, method peer.Method, class peer.Class, body []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	call := r.next()
	req := make([]byte, 0, requestHeader+len(body))
	req = append(req, version)
	req = binary.BigEndian.AppendUint64(req, call)
	var limit uint64
	deadline, limited := ctx.Deadline()
	if limited {
		// Rounded up: if the other node gave up first, the caller would take that for an answer.
		limit = uint64(max(time.Until(deadline).Milliseconds(), 0)) + 1
	}
	req = binary.BigEndian.AppendUint64(req, limit)
	req = append(req, body...)
	answer, err := peer.Call(ctx, r.net, to, method, class, req)
	if err != nil {
		if ctx.Err() != nil && to != r.net.Self() {
			// Only a hint. Without it the other side stops at its own deadline.
			r.net.Request(context.WithoutCancel(ctx), to, methodCancel, peer.Normal,
				binary.BigEndian.AppendUint64(nil, call), func([]byte, error) {})
		}
		return nil, fmt.Errorf("ask %s for %s: %w", to, method, err)
	}
	answer, err = DecodeAnswer(answer)
	if errors.Is(err, context.DeadlineExceeded) && limited && time.Until(deadline) <= 0 {
		<-ctx.Done() // its timer is late, and callers ask ctx whether the time was theirs
	}
	return answer, err
}

// EncodeAnswer encodes an answer or, if err is not nil, an error.
func EncodeAnswer(body []byte, err error) []byte {
	if err == nil {
		return append([]byte{version, byte(CodeOK)}, body...)
	}
	var redirect *RedirectError
	if errors.As(err, &redirect) {
		return append([]byte{version, byte(codeRedirect)}, redirect.To...)
	}
	var expired *api.ExpiredError
	if errors.As(err, &expired) {
		return binary.BigEndian.AppendUint64([]byte{version, byte(codeExpired)}, uint64(expired.Clock.UnixNano()))
	}
	var limit *api.LimitError
	if errors.As(err, &limit) {
		b := binary.BigEndian.AppendUint64([]byte{version, byte(codeLimited)}, uint64(limit.RetryAfter))
		return append(b, limit.Limit...)
	}
	if overload, ok := errors.AsType[*api.OverloadError](err); ok {
		return append([]byte{version, byte(CodeOf(overload))}, overloadText(overload)...)
	}
	return append([]byte{version, byte(CodeOf(err))}, err.Error()...)
}

// Codes of errors that carry data instead of a text: a [RedirectError] the node's name, a
// [api.ExpiredError] the partition's clock, in nanoseconds since 1970, and a [api.LimitError]
// when to try again, in nanoseconds, and the limit.
const (
	codeRedirect Code = 255
	codeExpired  Code = 254
	codeLimited  Code = 253
)

// DecodeAnswer returns what EncodeAnswer was given.
func DecodeAnswer(b []byte) ([]byte, error) {
	if len(b) < answerHeader || b[0] != version {
		return nil, errors.New("answer of an unknown version")
	}
	code, body := Code(b[1]), b[answerHeader:]
	switch code {
	case CodeOK:
		return body, nil
	case codeRedirect:
		return nil, &RedirectError{peer.NodeID(body)}
	case codeExpired:
		if len(body) != 8 {
			return nil, api.ErrRequestExpired
		}
		return nil, &api.ExpiredError{Clock: time.Unix(0, int64(binary.BigEndian.Uint64(body))).UTC()}
	case codeLimited:
		if len(body) < 8 {
			return nil, api.ErrHubLimit
		}
		return nil, &api.LimitError{RetryAfter: time.Duration(binary.BigEndian.Uint64(body)), Limit: string(body[8:])}
	case CodeOf(api.ErrOverloaded):
		if overload := overloadFromText(string(body)); overload != nil {
			return nil, overload
		}
	}
	return nil, FromCode(code, string(body))
}
