package client

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// TaskHub returns the task hub of the client.
func (c *Client) TaskHub(ctx context.Context) (TaskHub, error) {
	what := c.general("task-hub", "show task hub %s", c.config.hub)
	m, err := ask(ctx, c, what, reprisev1.NewTaskHubServiceClient, reprisev1.TaskHubServiceClient.GetTaskHub, &reprisev1.GetTaskHubRequest{})
	if err != nil {
		return TaskHub{}, err
	}
	return hubFromWire(m.GetHub()), nil
}

// TaskHubs returns all task hubs that have orchestrations or settings of their own. The first one has
// no name: it stands for all task hubs without settings of their own.
func (c *Client) TaskHubs(ctx context.Context) ([]TaskHub, error) {
	what := c.general("task-hubs", "list task hubs")
	m, err := ask(ctx, c, what, reprisev1.NewTaskHubServiceClient, reprisev1.TaskHubServiceClient.ListTaskHubs, &reprisev1.ListTaskHubsRequest{})
	var hubs []TaskHub
	for _, h := range m.GetHubs() {
		hubs = append(hubs, hubFromWire(h))
	}
	return hubs, err
}

// SetTaskHub replaces the settings of a task hub. If fields are given, only these change, so somebody
// else can change others at the same time. Nil settings let the task hub have those of all others again.
// The empty name stands for all task hubs without settings of their own. A new archive needs EncryptTo or PlainArchive.
// Error: [ErrInvalid].
func (c *Client) SetTaskHub(ctx context.Context, name history.TaskHub, settings *history.HubSettings, fields ...history.HubField) error {
	what := c.general("set-task-hub", "set task hub %q", name)
	req := &reprisev1.SetTaskHubRequest{Name: string(name)}
	if settings != nil {
		req.Settings, req.PlainArchive = wire.FromHubSettings(*settings), settings.PlainArchive
	}
	if len(fields) > 0 {
		req.UpdateMask = &fieldmaskpb.FieldMask{}
		for _, field := range fields {
			req.UpdateMask.Paths = append(req.UpdateMask.Paths, string(field))
		}
	}
	_, err := ask(ctx, c, what, reprisev1.NewTaskHubServiceClient, reprisev1.TaskHubServiceClient.SetTaskHub, req)
	return err
}

// DeleteTaskHub ends and deletes everything in a task hub. It returns when the cluster has begun. Until
// it is done, Settings.Deleted of the [TaskHub] is set, and clients can start nothing there.
func (c *Client) DeleteTaskHub(ctx context.Context, name history.TaskHub) error {
	what := c.general("delete-task-hub", "delete task hub %s", name)
	_, err := ask(ctx, c, what, reprisev1.NewTaskHubServiceClient, reprisev1.TaskHubServiceClient.DeleteTaskHub, &reprisev1.DeleteTaskHubRequest{Name: string(name)})
	return err
}

// Releases describes the releases of the Go workers of the task hub, and its canary.
func (c *Client) Releases(ctx context.Context) (history.Releases, error) {
	what := c.general("releases", "list the releases")
	what.long = true
	m, err := ask(ctx, c, what, reprisev1.NewTaskHubServiceClient, reprisev1.TaskHubServiceClient.ListReleases, &reprisev1.ListReleasesRequest{})
	return wire.Releases(m), err
}

// SetCanary gives a release of the Go workers a share of the new runs of the task hub, or changes that share. Its
// workers need not be connected yet. Errors: [ErrInvalid]; [ErrRefused] as for [Client.EndCanary], if it replaces another.
func (c *Client) SetCanary(ctx context.Context, canary history.Canary) error {
	if err := canary.Check(); err != nil {
		return fmt.Errorf("set a canary: %w: %w", ErrInvalid, err)
	}
	canary.Release = history.ReleaseName(canary.Release)
	what := c.general("set-canary", "make release %q the canary", canary.Release)
	_, err := ask(ctx, c, what, reprisev1.NewTaskHubServiceClient, reprisev1.TaskHubServiceClient.SetCanary, &reprisev1.SetCanaryRequest{Canary: wire.FromCanary(canary)})
	return err
}

// EndCanary lets all releases take all runs again. Error: [ErrRefused] if the canary has no share, but workers
// that are connected or were lost in the last minutes, unless it is withdrawn.
func (c *Client) EndCanary(ctx context.Context) error {
	what := c.general("end-canary", "end the canary")
	_, err := ask(ctx, c, what, reprisev1.NewTaskHubServiceClient, reprisev1.TaskHubServiceClient.SetCanary, &reprisev1.SetCanaryRequest{})
	return err
}

// WithdrawRelease takes all work from the Go workers of a release, also from those that connect later. Their running
// attempts may finish. A canary loses its share, and can be ended or replaced at once. Its runs wait, unless they began
// under old rules; see [Client.MoveRuns]. Errors: [ErrInvalid], [ErrRefused].
func (c *Client) WithdrawRelease(ctx context.Context, release string) error {
	return c.withdraw(ctx, c.general("withdraw-release", "withdraw release %q", release), &reprisev1.WithdrawReleaseRequest{Release: release})
}

// ReadmitRelease undoes [Client.WithdrawRelease]. A canary does not get its share back.
// Error: [ErrRefused] if it may have open or failed runs, which other releases could then take. To keep
// them, first make it the canary with a share of 0. To let them go, first call [Client.MoveRuns].
func (c *Client) ReadmitRelease(ctx context.Context, release string) error {
	return c.withdraw(ctx, c.general("readmit-release", "undo the withdrawal of release %q", release), &reprisev1.WithdrawReleaseRequest{Release: release, Undo: true})
}

// MoveRuns withdraws a release, and lets other releases take all its runs. Their calls keep the inputs that it has made,
// so these must mean the same to the other releases.
// After a move, runs drop the fields of new messages that only this release declares.
func (c *Client) MoveRuns(ctx context.Context, release string) error {
	return c.withdraw(ctx, c.general("move-runs", "move the runs of release %q", release), &reprisev1.WithdrawReleaseRequest{Release: release, Move: true})
}

func (c *Client) withdraw(ctx context.Context, what call, req *reprisev1.WithdrawReleaseRequest) error {
	req.Release = history.ReleaseName(req.Release)
	_, err := ask(ctx, c, what, reprisev1.NewTaskHubServiceClient, reprisev1.TaskHubServiceClient.WithdrawRelease, req)
	return err
}

func hubFromWire(m *reprisev1.TaskHub) TaskHub {
	settings := wire.HubSettings(m.GetSettings())
	settings.Deleted, settings.Canary = m.GetDeleted(), wire.Canary(m.GetCanary())
	return TaskHub{Name: history.TaskHub(m.GetName()), Own: m.GetOwn(), Settings: settings, Open: m.GetOpen(), Ended: m.GetEnded(), Bytes: m.GetBytes()}
}

// LimitedError is an [ErrLimited] that says when a new try may succeed.
type LimitedError struct {
	RetryAfter time.Duration
	err        error
}

func (e *LimitedError) Error() string { return e.err.Error() }
func (e *LimitedError) Unwrap() error { return e.err }
