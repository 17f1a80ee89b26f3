package workers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/patches"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/internal/tasktags"
	"github.com/reprise-run/reprise/partition/leader"
)

// Code on an SDK states its edition in a wrapper around its custom status, and the first turn records that. The server
// answers with external events that are in no history. Neither takes the ID of an action, so code with and without an
// edition can replay the same history. See docs/reference/sdk-contract.md.

const (
	editionEvent = "reprise.edition"
	cancelEvent  = "reprise.cancel"
)

func isReservedEvent(e *history.EventRaised) bool {
	return strings.EqualFold(e.Name, editionEvent) || strings.EqualFold(e.Name, cancelEvent)
}

// unwrapStatus returns the edition that a custom status states, or 0, and the status of the user.
func unwrapStatus(status history.Payload) (int, history.Payload, error) {
	if !bytes.HasPrefix(status, []byte(`{"reprise.edition":`)) {
		return 0, status, nil
	}
	var wrapper struct {
		Edition int             `json:"reprise.edition"`
		Status  json.RawMessage `json:"status"`
	}
	if err := json.Unmarshal(status, &wrapper); err != nil {
		return 0, nil, fmt.Errorf("read the edition in the custom status: %w", err)
	}
	if wrapper.Edition < 2 || wrapper.Edition > patches.NewestEdition {
		return 0, nil, fmt.Errorf("the custom status states edition %d; want at least 2, and at most %d", wrapper.Edition, patches.NewestEdition)
	}
	return wrapper.Edition, history.Payload(wrapper.Status), nil
}

// accept returns the episode for the answer of a worker.
func (x *execution) accept(req *leader.EpisodeRequest, episode history.Episode) (_ history.Episode, err error) {
	var stated int
	if stated, episode.CustomStatus, err = unwrapStatus(episode.CustomStatus); err != nil {
		return episode, err
	}
	if x.cleanup.failure != nil && stated == 0 { // this code would go on as if nothing had happened
		return x.cutCleanup("its code cannot clean up"), nil
	}
	if end := episode.Completion(); end != nil && end.Status == history.ContinuedAsNew {
		if episode.CustomStatus = nil; x.steps != nil {
			episode.Carried = slices.DeleteFunc(episode.Carried, isReservedEvent)
		}
	}
	x.keepChildIDs(episode.Decided)
	begins := func(e history.Event) bool { return e.Body.Kind() == history.KindExecutionStarted }
	switch {
	case stated == 0 || x.position.LastID != history.NoID || !slices.ContainsFunc(req.Arrived, begins):
	case req.FormatLevel >= history.EditionLevel:
		x.steps = tasktags.NewSteps()
		episode.Decided = slices.Insert(episode.Decided, 0, history.Event{Body: history.EditionRecord(stated)})
	default:
		why := reason.NeedsUpgrade.With(strconv.Itoa(stated))
		return episode, why.Mark(contract.Because(contract.ErrNoLocal, why.Text()))
	}
	return episode, nil
}

// beginEdition takes the record of an edition. The code needs that when it starts, so it precedes all other events.
func (x *execution) beginEdition(record *history.PatchApplied, at time.Time) error {
	rest := x.past
	x.past, x.steps = nil, tasktags.NewSteps()
	err := x.tell(editionEvent, history.EditionOf(record), at)
	x.past = append(x.past, rest...)
	return err
}

// tell gives the code an event of the server.
func (x *execution) tell(name string, data any, at time.Time) error {
	input, err := json.Marshal(data)
	if err != nil {
		return fmt.Errorf("encode the event %s: %w", name, err)
	}
	_, err = x.add(history.Event{ID: history.NoID, Time: at, Body: &history.EventRaised{Name: name, Input: input}})
	return err
}

// addAll appends events as the edition of the execution shows them. It must get all that arrived in a turn at once.
func (x *execution) addAll(events []history.Event) (err error) {
	for i, e := range events {
		if raised, ok := e.Body.(*history.EventRaised); ok && x.steps != nil && isReservedEvent(raised) {
			continue
		}
		if x.steps != nil {
			err = x.addOrHold(e)
		} else {
			_, err = x.add(e)
		}
		if err != nil {
			return err
		}
		switch b := e.Body.(type) {
		case *history.PatchApplied:
			err = x.beginEdition(b, e.Time)
		case history.OrchestratorStarted:
			err = x.tellIfCanceled(events[i+1:], e.Time)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
