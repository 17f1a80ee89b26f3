package scheduled

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/schedule"
)

// Runs is what this package needs of a node. Each call returns [api.ErrNotFound] for what does not exist.
type Runs struct {
	Read   func(context.Context, history.TaskHub, string) (*schedule.State, error)
	Change func(context.Context, history.TaskHub, string, schedule.Command, api.RequestIdentity) (schedule.Answer, error)
	Status func(context.Context, api.StatusRequest) (api.Instance, error)
	Log    *slog.Logger
}

// patience bounds the waits that are not worth a failure.
const patience = 5 * time.Second

// needsResult reports whether only a purge may remove a completed run. The schedule may not have heard of its end yet.
func needsResult(s *schedule.State, at time.Time) bool {
	return !s.LastCompleted().Time.After(at)
}

// LastResults implements [leader.Config].LastResults.
func (rs Runs) LastResults(ctx context.Context, hub history.TaskHub, due []contract.CompletedRun) map[history.InstanceID]bool {
	bySchedule := make(map[string][]contract.CompletedRun)
	for _, r := range due {
		bySchedule[r.Schedule] = append(bySchedule[r.Schedule], r)
	}
	brief, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	needed := make(map[history.InstanceID]bool)
	var failed error
	for name, runs := range bySchedule {
		s, err := rs.Read(brief, hub, name)
		if errors.Is(err, api.ErrNotFound) {
			continue
		}
		failed = cmp.Or(failed, err)
		for _, r := range runs {
			needed[r.ID] = err != nil || needsResult(s, r.Time)
		}
	}
	if failed != nil && ctx.Err() == nil {
		rs.Log.Warn("could not read a schedule, so retention kept its runs for now", "taskhub", string(hub), "error", failed)
	}
	return needed
}
