package manage

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/fleet"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition"
)

// SetCanary sets the canary of a task hub, or ends it if it is the zero value. It returns when that is committed.
// Errors: as for [Hubs.SetTaskHub].
func (hs *Hubs) SetCanary(ctx context.Context, hub history.TaskHub, c history.Canary) error {
	if err := checkHubOfWorkers(hub); err != nil {
		return err
	}
	if c != (history.Canary{}) {
		if err := c.Check(); err != nil {
			return fmt.Errorf("%w: %w", api.ErrInvalid, err)
		}
		c = history.Canary{Release: history.ReleaseName(c.Release), Percent: c.Percent, AutoStop: c.AutoStop, Since: hs.clock().UTC()}
	}
	return hs.changeHub(ctx, hub, func(to peer.NodeID, cluster string) error {
		old := hs.layouts.Hub(hub).Canary
		takesWork := func(w history.Worker) bool { return w.Go != nil && old.Has(w.Go) && !w.Go.Stopping }
		ends := old.IsSet() && old.Release != c.Release && !hs.hosts.IsWithdrawn(hub, old.Release)
		hasWorkers := slices.ContainsFunc(hs.directory.Workers(hub), takesWork)
		if ends && !hasWorkers {
			if id, _, err := hs.findKeptRun(ctx, hub, old.Release); err != nil {
				return err
			} else if id != "" {
				return fmt.Errorf(`other releases would take the runs of the canary %q, such as %q, and may misread their inputs; use "reprise withdraw" first`, old.Release, id)
			}
		}
		switch wait := hs.goIndex.MayReturn(hub, old.Release); {
		case !ends || old.Percent > 0:
		case hasWorkers:
			return fmt.Errorf(`the workers of the canary %q would get new runs again; stop them first, or use "reprise withdraw"`, old.Release)
		case wait > 0:
			return fmt.Errorf(`the workers of the canary %q may restart and get new runs again; use "reprise withdraw", or keep them off and try again in %v`, old.Release, wait.Truncate(time.Second)+time.Second)
		}
		return hs.control.AskToSetCanary(ctx, to, cluster, hub, c)
	})
}

