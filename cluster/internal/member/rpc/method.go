package rpc

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/internal/peer"
)

// Method is a call between nodes, with a request of type Q and an answer of type A. The caller and the handler both
// come from it, so they cannot disagree:
//
//	var methodFitness = rpc.Declare[uint32, fitnessAnswer]("cluster/fitness", rpc.JSON)
//
//	methodFitness.Handle(endpoint, f.handle)
//	answer, err := methodFitness.Call(ctx, endpoint, node, group)
//
// Nodes of two releases call each other. So the name, the encoding and the fields of a released method stay as they are.
type Method[Q, A any] struct{ untyped *method }

// None is the request or the answer of a method that has none. Its value is nil, and it is sent as an empty body.
type None *struct{}

// Declare returns a method. Keep it in a variable of the package that serves it.
func Declare[Q, A any](name peer.Method, encoding Encoding) Method[Q, A] {
	return Method[Q, A]{&method{name, encoding}}
}

// Name returns the name under which the method is sent.
func (m Method[Q, A]) Name() peer.Method { return m.untyped.name }

// Call calls another node and waits for the answer, which is zero after an error. Errors are those of [Endpoint.Call].
func (m Method[Q, A]) Call(ctx context.Context, via Caller, to peer.NodeID, request Q) (answer A, err error) {
	if err := m.untyped.call(ctx, via, to, request, &answer); err != nil {
		return *new(A), err
	}
	return answer, nil
}

// Handle serves the method, as [Endpoint.Handle] does.
func (m Method[Q, A]) Handle(e *Endpoint, h func(ctx context.Context, from peer.NodeID, request Q) (A, error)) {
	e.Handle(m.untyped.name, func(ctx context.Context, from peer.NodeID, body []byte) ([]byte, error) {
		var request Q
		if err := m.untyped.decodeRequest(body, &request); err != nil {
			return nil, err
		}
		return m.untyped.encodeAnswer(h(ctx, from, request))
	})
}

// method is a [Method] without its types. It does all the work, because generic code is compiled again for each
// method, and in each package that uses it.
type method struct {
	name     peer.Method
	encoding Encoding
}

func (m *method) call(ctx context.Context, via Caller, to peer.NodeID, request, answer any) error {
	body, err := m.encoding.request.encode(request)
	if err != nil {
		return fmt.Errorf("encode the request for %s: %w", m.name, err)
	}
	if body, err = via.Call(ctx, to, m.name, body); err != nil {
		return err
	}
	if err := m.encoding.answer.decode(body, answer); err != nil {
		return fmt.Errorf("decode the answer of %s to %s: %w", to, m.name, err)
	}
	return nil
}

func (m *method) decodeRequest(body []byte, request any) error {
	if err := m.encoding.request.decode(body, request); err != nil {
		return fmt.Errorf("decode the request for %s: %w", m.name, err)
	}
	return nil
}

func (m *method) encodeAnswer(answer any, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	body, err := m.encoding.answer.encode(answer)
	if err != nil {
		return nil, fmt.Errorf("encode the answer to %s: %w", m.name, err)
	}
	return body, nil
}

// Caller brings an encoded request to a node, and returns the encoded answer. An [Endpoint] tries once. Other callers
// wrap it, and add a time limit or retries.
type Caller interface {
	Call(ctx context.Context, to peer.NodeID, method peer.Method, body []byte) ([]byte, error)
}

// CallerFunc is a function that serves as a [Caller].
type CallerFunc func(ctx context.Context, to peer.NodeID, method peer.Method, body []byte) ([]byte, error)

// Call calls f.
func (f CallerFunc) Call(ctx context.Context, to peer.NodeID, method peer.Method, body []byte) ([]byte, error) {
	return f(ctx, to, method, body)
}

// Within returns a caller that gives up after the timeout. A large request gets more time; see [Patience].
func (r *Endpoint) Within(timeout time.Duration) Caller {
	return CallerFunc(func(ctx context.Context, to peer.NodeID, method peer.Method, body []byte) ([]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, Patience(timeout, len(body)))
		defer cancel()
		return r.Call(ctx, to, method, body)
	})
}

// Briefly returns a caller for control messages, which a healthy node answers at once.
func (r *Endpoint) Briefly() Caller { return r.Within(3 * time.Second) }
