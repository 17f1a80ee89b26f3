package client

import (
	"context"
	"errors"
	"io"
	"iter"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// Watch yields an instance now and after each change, until it has ended. A change is a new
// status, custom status, execution, tag, wait or cancellation. Watch does not poll.
//
//	for in, err := range c.Watch(ctx, "order-42") {
//		if err != nil {
//			return err
//		}
//		fmt.Println(in.Status, string(in.CustomStatus))
//	}
//
// Watch always yields the newest committed state. If the loop is slower than the instance,
// some states are left out, but never the last one. It has the output or the failure. The
// field Input is not set.
//
// If another start replaces the instance, the loop may continue with the new instance, which
// has another Execution. That of [Handle.Watch] ends with [ErrReplaced]. An error ends the loop: [ErrNotFound] if there is no such instance,
// [ErrUnavailable], or that of the context.
//
//go:noinline
func (c *Client) Watch(ctx context.Context, id history.InstanceID) iter.Seq2[Instance, error] {
	// Inlined, this loop would be compiled four times for each type of [Handle].
	return func(yield func(Instance, error) bool) {
		what := c.reads(id, "watch", "watch %q", id)
		what.long = true
		var seen []byte
		stop := false
		err := c.do(ctx, what, func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) error {
			ctx, cancel := context.WithCancel(ctx)
			req := &reprisev1.WatchInstanceRequest{InstanceId: string(id), Seen: seen}
			stream, err := reprisev1.NewOrchestrationServiceClient(conn).WatchInstance(ctx, req, opts...)
			if err != nil {
				cancel()
				return err
			}
			news := newestOf(stream)
			defer news.wait()
			defer cancel()
			for m := range news.came {
				seen = m.GetSeen()
				in := detailFromWire(m.GetInstance())
				if !yield(in, nil) {
					stop = true
					return nil
				}
				if in.Status.Ended() {
					return nil
				}
			}
			return news.err
		})
		if err != nil && !stop {
			yield(Instance{}, err)
		}
	}
}

// newest holds the newest message of a stream, until a reader takes it.
type newest[M any] struct {
	came  chan *M // capacity 1; closed at the end of the stream
	err   error   // why the stream ended; set before came is closed
	ended chan struct{}
}

// newestOf reads a stream to its end. A slow reader does not delay it, and so gets no old
// messages.
func newestOf[M any](stream grpc.ServerStreamingClient[M]) *newest[M] {
	n := &newest[M]{came: make(chan *M, 1), ended: make(chan struct{})}
	go func() {
		defer close(n.ended)
		defer close(n.came)
		for {
			m, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				// The reader stops when it has all it wants. If the stream ends earlier,
				// another node must continue.
				n.err = status.Error(codes.Unavailable, "the node ended the stream")
				return
			}
			if err != nil {
				n.err = err
				return
			}
			select {
			case <-n.came: // drop the older message
			default:
			}
			n.came <- m // there is room, because this is the only sender
		}
	}()
	return n
}

// wait returns when the stream is no longer read.
func (n *newest[M]) wait() { <-n.ended }
