package workers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/patches"
)

// Plain code on an SDK cannot clean up after a cancellation. Code that can says so in a wrapper around its custom status:
// it states an edition, and the first turn records that. The server answers with external events that are in no history.
// Neither takes the ID of an action, so both kinds of code can replay the same history. The TypeScript package of release
// 0.6 is such code, and this stays for its runs and workers. That release has the contract, in
// docs/reference/sdk-contract.md.

const (
	editionEvent = "reprise.edition"
	cancelEvent  = "reprise.cancel"
)

func isReservedEvent(e *history.EventRaised) bool {
	return strings.EqualFold(e.Name, editionEvent) || strings.EqualFold(e.Name, cancelEvent)
}

// statusWrapper is what a custom status tells the server. At most one of Edition and Repaired is set.
type statusWrapper struct {
	Edition  int             `json:"reprise.edition"`
	Repaired *[2]uint32      `json:"reprise.repaired"` // the first and the last fault
	Sagas    map[string]bool `json:"sagas"`            // see [tasktags.Steps]
	Cancel   []int32         `json:"cancel"`           // IDs of actions
	Unread   []int           `json:"unread"`           // see [raisedEvents]
	Status   json.RawMessage `json:"status"`           // of the user
}

func statesEdition(status history.Payload) bool {
	return bytes.HasPrefix(status, []byte(`{"reprise.edition":`))
}

// unwrapStatus reads a custom status, which need not have a wrapper.
func unwrapStatus(status history.Payload) (statusWrapper, error) {
	if !statesEdition(status) && !bytes.HasPrefix(status, []byte(`{"reprise.repaired":`)) {
		return statusWrapper{Status: json.RawMessage(status)}, nil
	}
	var w statusWrapper
	if err := json.Unmarshal(status, &w); err != nil {
		return w, fmt.Errorf("read the wrapper of the custom status: %w", err)
	}
	switch r := w.Repaired; {
	case r == nil && (w.Edition < 2 || w.Edition > patches.NewestEdition):
		return w, fmt.Errorf("the custom status has the value %d for \"reprise.edition\"; want at least 2, and at most %d", w.Edition, patches.NewestEdition)
	case r != nil && (r[0] < 1 || r[1] < r[0] || w.Edition != 0):
		return w, fmt.Errorf("the custom status states the repairs %v; want the first and the last, from 1, and no \"reprise.edition\"", *r)
	}
	return w, nil
}

// offerEdition tells a worker in the first turn that the server records its edition. Without that, the package
// abandons the turn.
func (x *execution) offerEdition(head *encoder) {
	if len(x.past) == 0 {
		head.property(editionEvent, strconv.Itoa(patches.NewestEdition))
	}
}

// accept returns the episode for the answer of a worker.
func (x *execution) accept(req *contract.EpisodeRequest, episode history.Episode) (history.Episode, error) {
	wrapper, err := unwrapStatus(episode.CustomStatus)
	if err != nil {
		return episode, err
	}
	stated := wrapper.Edition
	episode.CustomStatus = history.Payload(wrapper.Status)
	x.noteSagas(wrapper, episode.Completion())
	if episode.Completion() == nil && x.cleanup.isOverdue(req.Arrived[0].Time) {
		return x.cutCleanup("its cleanup took longer than " + reprise.FinishLimit.String()), nil
	}
	if x.cleanup.failure != nil && stated == 0 { // an operator lets it fail; see [search.mismatchIn]
		return x.cutCleanup("its code cannot clean up"), nil
	}
	if end := episode.Completion(); end != nil && end.Status == history.ContinuedAsNew {
		if episode.CustomStatus = nil; x.steps != nil {
			episode.Carried = slices.DeleteFunc(episode.Carried, isReservedEvent)
		}
	}
	if len(x.held) > 0 {
		x.postponeUndos(&episode, req.Arrived[0].Time)
	}
	x.cleanup.unwanted, x.events.unread = wrapper.Cancel, wrapper.Unread
	x.keepChildIDs(episode.Decided)
	begins := func(e history.Event) bool { return e.Body.Kind() == history.KindExecutionStarted }
	if stated != 0 && x.position.LastID == history.NoID && slices.ContainsFunc(req.Arrived, begins) {
		x.newSteps()
		episode.Decided = slices.Insert(episode.Decided, 0, history.Event{Body: history.EditionRecord(stated)})
	}
	return episode, nil
}

// noteSagas takes the sagas that an answer names, unless its code has not understood the history.
func (x *execution) noteSagas(w statusWrapper, end *history.ExecutionCompleted) {
	switch {
	case x.steps == nil:
	case end != nil && end.Status == history.Failed && end.Failure.IsSDKMismatch():
		x.steps.Sagas = nil
	default:
		x.steps.Sagas = w.Sagas
	}
}

// beginEdition takes the record of an edition. The code needs that when it starts, so it precedes all other events.
func (x *execution) beginEdition(record *history.PatchApplied, at time.Time) error {
	rest := x.past
	x.past = nil
	x.newSteps()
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
		if err := x.events.follow(e); err != nil {
			return err
		}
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
			if faults, ok := strings.CutPrefix(b.Patch, repairPatch); ok {
				x.repairs = append(x.repairs, faults)
			} else {
				err = x.beginEdition(b, e.Time)
			}
		case history.OrchestratorStarted:
			err = x.tellIfCanceled(events[i+1:], e.Time)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
