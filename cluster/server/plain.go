package server

import (
	"cmp"
	"context"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// checkPlain refuses a request that would store a plain payload in a task hub whose code encrypts.
func (s *Server) checkPlain(ctx context.Context, call *access.Call, req any) error {
	if !call.Needs.Stores() {
		return nil
	}
	if strings.HasPrefix(call.Method, "/TaskHubSidecarService/Complete") { // this node may not know the worker yet
		return nil
	}
	if hub := history.TaskHub(call.TaskHub); first(ctx, wire.PlainOnPurpose) == "" && s.backend.RefusesPlain(hub) && hasPlain(req) {
		return cmp.Or(checkCluster(ctx, s.backend), cluster.PlainRefusal(hub)) // only its own cluster may refuse a row of an outbox
	}
	return nil
}

func hasPlain(req any) bool {
	switch m := req.(type) {
	case *operationRequest:
		return m.err == nil && api.HasPlain(m.value)
	case proto.Message:
		return wire.HasPlain(m.ProtoReflect())
	}
	return false
}
