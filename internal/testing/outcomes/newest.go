//go:build long

package outcomes

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// Only this file and those about guarded rewinds use API that release 0.4 lacks. Replace them to run the package on that release.

func registryOptions(with features) []reprise.RegistryOption {
	switch {
	case slices.Contains(with, Edition0):
		return nil
	case slices.Contains(with, Edition2):
		return []reprise.RegistryOption{reprise.Edition(2)}
	}
	return []reprise.RegistryOption{reprise.Recommended()}
}

var (
	race       = reprise.Race
	background = (*reprise.Orchestration).Background
	undoStep   = (*reprise.Saga).Undo
)

func stepsToCheck(in client.Instance) []history.StepToCheck { return in.ToCheck }

func transient(err error) error { return reprise.Transient(err) }

func saysNeverBegan(err error) bool { return errors.Is(err, reprise.ErrNotBegun) }

// removedBy returns the decisions that the event of a rewind lists.
func removedBy(e history.Event) (removed []history.Event, _ error) {
	note, err := e.Note()
	for _, step := range note.Removed {
		removed = append(removed, step.Event)
	}
	return removed, err
}

var choices = map[Feature]history.Undone{RewindRedo: history.RedoUndone, RewindFrom: history.RedoUndone, RewindKeep: history.KeepUndone, ForkRedo: history.RedoUndone}

func rewind(ctx context.Context, c *client.Client, id reprise.InstanceID, how Feature) error {
	return c.RewindWith(ctx, id, client.RewindOptions{Reason: "repaired", Undone: choices[how]})
}

func rewindWithRepeats(ctx context.Context, c *client.Client, id reprise.InstanceID, how Feature) error {
	return c.RewindWith(ctx, id, client.RewindOptions{Reason: "repaired", Undone: choices[how].AllowRepeats()})
}

func fork(ctx context.Context, c *client.Client, id reprise.InstanceID, event int, as reprise.InstanceID, undone history.Undone) error {
	_, err := c.ForkWith(ctx, id, event, client.ForkOptions{ID: as, Undone: undone})
	return err
}

var (
	runAndRaise        = client.RunAndRaise[string, none, string]
	runAndUpdate       = client.RunAndUpdate[string, none, string, receipt]
	prepareRunAndRaise = client.PrepareRunAndRaise[string, none, string]
	errReplyGone       = client.ErrReplyGone
	said               = reprise.NewEvent[string]("said").RequireData().SkipInvalid()
	cancelAside        = reprise.CancelWithoutPlace
)

func expireEntities(ctx context.Context, c *client.Client) error {
	return c.SetTaskHub(ctx, c.TaskHubName(), &history.HubSettings{Retain: history.Retention{Entities: entityStay}})
}

func keepLastResult(s *schedule.Spec) { s.KeepLastResult = true }

func setCanary(ctx context.Context, c *client.Client, r release) error {
	return c.SetCanary(ctx, history.Canary{Release: string(r), Percent: 50})
}

func tryReceive(o *reprise.Orchestration) (string, bool, error) { return said.TryReceive(o) }

func clientFor(c *client.Client, s Step) *client.Client {
	if s.has(Repeated) {
		return c.WithMessageID(s.Path)
	}
	return c
}

func startAndSend(from *reprise.Orchestration, d reprise.Orchestrator[string, none], in, path string, replace bool, opts []reprise.ChildOption) error {
	if replace {
		opts = append(opts, reprise.ReplaceCompleted())
	}
	return reprise.StartAndSend(from, d, in, said, path, opts...)
}

// timerByRelease returns a named timer, whose duration the later releases change.
func timerByRelease(o *reprise.Orchestration, r release) reprise.Future[none] {
	d := lag / 2
	if r != release1 {
		d += lag / 20
	}
	return o.WithTimerName("pause").Timer(d)
}
