//go:build long

package sim

import (
	"context"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition/leader"
)

// blindExecutor does not show the code what a rewind has kept.
type blindExecutor struct{ leader.Executor }

func (e blindExecutor) Episode(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	req.Kept = nil
	return e.Executor.Episode(ctx, req)
}
