//go:build long

package server

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

func TestTraceFromMetadata(t *testing.T) {
	inMetadata := history.Trace{Parent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", State: "a=1,b=2,c=3"}
	inRequest := history.Trace{Parent: "00-1af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}
	pairs := []string{"tracestate", "a=1, b=2", "traceparent", inMetadata.Parent, "tracestate", "c=3"}
	traces := make(chan history.Trace, 3)
	c := hub(t, &fake{
		start: func(r api.StartRequest) (api.StartAnswer, error) {
			traces <- r.Trace
			return api.StartAnswer{}, nil
		},
		raise:      func(r api.RaiseRequest) error { traces <- r.Trace; return nil },
		entityFake: entityFake{signal: func(r api.SignalRequest) error { traces <- r.Trace; return nil }},
	})
	ctx := metadata.AppendToOutgoingContext(t.Context(), pairs...)
	for given, want := range map[history.Trace]history.Trace{{}: inMetadata, inRequest: inRequest} {
		m := wire.FromTrace(given)
		_, start := c.StartInstance(ctx, &durabletask.CreateInstanceRequest{Name: "o", ParentTraceContext: m})
		_, raise := c.RaiseEvent(ctx, &durabletask.RaiseEventRequest{InstanceId: "i", Name: "e", ParentTraceContext: m})
		_, signal := c.SignalEntity(ctx, &durabletask.SignalEntityRequest{InstanceId: "@e@k", Name: "op", ParentTraceContext: m})
		for i, err := range []error{start, raise, signal} {
			if err != nil {
				t.Fatal(err)
			}
			if got := <-traces; got != want {
				t.Errorf("call %d has the trace %v, want %v", i, got, want)
			}
		}
	}

	// A call on a stream has its own metadata. The trace of the stream is not that of its calls.
	stream := metadata.NewIncomingContext(t.Context(), metadata.Pairs("traceparent", inRequest.Parent, "tracestate", "stream=1"))
	for want, own := range map[history.Trace][]string{inMetadata: pairs, {}: nil} {
		call := context.WithValue(stream, streamedKey{}, &streamed{StreamedCall: &reprisev1.StreamedCall{Metadata: own}})
		if got := traceOf(call, nil); got != want {
			t.Errorf("on a stream: %v, want %v", got, want)
		}
	}
}

// Leaders accept such a signal, for the HTTP API.
func TestSignalNeedsAnOperation(t *testing.T) {
	_, err := hub(t, &fake{}).SignalEntity(t.Context(), &durabletask.SignalEntityRequest{InstanceId: "@e@k"})
	if status.Code(err) != codes.InvalidArgument {
		t.Errorf("got %v", err)
	}
}
