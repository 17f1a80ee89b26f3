package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// A leader checks what user code can get wrong: IDs, names, the order of decisions, payloads. For the rest it relies
// on the engine. The engine of a worker may be anything, so its answers are checked here first. Otherwise they could
// write rows that the leader cannot read again, or an entry that is too large, and so end the leadership.

const (
	// maxOfKind bounds the replies and cancellations of one step. An execution cannot wait for more.
	maxOfKind = 32_000
	// maxNoteBytes bounds the names and texts that an episode leaves in the record of its instance.
	maxNoteBytes = 2 << 20
	// maxAhead is how far after its episode an update may have been sent. Its reply is kept until then.
	maxAhead = 24 * time.Hour
)

// CheckEpisode reports why an episode of a worker that began at a time cannot be recorded. The error is a
// [partition.ErrUnsupported]. It drops invalid traces.
func CheckEpisode(e *history.Episode, began time.Time) error {
	err := errors.Join(checkDecisions(e.Decided, began), checkCarried(e, began), checkNotes(e), partition.ValidatePublished(e.Published))
	if e.Worker != nil {
		err = errors.New("it claims to come from the Durable Task protocol")
	}
	return unsupported(err)
}

// CheckBatch is like [CheckEpisode], for a run of operations.
func CheckBatch(b *history.Batch, began time.Time) error {
	for _, r := range b.Results {
		if err := CheckFailure(r.Failure); err != nil {
			return err
		}
	}
	return unsupported(checkDecisions(b.Decided, began))
}

// CheckFailure is like [CheckEpisode], for a failure. f may be nil.
func CheckFailure(f *history.Failure) error { return unsupported(checkFailure(f)) }

func checkFailure(f *history.Failure) error {
	if f != nil && hasEmpty(f) {
		return errEmptyFailure
	}
	return nil
}

// CheckQuery reports why the answer of a worker cannot be given to a client. It shortens a failure.
func CheckQuery(a *api.QueryAnswer) error {
	if err := checkFailure(a.Failure); err != nil {
		return fmt.Errorf("the answer of the worker is invalid: %w", err)
	}
	a.Failure = a.Failure.Bounded()
	return nil
}

func unsupported(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: the answer of the worker is invalid: %w", partition.ErrUnsupported, err)
}

func checkDecisions(decided []history.Event, began time.Time) error {
	var replies, cancellations int
	for _, e := range decided {
		switch e.Body.(type) {
		case *history.UpdateCompleted:
			replies++
		case *history.SubOrchestrationInstanceCanceled:
			cancellations++
		}
		if err := cmp.Or(checkDecision(e.Body, began), checkFailure(history.FailureIn(e.Body))); err != nil {
			return fmt.Errorf("decision %d: %w", e.ID, err)
		}
	}
	if replies > maxOfKind || cancellations > 2*maxOfKind { // a child may be asked to end, and then be terminated
		return fmt.Errorf("it has %d replies, and cancels %d orchestrations", replies, cancellations)
	}
	return nil
}

var errOnlyLeader = errors.New("it has a field that only the leader sets")

func onlyLeader(set bool) error {
	if set {
		return errOnlyLeader
	}
	return nil
}

func checkDecision(body history.Body, began time.Time) error {
	switch b := body.(type) {
	case *history.TaskScheduled:
		b.Trace = b.Trace.Clean()
		if len(b.Progress) > history.MaxProgressBytes {
			return fmt.Errorf("its progress has %d bytes", len(b.Progress))
		}
		return errors.Join(history.ValidateName(b.Version), history.ValidateTags(b.Tags))
	case *history.TaskCanceled:
		return errors.Join(onlyLeader(len(b.Attempts) > 0), history.ValidateReason(b.Reason))
	case *history.TaskCancelRequested:
		return history.ValidateReason(b.Reason)
	case *history.SubOrchestrationInstanceCreated:
		b.Trace = b.Trace.Clean()
	case *history.SubOrchestrationInstanceCanceled:
		return history.ValidateReason(b.Reason)
	case *history.EventSent:
		b.Trace = b.Trace.Clean()
	case *history.EntityOperationSignaled:
		b.Trace = b.Trace.Clean()
	case *history.EntityOperationCalled:
		b.Trace = b.Trace.Clean()
		return onlyLeader(b.Caller != nil || b.Request != "" || !b.Sent.IsZero())
	case *history.EntityLockRequested:
		return onlyLeader(b.Holder != nil)
	case *history.EntityUnlockSent:
		return onlyLeader(b.Holder != nil)
	case *history.UpdateCompleted:
		return checkUpdate(b.Request, b.Name, b.Sent, began)
	case *history.ExecutionCompleted:
		if b.Status == history.Failed && b.Failure == nil {
			return errors.New("the execution fails without a failure")
		}
		return onlyLeader(len(b.Abandoned) > 0)
	}
	return nil
}

