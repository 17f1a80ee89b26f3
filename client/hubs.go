package client

import (
	"context"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// TaskHub returns the task hub of the client.
func (c *Client) TaskHub(ctx context.Context) (TaskHub, error) {
	return Do(ctx, c, api.GetTaskHub, api.None{})
}

// TaskHubs returns all task hubs that have orchestrations or settings of their own. The first one has
// no name: it stands for all task hubs without settings of their own.
func (c *Client) TaskHubs(ctx context.Context) ([]TaskHub, error) {
	list, err := Do(ctx, c, api.ListTaskHubs, api.None{})
	return list.TaskHubs, err
}

// SetTaskHub replaces the settings of a task hub. If fields are given, only these change, so somebody
// else can change others at the same time. Nil settings let the task hub have those of all others again.
// The empty name stands for all task hubs without settings of their own. A new archive needs EncryptTo or PlainArchive.
// Error: [ErrInvalid].
func (c *Client) SetTaskHub(ctx context.Context, name history.TaskHub, settings *history.HubSettings, fields ...history.HubField) error {
	p := api.SetTaskHubParams{
		TaskHub: name, Others: name == "", Settings: (*api.HubSettings)(settings), Fields: fields,
		PlainArchive: settings != nil && settings.PlainArchive, Reset: settings == nil, KeepLess: true,
	}
	if settings != nil && len(fields) > 0 {
		if named, err := (history.HubSettings{}).With(*settings, fields...); err == nil { // the node refuses an unknown field
			p.Settings = (*api.HubSettings)(&named)
		}
	}
	_, err := Do(ctx, c, api.SetTaskHub, p)
	return err
}

// DeleteTaskHub ends and deletes everything in a task hub. It returns when the cluster has begun. Until
// it is done, Settings.Deleted of the [TaskHub] is set, and clients can start nothing there. An empty one is no error.
func (c *Client) DeleteTaskHub(ctx context.Context, name history.TaskHub) error {
	_, err := Do(ctx, c, api.DeleteTaskHub, api.TaskHubName{TaskHub: name})
	return err
}

// Releases describes the releases of the Go workers of the task hub, and its canary.
func (c *Client) Releases(ctx context.Context) (history.Releases, error) {
	return Do(ctx, c, api.ListReleases, api.None{})
}

// SetCanary gives a release of the Go workers a share of the new runs of the task hub, or changes that share. Its
// workers need not be connected yet. Errors: [ErrInvalid]; [ErrRefused] as for [Client.EndCanary], if it replaces another.
func (c *Client) SetCanary(ctx context.Context, canary history.Canary) error {
	_, err := Do(ctx, c, api.SetCanary, api.CanaryParams{Release: canary.Release, Percent: canary.Percent, AutoStop: &canary.AutoStop})
	return err
}

// EndCanary lets all releases take all runs again. Error: [ErrRefused] if the canary has no share, but workers
// that are connected or were lost in the last minutes, unless it is withdrawn.
func (c *Client) EndCanary(ctx context.Context) error {
	_, err := Do(ctx, c, api.EndCanary, api.None{})
	return err
}

// WithdrawRelease takes all work from the Go workers of a release, also from those that connect later. Their running
// attempts may finish. A canary loses its share, and can be ended or replaced at once. Its runs wait, unless they began
// under old rules; see [Client.MoveRuns]. Errors: [ErrInvalid], [ErrRefused], and [ErrNotFound] if the release has
// no workers and no recent runs, and is not the canary.
func (c *Client) WithdrawRelease(ctx context.Context, release string) error {
	_, err := Do(ctx, c, api.WithdrawRelease, api.ReleaseName{Release: release})
	return err
}

// ReadmitRelease undoes [Client.WithdrawRelease]. A canary does not get its share back.
// Error: [ErrRefused] if it may have open or failed runs, which other releases could then take. To keep
// them, first make it the canary with a share of 0. To let them go, first call [Client.MoveRuns].
func (c *Client) ReadmitRelease(ctx context.Context, release string) error {
	_, err := Do(ctx, c, api.ReadmitRelease, api.ReleaseName{Release: release})
	return err
}

// MoveRuns withdraws a release, and lets other releases take all its runs. Their calls keep the inputs that it has made,
// so these must mean the same to the other releases.
// After a move, runs drop the fields of new messages that only this release declares.
func (c *Client) MoveRuns(ctx context.Context, release string) error {
	_, err := Do(ctx, c, api.MoveRuns, api.ReleaseName{Release: release})
	return err
}

// LimitedError is an [ErrLimited] that says when a new try may succeed.
type LimitedError struct {
	RetryAfter time.Duration
	err        error
}

func (e *LimitedError) Error() string { return e.err.Error() }
func (e *LimitedError) Unwrap() error { return e.err }
