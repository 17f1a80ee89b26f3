package server

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/internal/intake"
)

// shedder refuses dispensable reads before other calls suffer. It is safe for concurrent use.
type shedder struct {
	backend Backend
	reads   intake.Shedder
}

// do does a call, unless it is dispensable and the cluster is busy.
func (s *shedder) do(ctx context.Context, method string, handle func(context.Context) (any, error)) (any, error) {
	if !dispensable(ctx, method) {
		return handle(ctx)
	}
	return s.reads.Do(ctx, waits[method], s.backend.Strained(), handle)
}

// dispensable reports whether the caller can do without a call. A change may be what ends an overload, and
// the news tells when it has ended.
func dispensable(ctx context.Context, method string) bool {
	return permissions[method].Role == api.RoleRead && method != reprisev1.NewsService_WatchChanges_FullMethodName &&
		first(ctx, api.DispensableKey) != ""
}
