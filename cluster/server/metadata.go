package server

import (
	"context"

	"google.golang.org/grpc/metadata"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/intake"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/internal/wiretext"
)

// instanceRef returns the instance of a call. Its task hub comes from the metadata.
func instanceRef(ctx context.Context, id string) (api.InstanceRef, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return api.InstanceRef{}, err
	}
	ref := api.InstanceRef{Hub: hub, ID: history.InstanceID(id)}
	return ref, history.ValidateOrchestrationID(ref.ID)
}

// taskHub returns the task hub of a call.
func taskHub(ctx context.Context) (history.TaskHub, error) {
	hub := history.DefaultTaskHub
	if named := first(ctx, "taskhub"); named != "" {
		hub = wiretext.Hub(named)
	}
	return hub, intake.CheckTaskHub(hub)
}

// identity returns the request ID of a call and its time; the zero value if there is none.
func identity(ctx context.Context) (api.RequestIdentity, error) {
	if who, ok := ctx.Value(identityKey{}).(api.RequestIdentity); ok {
		return who, nil
	}
	who, err := intake.Identity(first(ctx, api.RequestIDKey), first(ctx, api.RequestTimeKey))
	if who.ID != "" {
		who.Receipt, who.ByActivity = ctx.Value(receiptKey{}) != nil, first(ctx, api.ByActivityKey) != ""
	}
	return who, err
}

// identityOrNew is [identity] for calls that need a request ID. A call without one gets a new one.
func identityOrNew(ctx context.Context) (api.RequestIdentity, error) {
	who, err := identity(ctx)
	if err == nil && who.ID == "" {
		who = api.NewIdentity()
	}
	return who, err
}

// changedInstance returns the instance that a call changes, and the identity of the call.
func changedInstance(ctx context.Context, id string) (ref api.InstanceRef, who api.RequestIdentity, err error) {
	if ref, err = instanceRef(ctx, id); err != nil {
		return ref, who, err
	}
	who, err = identity(ctx)
	return ref, who, err
}

// withSearchLimit returns a context for the calls of a node, with the limit of a client that
// does not want to wait until a partition has a leader again.
func withSearchLimit(ctx context.Context) context.Context {
	text := first(ctx, api.LeaderTimeoutKey)
	if text == "" {
		return ctx
	}
	if d, err := parse.Duration(text); err == nil && d > 0 {
		return cluster.LimitSearch(ctx, d)
	}
	return ctx
}

// isOwnClient reports whether a call comes from package client, which always sends this limit.
func isOwnClient(ctx context.Context) bool { return first(ctx, api.LeaderTimeoutKey) != "" }

// run returns which run of the instance a call is for; empty: any. Clients send it to reach only
// the instance that they have started.
func run(ctx context.Context) api.Run { return api.Run(first(ctx, api.RunKey)) }

// traceOf returns the trace of a call: that of its request, or else that of its metadata.
func traceOf(ctx context.Context, m *durabletask.TraceContext) history.Trace {
	if m.GetTraceParent() != "" {
		return wire.Trace(m)
	}
	parent := first(ctx, "traceparent")
	if parent == "" {
		return history.Trace{}
	}
	return intake.Trace(parent, values(ctx, "tracestate"))
}

// values is like [first], but returns all values.
func values(ctx context.Context, key string) (all []string) {
	call, ok := ctx.Value(streamedKey{}).(*streamed)
	if !ok {
		return metadata.ValueFromIncomingContext(ctx, key)
	}
	for pairs := call.GetMetadata(); len(pairs) >= 2; pairs = pairs[2:] {
		if pairs[0] == key {
			all = append(all, pairs[1])
		}
	}
	return all
}

// first returns a value from the metadata of a call. A call on a stream has the token of the stream.
func first(ctx context.Context, key string) string {
	if call, ok := ctx.Value(streamedKey{}).(*streamed); ok && key != "authorization" {
		for pairs := call.GetMetadata(); len(pairs) >= 2; pairs = pairs[2:] {
			if pairs[0] == key {
				return pairs[1]
			}
		}
		return ""
	}
	if v := metadata.ValueFromIncomingContext(ctx, key); len(v) > 0 {
		return v[0]
	}
	return ""
}
