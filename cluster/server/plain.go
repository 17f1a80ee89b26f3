package server

import (
	"context"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// checkPlain refuses a request that would store a plain payload in a task hub whose code encrypts.
func (s *Server) checkPlain(ctx context.Context, call *access.Call, req any) error {
	node, ok := s.backend.(interface{ RefusesPlain(history.TaskHub) bool })
	m, isMessage := req.(proto.Message)
	if !ok || !isMessage || call.Needs.Role&access.Work == 0 || call.Needs.Where != access.InHub { // readers store nothing
		return nil
	}
	if strings.HasPrefix(call.Method, "/TaskHubSidecarService/Complete") { // this node may not know the worker yet
		return nil
	}
	if hub := history.TaskHub(call.TaskHub); first(ctx, wire.PlainOnPurpose) == "" && node.RefusesPlain(hub) && wire.HasPlain(m.ProtoReflect()) {
		return cluster.PlainRefusal(hub)
	}
	return nil
}
