package peer

import (
	"context"
	"errors"
)

// NodeID is the name of a node. Its operator chooses it.
type NodeID string

// Method is the name of an operation. It selects the handler on the other node.
type Method string

// Class is the priority of a message. Long messages are sent in pieces of 64 KiB, so an urgent
// message can overtake a long one.
type Class uint8

// The classes, most urgent first.
const (
	Urgent Class = iota // heartbeats, votes, read checks
	Normal              // log entries, requests, activities
	Bulk                // snapshots
)

// Errors of a [Network]. After ErrUnreachable the other node may or may not have handled the
// request.
var (
	// ErrUnreachable: there is no connection to the node, or it was lost.
	ErrUnreachable = errors.New("node not reachable")
	// ErrBusy: too many requests are queued for the node. The request was not sent.
	ErrBusy = errors.New("too many requests queued for the node")
	// ErrNoHandler: the node does not know the method.
	ErrNoHandler = errors.New("node has no handler for the method")
)

// A RemoteError is an error that the handler on the other node returned. Only its text is sent. If
// callers must distinguish errors, the handler has to encode them in its answer.
type RemoteError struct {
	Node    NodeID
	Method  Method
	Message string
}

func (e *RemoteError) Error() string {
	return string(e.Node) + ": " + string(e.Method) + ": " + e.Message
}

// Handler answers a request. It must call reply exactly once, at any time and from any goroutine. It
// must not block, because it runs on the goroutine that reads the connection. Requests of one sender
// and class arrive in order. The handler may keep body: the network never writes to it again.
type Handler func(from NodeID, body []byte, reply func(body []byte, err error))

// Network connects a node to the other nodes. It is safe for concurrent use.
type Network interface {
	// Self returns this node's ID.
	Self() NodeID
	// Handle sets the handler of a method. Set all handlers before there are requests.
	Handle(method Method, h Handler)
	// Request sends a request and returns without waiting. Requests to one node in one class
	// are sent in the order of the calls.
	//
	// done is called exactly once, from any goroutine, possibly before Request returns. It
	// gets the answer, or an error if the handler failed, the connection was lost or ctx
	// ended. Do not change body, unless done has got an answer: after an error, it may still be sent.
	// The caller may keep the answer.
	//
	// A node can send requests to itself.
	Request(ctx context.Context, to NodeID, method Method, class Class, body []byte, done func(body []byte, err error))
	// Connected reports whether there is a connection to the node.
	Connected(node NodeID) bool
}

// Call sends a request and waits for its answer.
func Call(ctx context.Context, n Network, to NodeID, method Method, class Class, body []byte) ([]byte, error) {
	type answer struct {
		body []byte
		err  error
	}
	ch := make(chan answer, 1)
	n.Request(ctx, to, method, class, body, func(body []byte, err error) { ch <- answer{body, err} })
	a := <-ch
	return a.body, a.err
}

// A LossReporter is a [Network] that reports when the process of another node is gone. It concludes
// that from a refused or reset connection, or from a new process at the same address. This is only a
// hint: a report may be wrong, and there is none for a process that is merely cut off. Set f before
// there are requests. f must not block.
type LossReporter interface {
	OnLost(f func(NodeID))
}

// Limits of a [Network].
const (
	// MaxMessageBytes is the largest size of a request or an answer. One turn of a history must fit, with the
	// payloads that it got and decided.
	MaxMessageBytes = 96 << 20
	// maxQueuedBytes and maxQueuedMessages bound the queue of each class to each node. More
	// requests fail with ErrBusy. An empty queue accepts any message.
	maxQueuedBytes    = 64 << 20
	maxQueuedMessages = 1 << 16
)

// ErrTooLong: the body is larger than [MaxMessageBytes]. Nothing was sent.
var ErrTooLong = errors.New("message is too long")
