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
// get work again. It returns when that is committed. Errors: as for [Hubs.SetTaskHub].
func (hs *Hubs) WithdrawRelease(ctx context.Context, hub history.TaskHub, release string, undo bool) error {
	return hs.withdraw(ctx, hub, release, undo, false)
}

// MoveRuns is [Hubs.WithdrawRelease], and also lets other releases take the runs that would wait for this one.
func (hs *Hubs) MoveRuns(ctx context.Context, hub history.TaskHub, release string) error {
	return hs.withdraw(ctx, hub, release, false, true)
}

// changeRelease is [Hubs.withdraw] with a warning if the name of the release may be wrong.
func (hs *Hubs) changeRelease(ctx context.Context, hub history.TaskHub, release string, undo, move bool) (change api.ReleaseChange, err error) {
	name := history.ReleaseName(release)
	known := (undo || move) && hs.hosts.IsWithdrawn(hub, name) // then its workers are usually stopped
	connected := slices.Contains(hs.hosts.ConnectedReleases(hub), name)
	if err = hs.withdraw(ctx, hub, release, undo, move); err == nil && !known && !connected {
		change.Warning = fmt.Sprintf(`the change is made, but no worker of release %q is connected; "reprise releases" shows the names`, name)
	}
	return change, err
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
	if meant := fleet.Meant(name, hs.hosts.ConnectedReleases(hub)); meant != "" && !undo && !hs.hosts.IsWithdrawn(hub, name) {
		return fmt.Errorf("%w: no worker of release %q is connected; did you mean %q?", api.ErrInvalid, release, meant)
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
