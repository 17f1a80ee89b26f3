package server

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/partition/leader"
)

// maxDispensable is how many dispensable reads run on a node at a time, without those that only wait.
const maxDispensable = 64

var errShed = api.Errorf(api.CodeShed, "the cluster is busy and does its own work first; try again later")

// shedder refuses dispensable reads before other calls suffer. It is safe for concurrent use.
type shedder struct {
	backend Backend
	running atomic.Int64
}

// do does a call, unless it is dispensable and the cluster is busy.
func (s *shedder) do(ctx context.Context, method string, handle func(context.Context) (any, error)) (any, error) {
	if !dispensable(ctx, method) {
		return handle(ctx)
	}
	if !waits[method] {
		defer s.running.Add(-1)
		if s.running.Add(1) > maxDispensable {
			return nil, errShed
		}
	}
	if s.backend.Strained() {
		return nil, errShed
	}
	answer, err := handle(ctx)
	if errors.Is(err, leader.ErrOverloaded) { // clients would repeat the call
		err = fmt.Errorf("%w: %w", err, errShed)
	}
	return answer, err
}

// dispensable reports whether the caller can do without a call. A change may be what ends an overload, and
// the news tells when it has ended.
func dispensable(ctx context.Context, method string) bool {
	return permissions[method].Role == access.Read && method != reprisev1.NewsService_WatchChanges_FullMethodName &&
		first(ctx, "reprise-dispensable") != ""
}