// changeCanary is [Hubs.SetCanary] with the default and the warning of [api.SetCanary].
func (hs *Hubs) changeCanary(ctx context.Context, hub history.TaskHub, r api.CanaryParams) (api.CanaryChange, error) {
	c, name := history.Canary{Release: r.Release, Percent: r.Percent, AutoStop: true}, history.ReleaseName(r.Release)
	if err := c.Check(); err != nil { // also without a release, which must not end the canary
		return api.CanaryChange{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if r.AutoStop != nil {
		c.AutoStop = *r.AutoStop
	} else if err := hs.admin.fetchNewestLayout(ctx); err != nil {
		return api.CanaryChange{}, fmt.Errorf("%w: read the canary: %w", rpc.ErrUnavailable, err)
	} else if old := hs.layouts.Hub(hub).Canary; old.Release == name {
		c.AutoStop = old.AutoStop
	}
	if err := hs.SetCanary(ctx, hub, c); err != nil {
		return api.CanaryChange{}, err
	}
	connected := hs.hosts.ConnectedReleases(hub)
	warning := fleet.MisnamedAmong(name, connected)
	if warning == "" && !slices.Contains(connected, name) {
		warning = fmt.Sprintf("the canary is set, but no worker of release %q is connected yet; start its workers with worker.WithProgram(%[1]q)", name)
	}
	return api.CanaryChange{Canary: hs.layouts.Hub(hub).Canary, Warning: warning}, nil
}

// keptRunPages bounds the search of [Hubs.findRun], which begins with the newest runs.
const keptRunPages = 10

// unfinished are the statuses of runs that may still need their release.
var unfinished = []history.Status{history.Pending, history.Running, history.Suspended, history.Failed}

// findKeptRun is [Hubs.findRun] for an open or failed run that a release has run and that stays with it.
func (hs *Hubs) findKeptRun(ctx context.Context, hub history.TaskHub, release string) (_ history.InstanceID, more bool, _ error) {
	return hs.findRun(ctx, hub, history.Filter{Release: release, Status: unfinished}, (*api.Instance).StaysWithRelease)
}

// findRun returns a wanted run of the release of a filter, or "". With more, it has given up before the oldest runs.
func (hs *Hubs) findRun(ctx context.Context, hub history.TaskHub, f history.Filter, wanted func(*api.Instance) bool) (_ history.InstanceID, more bool, _ error) {
	q := InstancesQuery{Hub: hub, Filter: f, Limit: 100}
	for range keptRunPages {
		list, err := hs.runs.Instances(ctx, q)
		if err != nil {
			return "", false, fmt.Errorf("look for the runs of release %q: %w", f.Release, err)
		}
		for _, in := range list.Instances {
			if wanted(in) {
				return in.Ref.ID, false, nil
			}
		}
		if q.Cursor = list.Cursor; len(q.Cursor) == 0 {
			break
		}
	}
	return "", len(q.Cursor) > 0, nil
}

// checkHubOfWorkers returns an error unless workers can connect to a task hub of that name.
func checkHubOfWorkers(hub history.TaskHub) error {
	if hub == jobs.Hub {
		return fmt.Errorf("%w: the task hub %q belongs to the cluster", api.ErrInvalid, hub)
	}
	return history.ValidateTaskHub(hub)
}

const (
	// openRecords is how many open runs all partitions read together for [Hubs.Releases].
	openRecords = 48_000
	// canaryPause is the time between two looks at a canary that may stop itself.
	canaryPause = 2 * time.Second
)

// Releases describes the releases of the Go workers of a task hub. Errors: as for [Runs.Instances].
func (hs *Hubs) Releases(ctx context.Context, hub history.TaskHub) (history.Releases, error) {
	c := hs.layouts.Hub(hub).Canary
	runs, err := hs.releaseRuns(ctx, hub, openRecords, c.Since)
	if err != nil {
		return history.Releases{}, err
	}
	return hs.goIndex.Describe(hub, c, runs), nil
}

// releaseRuns asks all partitions how the runs of each release have fared since a time. They read so many open runs
// together. After an error, the result has the answers of the other partitions.
func (hs *Hubs) releaseRuns(ctx context.Context, hub history.TaskHub, open int, since time.Time) ([]partition.ReleaseRuns, error) {
	parts, err := hs.runs.partitions()
	if err != nil {
		return nil, err
	}
	all := make([]partition.ReleaseRuns, len(parts))
	return all, route.InParallel(len(parts), func(i int) (err error) {
		sample := api.SampleRequest{Partition: parts[i].ID, Hub: hub, Records: max(codeRecords/len(parts), minSampleRecords)}
		if all[i], err = route.ReleaseRuns.Read(ctx, hs.router, api.ReleasesRequest{Sample: sample, Open: open / len(parts), Since: since}); err != nil {
			return fmt.Errorf("look at partition %d: %w", sample.Partition, err)
		}
		return nil
	})
}

// WatchCanaries stops the canaries that fail, while this node leads the system group.
func (hs *Hubs) WatchCanaries(ctx context.Context) {
	for {
		changed, next := hs.changed.Wait(), (<-chan time.Time)(nil)
		began := time.Now()
		for hub, c := range hs.goIndex.Canaries() {
			if c.AutoStop && c.Percent > 0 && hs.control.System.Leads() {
				if err := hs.judgeCanary(ctx, hub, c); err != nil && ctx.Err() == nil {
					hs.log.Warn("could not check a canary", "taskhub", string(hub), "error", err)
				}
			}
			if c.AutoStop && c.Percent > 0 {
				changed, next = nil, time.After(canaryPause+min(9*time.Since(began), 5*canaryPause))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-next:
		}
	}
}

// judgeCanary takes its share from a canary whose runs fail too often.
func (hs *Hubs) judgeCanary(ctx context.Context, hub history.TaskHub, c history.Canary) error {
	ctx, cancel := context.WithTimeout(ctx, 5*canaryPause)
	defer cancel()
	runs, unread := hs.releaseRuns(ctx, hub, 0, c.Since) // the partitions that answer may be proof enough
	why := hs.goIndex.Judge(hub, c, runs)
	if why == "" {
		return unread
	}
	stopped := c
	stopped.Percent, stopped.Stopped, stopped.Why = 0, hs.clock().UTC(), why
	l, err := hs.control.System.Change(ctx, func(l *layout.Layout) *layout.Layout {
		if now := l.Canaries[hub]; now.Release == c.Release && now.Since.Equal(c.Since) && now.AutoStop {
			if next, err := l.WithCanary(hub, stopped); err == nil { // or the task hub is being deleted
				return next
			}
		}
		return l
	})
	if err == nil && l.Canaries[hub].Why == why {
		hs.log.Warn("stopped a canary release of your code", "taskhub", string(hub), "release", c.Release, "reason", why)
	}
	return err
}
