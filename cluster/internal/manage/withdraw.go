package manage

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/fleet"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/shell"
)

// WithdrawRelease takes all work from the Go workers of a release, also from those that connect later. With undo, they
// get work again. It returns when that is committed. Errors: [api.ErrNotFound], and those of [Hubs.SetTaskHub].
func (hs *Hubs) WithdrawRelease(ctx context.Context, hub history.TaskHub, release string, undo bool) error {
	return hs.withdraw(ctx, hub, release, undo, false)
}

// MoveRuns is [Hubs.WithdrawRelease], and also lets other releases take the runs that would wait for this one.
func (hs *Hubs) MoveRuns(ctx context.Context, hub history.TaskHub, release string) error {
	return hs.withdraw(ctx, hub, release, false, true)
}

// withdraw withdraws a release, or with undo gives it work again. With move, other releases may take its runs.
func (hs *Hubs) withdraw(ctx context.Context, hub history.TaskHub, release string, undo, move bool) error {
	if err := checkHubOfWorkers(hub); err != nil {
		return err
	}
	if err := (history.Canary{Release: release}).Check(); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	name := history.ReleaseName(release)
	if err := hs.checkRelease(ctx, hub, name, undo); err != nil {
		return err
	}
	return hs.changeHub(ctx, hub, func(to peer.NodeID, cluster string) error {
		if undo {
			if err := hs.checkReadmission(ctx, hub, name); err != nil {
				return err
			}
		}
		return hs.control.AskToWithdraw(ctx, to, cluster, hub, name, undo, move)
	})
}

// checkRelease returns an error unless a task hub knows a release. A mistyped name would leave the bad release at work.
func (hs *Hubs) checkRelease(ctx context.Context, hub history.TaskHub, name string, undo bool) error {
	if err := hs.router.AwaitLayout(ctx); err != nil {
		return err
	}
	_ = hs.admin.fetchNewestLayout(ctx) // without a leader, the change waits for the next one
	connected := hs.hosts.ConnectedReleases(hub)
	if slices.Contains(connected, name) || hs.hosts.IsWithdrawn(hub, name) {
		return nil
	}
	if meant := fleet.Meant(name, connected); meant != "" && !undo {
		return fmt.Errorf("%w: no worker of release %q is connected; did you mean %q?", api.ErrInvalid, name, meant)
	}
	if hs.layouts.Hub(hub).Canary.Release == name || hs.goIndex.MayReturn(hub, name) > 0 {
		return nil
	}
	for _, statuses := range [][]history.Status{unfinished, nil} { // newer runs that have completed may hide the former
		id, _, err := hs.findRun(ctx, hub, history.Filter{Release: name, Status: statuses}, func(*api.Instance) bool { return true })
		if err != nil || id != "" {
			return err
		}
	}
	others := "no Go, TypeScript or Python worker is connected"
	if slices.Sort(connected); len(connected) > 0 {
		others = fmt.Sprintf("the workers have the releases %q", slices.Compact(connected))
	}
	return notFound("no such release: %q has no workers and no recent runs, and is not the canary; %s", name, others)
}

// checkReadmission returns an error if only its withdrawal keeps other releases from the runs of a release.
func (hs *Hubs) checkReadmission(ctx context.Context, hub history.TaskHub, release string) error {
	canary := hs.layouts.Hub(hub).Canary
	if canary.Release == release || !hs.hosts.KeepsRuns(hub, release) {
		return nil
	}
	if id, more, err := hs.findKeptRun(ctx, hub, release); err != nil || id == "" && !more {
		return err
	}
	args := shell.Join([]string{release})
	if hub != history.DefaultTaskHub {
		args = shell.Join([]string{"--task-hub", string(hub), release})
	}
	keep := fmt.Sprintf(`run "reprise canary %s 0"`, args)
	if canary.IsSet() {
		keep = fmt.Sprintf("finish the canary %q and %s", canary.Release, keep)
	}
	return fmt.Errorf(`%[1]q stays withdrawn, because other releases could then take its unfinished runs and misread their inputs; `+
		`to keep these runs on %[1]q, %s, and try again; if they may move, run "reprise withdraw %s --move" first`, release, keep, args)
}
