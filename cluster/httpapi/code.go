package httpapi

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// How long the start of an unknown orchestrator waits for a worker, and how often it looks for one.
const (
	workerPatience = 3 * time.Second
	workerInterval = 100 * time.Millisecond
)

// codeSource is the part of a [cluster.Node] that knows which code there is.
type codeSource interface {
	MayBind(work history.Work) bool
	KnownWorkers(hub history.TaskHub) []history.Worker
	CountInstances(ctx context.Context, q cluster.CountQuery) (cluster.InstanceCounts, error)
}

// codeCheck refuses starts of unknown orchestrators. In doubt it accepts: the sender of a webhook does not
// repeat a request after 400, but an instance can wait for its code.
type codeCheck struct {
	source   codeSource
	patience time.Duration
}

// check returns [errNoCode] if nothing indicates that somebody runs an orchestrator.
func (c codeCheck) check(ctx context.Context, work history.Work) error {
	if c.present(work) {
		return nil
	}
	// Earlier instances tell of workers that are away. All nodes see them, also after a restart.
	ran, err := c.source.CountInstances(ctx, cluster.CountQuery{Hub: work.Hub, Filter: history.Filter{
		Name: work.Name, Status: []history.Status{history.Running, history.Completed, history.Failed},
	}})
	if err != nil {
		return fmt.Errorf("look for earlier instances of %s: %w", work, err)
	}
	if ran.Groups[""] > 0 || ran.Incomplete {
		return nil
	}
	for over := time.After(c.patience); !c.present(work); {
		select {
		case <-time.After(workerInterval):
		case <-ctx.Done():
			return fmt.Errorf("wait for a worker: %w", ctx.Err())
		case <-over:
			return fmt.Errorf("%w: no node and no worker of task hub %q runs %s; check the name, or start its worker", errNoCode, work.Hub, work)
		}
	}
	return nil
}

func (c codeCheck) present(work history.Work) bool {
	runs := func(w history.Worker) bool { return w.Filter == nil || w.Filter.Matches(work) }
	return c.source.MayBind(work) || slices.ContainsFunc(c.source.KnownWorkers(work.Hub), runs)
}
