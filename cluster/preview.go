package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// Preview says what a change would do to an orchestration, or a purge to an entity. It changes nothing. An event
// needs no name yet. Errors: [leader.ErrNotFound], [leader.ErrInvalid].
func (n *Node) Preview(ctx context.Context, ref leader.InstanceRef, c history.Change) (history.Preview, error) {
	if err := validatePreview(c); err != nil {
		return history.Preview{}, fmt.Errorf("%w: %w", leader.ErrInvalid, err)
	}
	if ref.ID.IsEntity() && c.Action == history.Purge {
		return n.previewEntityPurge(ctx, ref)
	}
	return n.preview(ctx, c, leader.ForecastRequest{Instance: ref, Action: c.Action, Event: c.Event, NewID: c.NewIDs})
}

// PreviewRetry says what [Node.RetryNow] would do. Error: [leader.ErrNotFound].
func (n *Node) PreviewRetry(ctx context.Context, ref leader.InstanceRef, task int32) (history.Preview, error) {
	return n.preview(ctx, history.Change{Action: history.RetryNow}, leader.ForecastRequest{Instance: ref, Action: history.RetryNow, Task: task})
}

// Refusals says why actions of jobs are not possible for an orchestration. It reads only the status, so
// [Node.Preview] may refuse more. Error: [leader.ErrNotFound].
func (n *Node) Refusals(ctx context.Context, ref leader.InstanceRef) (map[history.Action]string, error) {
	in, err := n.Status(ctx, leader.StatusRequest{Instance: ref})
	if err != nil {
		return nil, err
	}
	all := make(map[history.Action]string)
	for _, action := range history.JobActions() {
		if text := n.refusalOf(history.Change{Action: action}, leader.Forecast{Instance: in}); text != "" {
			all[action] = text
		}
	}
	return all, nil
}

func validatePreview(c history.Change) error {
	if c.Action != history.Raise {
		return c.Validate()
	}
	if len(c.Data) > history.MaxPayloadBytes {
		return fmt.Errorf("event of %d bytes; at most %d are allowed", len(c.Data), history.MaxPayloadBytes)
	}
	if c.Event == "" {
		c.Event = "any"
	}
	return errors.Join(c.Validate(), history.ValidateEventName(c.Event))
}

func (n *Node) preview(ctx context.Context, c history.Change, req leader.ForecastRequest) (history.Preview, error) {
	exact, read := n.layouts.atLevel(layout.ConsoleLevel), n.forecast
	if !exact {
		read = n.forecastFromStatus
	}
	f, err := read(ctx, req)
	if err != nil {
		return history.Preview{}, err
	}
	if text := n.refusalOf(c, f); text != "" {
		return history.Preview{Refusal: text}, nil
	}
	var s consequences
	switch c.Action {
	case history.Cancel:
		s.ofCancel(f)
	case history.Terminate:
		s.ofTerminate(f.Instance, c.Recursive)
	case history.Raise:
		s.ofRaise(f, c)
	case history.Suspend:
		s.ofSuspend(f.Instance)
	case history.Resume:
		s.ofResume(f.Instance)
	case history.Restart:
		s.ofRestart(f.Instance, c.NewIDs)
	case history.Purge:
		return n.previewPurge(ctx, f.Instance, c.Recursive)
	case history.RetryNow:
		if !exact {
			return roughPreview("If the activity is in a back-off, its next attempt begins now."), nil
		}
		s.ofRetry(f)
	case history.Rewind:
		if !exact {
			return roughPreview("The activities and sub-orchestrations that failed run again. Results stay."), nil
		}
		return previewRewind(ctx, f, n.forecast)
	}
	return history.Preview{Consequences: s}, nil
}

// roughPreview is a preview for which older leaders do not have the facts.
func roughPreview(consequence string) history.Preview {
	return history.Preview{Incomplete: true, Consequences: []string{consequence, "The details are not known until the cluster is upgraded."}}
}

func (n *Node) forecast(ctx context.Context, req leader.ForecastRequest) (leader.Forecast, error) {
	return invoke(ctx, n.router, forecastRequest, req)
}

// forecastFromStatus returns as much of a forecast as a leader below [layout.ConsoleLevel] can tell.
func (n *Node) forecastFromStatus(ctx context.Context, req leader.ForecastRequest) (leader.Forecast, error) {
	in, err := n.Status(ctx, leader.StatusRequest{Instance: req.Instance})
	awaited := slices.ContainsFunc(in.Causes, func(c history.Cause) bool {
		return c.Kind == history.WaitsForEvent && history.EventName(c.Target) == history.EventName(req.Event)
	})
	return leader.Forecast{Instance: in, Begun: in.Status != history.Pending, Awaited: awaited}, err
}

// refusalOf says why a change is not possible, or would change nothing. Empty: it is possible.
func (n *Node) refusalOf(c history.Change, f leader.Forecast) string {
	switch {
	case !c.Fits(f.Instance.Status):
		return statusRefusal(c.Action, f.Instance.Status)
	case c.Action == history.Cancel && !f.Instance.CancelRequested.IsZero():
		return "It was asked to end already. Terminate it if it does not end."
	case f.Obstacle != "":
		return asSentences(f.Obstacle)
	}
	return n.levelRefusal(c.Action)
}

// levelRefusal says that the format level is too low for an action. Empty: it is not.
func (n *Node) levelRefusal(action history.Action) string {
	if feature := featureOfAction[action]; feature != "" {
		if err := n.layouts.needsLevel(layout.ManagementLevel, feature); err != nil {
			return asSentences(err.Error())
		}
	}
	return ""
}

var featureOfAction = map[history.Action]string{
	history.Suspend: suspendRequest.feature, history.Resume: resumeRequest.feature, history.Rewind: rewindRequest.feature,
	history.Restart: originRequest.feature, history.Purge: purgeRequest.feature, history.RetryNow: retryNowRequest.feature,
}

var forecastRequest = request[leader.ForecastRequest, leader.Forecast]{
	method:   "instance/forecast",
	instance: func(q leader.ForecastRequest) leader.InstanceRef { return q.Instance },
	call:     (*leader.Leader).Forecast,
}