// checkUpdate checks what becomes a part of keys.
func checkUpdate(request, name string, sent, began time.Time) error {
	if request == "" || sent.Unix() <= 0 || sent.After(began.Add(maxAhead)) {
		return fmt.Errorf("no client has sent the update %.64q at %v", request, sent)
	}
	return errors.Join(history.ValidateName(request), history.ValidateName(name))
}

func checkCarried(e *history.Episode, began time.Time) error {
	largest := 0
	for _, b := range e.Carried {
		if err := history.ValidateEventName(b.Name); err != nil {
			return err
		}
		b.Trace, largest = b.Trace.Clean(), max(largest, len(b.Input))
	}
	for _, b := range e.CarriedUpdates {
		if err := checkUpdate(b.Request, b.Name, b.Sent, began); err != nil {
			return err
		}
		largest = max(largest, len(b.Input))
	}
	if largest > history.MaxPayloadBytes {
		return fmt.Errorf("it carries %d bytes in one event to the next execution", largest)
	}
	if e.Cancel != nil {
		return history.ValidateReason(e.Cancel.Reason)
	}
	return nil
}

// checkNotes checks what an episode says about the state of the code.
func checkNotes(e *history.Episode) error {
	switch {
	case e.Buffered < 0 || e.BufferedBytes < 0 || e.Unread < 0:
		return errors.New("it counts less than no events")
	case e.Left != nil && (len(e.Left.Oldest) != min(e.Left.Count, history.MaxUntaken) || e.Left.Count < e.Unread || e.Left.Count-e.Unread > e.Buffered):
		return errors.New("its counts of untaken events do not agree")
	case max(len(e.Untaken), len(e.OldestUnread), len(e.Backlog)) > history.MaxUntaken+1 || len(e.Skipped) > history.MaxSkipped || len(e.Retries) > history.MaxCodeRetries:
		return fmt.Errorf("it lists %d untaken events, %d skipped ones and %d retries", len(e.Untaken)+len(e.OldestUnread), len(e.Skipped), len(e.Retries))
	}
	const overhead = 8 // of a name
	bytes := 0
	for _, names := range [][]string{e.Awaits, e.Updates} {
		for _, name := range names {
			bytes += len(name) + overhead
		}
	}
	for _, list := range [][]history.Untaken{e.Untaken, e.OldestUnread, e.Skipped, e.Backlog} {
		for _, u := range list {
			bytes += len(u.Name) + len(u.Skipped)
		}
	}
	for _, r := range e.Retries {
		if r.Kind != history.WaitsForActivity && r.Kind != history.WaitsForChild && r.Kind != history.WaitsForEntity {
			return fmt.Errorf("it tries a step of the unknown kind %d again", r.Kind)
		}
		bytes += len(r.Name) + len(r.Entity) + len(r.LastFailure)
	}
	if bytes > maxNoteBytes {
		return fmt.Errorf("the names of the events and updates that the code waits for have %d bytes; at most %d are allowed", bytes, maxNoteBytes)
	}
	for _, u := range e.Unrecorded {
		if err := checkFailure(u.Failure); err != nil {
			return err
		}
	}
	for i := range e.Taken {
		t := &e.Taken[i]
		if err := history.ValidateEventName(t.Name); err != nil {
			return err
		}
		t.Trace = t.Trace.Clean()
	}
	return errors.Join(checkSteps(e.ToCheck), checkSteps(e.InForce))
}

// checkSteps checks a list of steps for a person, and bounds their texts.
func checkSteps(steps []history.StepToCheck) error {
	if len(steps) > history.MaxToCheck+1 {
		return fmt.Errorf("it lists %d steps to check", len(steps))
	}
	for i, step := range steps {
		if step.More < 0 || step.More > 1<<31 || step.Execution != "" {
			return errors.New("a step to check has a wrong count, or names an execution")
		}
		steps[i] = step.Bounded()
	}
	return nil
}
