//go:build long

package e2e

import (
	"context"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

var (
	upgradeQueue = reprise.NewQueue("upgrade", reprise.PerKey(1))
	strictQueue  = reprise.NewQueue("strict", reprise.PerKey(1), reprise.CancelWithoutPlace())
	upgradeTags  = map[string]string{history.QueueTag: upgradeQueue.Name()}
)

// useQueue returns a use of a start into a queue.
func useQueue(option client.StartOption) func(context.Context, *client.Client) error {
	return func(ctx context.Context, api *client.Client) error {
		id, err := api.Start(ctx, "nobody-binds-this", nil, option)
		if err != nil {
			return err
		}
		return api.Terminate(ctx, id, nil)
	}
}

func declareQueue(ctx context.Context, api *client.Client) error {
	return api.Queues().Declare(ctx, upgradeQueue.Name(), upgradeQueue.Limits())
}

func useQueuedSchedule(ctx context.Context, api *client.Client) error {
	spec := schedule.Spec{Name: "queued", Cron: "@yearly", Target: schedule.Target{Orchestration: "nobody-binds-this"}, Tags: upgradeTags}
	if err := api.Schedules().Create(ctx, spec); err != nil {
		return err
	}
	return api.Schedules().Delete(ctx, spec.Name)
}
