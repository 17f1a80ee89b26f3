package leader

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Origin returns a request that starts an instance again: with the same name, version, input, tags and
// timeout, and without a parent. If the instance has continued as new, that is the start of its
// present execution. The caller adds an execution ID and an identity. The answer is linearizable.
func (l *Leader) Origin(ctx context.Context, req api.OriginRequest) (api.StartRequest, error) {
	if err := validateTarget(req.Instance, api.RequestIdentity{}); err != nil {
		return api.StartRequest{}, err
	}
	if err := l.loop.readers.confirm(ctx); err != nil {
		return api.StartRequest{}, err
	}
	again := api.StartRequest{Instance: req.Instance}
	addr := partition.NewAddress(l.loop.cfg.Partition, req.Instance.Hub, req.Instance.ID)
	err := l.loop.readers.readRun(addr, req.Run, func(s partition.Reader, rec *partition.Record) error {
		first, err := firstEvents(s, addr, rec)
		if err != nil {
			return err
		}
		for _, e := range first {
			if started, ok := e.Body.(*history.ExecutionStarted); ok {
				created := rec.Created
				if started.ForkOf != "" {
					created = e.Time
				}
				copyStart(&again, rec, started, created)
				return nil
			}
		}
		return fmt.Errorf("the history of %s does not begin with its start", addr)
	})
	return again, err
}

// copyStart sets what the start has in common with an earlier one, which was made at the given time.
func copyStart(r *api.StartRequest, rec *partition.Record, started *history.ExecutionStarted, created time.Time) {
	r.Name, r.Version, r.Input, r.Tags = started.Name, started.Version, started.Input, started.Tags
	r.Replaces, r.Queue = api.Run(rec.StartedAs()), rec.Place.KnownQueue()
	if !started.Deadline.IsZero() {
		r.Timeout = max(started.Deadline.Sub(later(created, started.ScheduledStart)), time.Nanosecond)
	}
}

// noteRestart tells a new run which ones came before it, if the start is a restart.
func (r *startCommand) noteRestart(in *loadedInstance) {
	if old := in.replaced; old != nil && r.Replaces != "" {
		in.record.Restarts = history.RestartedRun{First: old.StartedAs(), Last: old.Execution, Created: old.Created}.After(old.Restarts)
		in.record.InheritChecks(old)
		in.record.Chosen, in.record.Input = old.Chosen, old.Input
	}
}
