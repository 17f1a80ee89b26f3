package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// History yields the events in the history of an instance, in order. If execution is empty,
// it is the history of the current execution; [Instance].Earlier lists the others. An error
// ends the loop; it is [ErrNotFound] if there is no such instance or execution.
//
// The first event has the position 1, the next one 2, and so on. "reprise history" prints them.
//
//go:noinline
func (c *Client) History(ctx context.Context, id history.InstanceID, execution history.ExecutionID) iter.Seq2[history.Event, error] {
	// Inlined, this loop would be compiled four times for each type of [Handle].
	return func(yield func(history.Event, error) bool) {
		what := c.reads(id, "history", "read history of %q", id)
		what.long = true
		yielded, stop := 0, false
		err := c.do(ctx, what, func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			req := &durabletask.StreamInstanceHistoryRequest{InstanceId: string(id)}
			if execution != "" {
				req.ExecutionId = wrapperspb.String(string(execution))
			}
			stream, err := reprisev1.NewRepriseServiceClient(conn).StreamHistory(ctx, req, opts...)
			if err != nil {
				return err
			}
			for at := 0; ; {
				chunk, err := stream.Recv()
				if errors.Is(err, io.EOF) {
					return nil
				}
				if err != nil {
					return err
				}
				if header, _ := stream.Header(); len(header[api.HistoryKey]) > 0 { // Recv reports its error
					execution = history.ExecutionID(header[api.HistoryKey][0]) // later attempts must read the same execution
				}
				for _, m := range chunk.GetEvents() {
					if at++; at <= yielded {
						continue // an earlier attempt has yielded it
					}
					e, err := wire.Event(m)
					if err != nil {
						return fmt.Errorf("%w: %w", ErrNotSupported, err)
					}
					if started, ok := e.Body.(*history.ExecutionStarted); ok && execution == "" && started.ForkOf == "" {
						execution = started.ExecutionID // a node of release 0.6 sends no header
					}
					yielded = at
					if !yield(e, nil) {
						stop = true
						return nil
					}
				}
			}
		})
		if err != nil && !stop {
			yield(history.Event{}, err)
		}
	}
}
