package manage

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/schedules"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/cron"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/schedule"
)

// misreadLevel is the format level of release 0.3.
const misreadLevel = 4

// CorrectOldSchedules wakes the schedules whose expression release 0.3 has misread, so that they correct their days
// now and not after their next run. found is the layout that the start has found in the directory, or nil. That of a
// paused restore does not show for long where it came from, so its nodes do this when the pause ends.
func (hs *Hubs) CorrectOldSchedules(ctx context.Context, found *layout.Layout) {
	if found == nil || found.FormatLevel != misreadLevel && !found.Paused {
		return
	}
	for pause := time.Second; ; pause = min(2*pause, time.Minute) {
		if l := hs.layouts.Current(); l != nil && !l.Paused {
			err := hs.wakeMisread(ctx)
			if err == nil || ctx.Err() != nil {
				return
			}
			hs.log.Info("could not check the schedules of Reprise 0.3 yet; trying again", "error", err)
		}
		if !chans.Sleep(ctx, pause) {
			return
		}
	}
}

// wakeMisread wakes the misread schedules of all task hubs.
func (hs *Hubs) wakeMisread(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	hubs, err := hs.hubNames(ctx)
	if err != nil {
		return err
	}
	for _, hub := range hubs {
		if hub == "" { // the settings of all others
			continue
		}
		if err := hs.wakeMisreadIn(ctx, hub); err != nil {
			return fmt.Errorf("task hub %q: %w", hub, err)
		}
	}
	return nil
}

func (hs *Hubs) wakeMisreadIn(ctx context.Context, hub history.TaskHub) error {
	const page = 100
	for cursor := ""; ; {
		views, next, err := hs.flow.Schedules(ctx, hub, cursor, page)
		if err != nil {
			return err
		}
		for _, v := range views {
			if !cron.Misread(v.Spec.Cron) {
				continue
			}
			err := hs.runs.Signal(ctx, api.SignalRequest{
				Entity: api.InstanceRef{Hub: hub, ID: schedule.EntityID(v.Spec.Name)}, Operation: schedules.WakeOperation, Input: history.Payload("{}"),
				Identity: api.RequestIdentity{ID: rand.Text(), Sent: time.Now()},
			})
			if err != nil {
				return fmt.Errorf("wake schedule %q: %w", v.Spec.Name, err)
			}
			hs.log.Warn("found a schedule that Reprise 0.3 has misread; its days change", "hub", string(hub), "schedule", v.Spec.Name, "cron", v.Spec.Cron, "misread", cron.AsRelease03(v.Spec.Cron))
		}
		if cursor = next; cursor == "" {
			return nil
		}
	}
}
