package misread

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/cluster/schedules"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/cron"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/schedule"
)

// Node reaches the schedules of all partitions. After an error, the correction begins again.
type Node interface {
	Schedules(ctx context.Context, hub history.TaskHub, cursor string, limit int) ([]schedule.View, string, error)
	Signal(context.Context, leader.SignalRequest) error
}

// Corrector corrects the schedules of a cluster.
type Corrector struct {
	Node    Node
	Hubs    func(context.Context) ([]history.TaskHub, error)
	Layouts *local.Layouts
	Log     *slog.Logger
}

// Run wakes the schedules whose expression release 0.3 has misread, so that they correct their days
// now and not after their next run. A node of 0.3 ignores such a wake-up. But each node does this when it starts
// in a cluster with the level of 0.3, and the last one to be upgraded finds no such node. A paused
// restore has a higher level than its backup, so its nodes do this when the pause ends.
func (c Corrector) Run(ctx context.Context) {
	var first *layout.Layout // that this node has seen
	for pause := time.Second; ; pause = min(2*pause, time.Minute) {
		l := c.Layouts.Current()
		if first = cmp.Or(first, l); l != nil && !l.Paused {
			if first.FormatLevel != layout.ScheduleLevel && !first.Paused {
				return
			}
			err := c.wakeMisread(ctx)
			if err == nil || ctx.Err() != nil {
				return
			}
			c.Log.Info("could not check the schedules of release 0.3 yet; trying again", "error", err)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

func (c Corrector) wakeMisread(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	hubs, err := c.Hubs(ctx)
	if err != nil {
		return err
	}
	for _, hub := range hubs {
		if hub == "" { // the settings of all others
			continue
		}
		if err := c.wakeMisreadIn(ctx, hub); err != nil {
			return fmt.Errorf("task hub %q: %w", hub, err)
		}
	}
	return nil
}

func (c Corrector) wakeMisreadIn(ctx context.Context, hub history.TaskHub) error {
	const page = 100
	for cursor := ""; ; {
		views, next, err := c.Node.Schedules(ctx, hub, cursor, page)
		if err != nil {
			return err
		}
		for _, v := range views {
			if !cron.Misread(v.Spec.Cron) {
				continue
			}
			err := c.Node.Signal(ctx, leader.SignalRequest{
				Entity: leader.InstanceRef{Hub: hub, ID: schedule.EntityID(v.Spec.Name)}, Operation: schedules.WakeOperation, Input: history.Payload("{}"),
				Identity: leader.RequestIdentity{ID: rand.Text(), Sent: time.Now()},
			})
			if err != nil {
				return fmt.Errorf("wake schedule %q: %w", v.Spec.Name, err)
			}
			c.Log.Warn("found a schedule that release 0.3 has misread; its days change", "hub", string(hub), "schedule", v.Spec.Name, "cron", v.Spec.Cron, "misread", cron.AsRelease03(v.Spec.Cron))
		}
		if cursor = next; cursor == "" {
			return nil
		}
	}
}
