package workerconn

import (
	"context"
	"log/slog"
)

// Caller is a worker, as the client that opens its streams sees it.
type Caller struct {
	// Serve works on a stream until that ends, and returns the reason.
	Serve func(Stream) error
	// Accepted is called whenever a node has taken a stream. It must not block.
	Accepted func()
	// Log hears of lost connections, and of attempts that fail.
	Log *slog.Logger
	// Sides is zero for a worker with only one connection.
	Sides Sides
}

// MaxSides is how many side connections a worker has at most.
const MaxSides = 8

// Sides is about a worker's connections to further nodes.
type Sides struct {
	// Wanted reports whether it wants more now, and the address that the cluster names for the node of its main connection.
	Wanted func() (mainAddress string, wanted bool)
	// Changed gets a signal for each new main connection.
	Changed <-chan struct{}
	// Serve is like [Caller].Serve.
	Serve func(context.Context, Stream) error
}

// Explained is a worker's [Stream] that knows who has ended it.
type Explained interface {
	// EndedByNode reports whether the node has given a reason, such as its stop.
	EndedByNode() bool
}

// MovedTrailer is the gRPC trailer with [Moved].To.
const MovedTrailer = "reprise-moved-to"

// Moved ends the stream of a worker that should connect to another node.
type Moved struct {
	Reason error
	// To is the address of that node. It is only a hint: a worker calls no address that its client would not call.
	To string
}

func (m Moved) Error() string { return m.Reason.Error() }
func (m Moved) Unwrap() error { return m.Reason }
