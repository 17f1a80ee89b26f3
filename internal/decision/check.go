package decision

import (
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// Check reports why a decision is invalid, whoever has made it.
func Check(body history.Body) error {
	switch b := body.(type) {
	case *history.TaskCanceled, *history.TimerCanceled,
		*history.EntityOperationCanceled, *history.EntityUnlockSent,
		*history.LocalTaskRun, *history.UpdateCompleted, *history.PlaceReleased, *history.PlaceRequested:
		return nil
	case *history.SubOrchestrationInstanceCanceled:
		if b.Instance == "" {
			return nil
		}
		return errors.Join(history.ValidateOrchestrationID(b.Instance), history.ValidateReason(b.Reason))
	case *history.TaskCancelRequested:
		if b.Grace < 0 {
			return fmt.Errorf("the grace of a canceled activity is negative: %v", b.Grace)
		}
		return nil
	case *history.TimerCreated:
		return validateAwaited(b.Step)
	case *history.PatchApplied:
		return history.ValidatePatchName(b.Patch)
	case *history.TaskScheduled:
		return validateActivity(b)
	case *history.EntityOperationSignaled:
		return validateOperation(b.Target, b.Operation)
	case *history.EntityOperationCalled:
		return validateOperation(b.Target, b.Operation)
	case *history.EntityLockRequested:
		return validateLockSet(b.LockSet)
	case *history.EventSent:
		return validateEvent(b)
	case *history.SubOrchestrationInstanceCreated:
		return validateChild(b)
	case *history.ExecutionCompleted:
		return validateCompletion(b)
	}
	return fmt.Errorf("%T", body)
}

func validateActivity(b *history.TaskScheduled) error {
	err := history.ValidateName(b.Name)
	if err == nil {
		err = b.Options.Validate()
	}
	if err == nil && b.SinceFirst < 0 {
		err = fmt.Errorf("the first attempt has a later ID")
	}
	if err != nil {
		return fmt.Errorf("activity %.64q: %w", b.Name, err)
	}
	return nil
}

func validateAwaited(step *history.AwaitedStep) error {
	switch {
	case step == nil:
		return nil
	case step.Child == "":
		return history.ValidateName(step.Name)
	}
	return errors.Join(history.ValidateName(step.Name), history.ValidateOrchestrationID(step.Child))
}

func validateEvent(b *history.EventSent) error {
	if err := history.ValidateOrchestrationID(b.Instance); err != nil {
		return err
	}
	return errors.Join(history.ValidateEventName(b.Name), history.ValidateMessageTags(b.Tags))
}

// validateChild checks name and version too, because keys contain them while the child is
// parked.
func validateChild(b *history.SubOrchestrationInstanceCreated) error {
	if err := history.ValidateOrchestrationID(b.Instance); err != nil {
		return err
	}
	if b.Name == "" {
		return errors.New("a sub-orchestration without a name")
	}
	for _, text := range []string{b.Name, b.Version} {
		if err := history.ValidateName(text); err != nil {
			return fmt.Errorf("sub-orchestration: %w", err)
		}
	}
	if err := errors.Join(history.ValidateTags(b.Tags), b.Queue.Validate()); err != nil {
		return fmt.Errorf("sub-orchestration %q: %w", b.Name, err)
	}
	switch {
	case b.TellEnd == "":
		return nil
	case !b.Detached:
		return fmt.Errorf("sub-orchestration %q is awaited, and tells its end to an entity", b.Name)
	}
	return history.ValidateOperationName(b.TellEnd)
}

func validateCompletion(b *history.ExecutionCompleted) error {
	if !b.Status.Ended() && b.Status != history.ContinuedAsNew {
		return fmt.Errorf("completion with status %s", b.Status)
	}
	if err := history.ValidateName(b.NextVersion); err != nil {
		return fmt.Errorf("version of the next execution: %w", err)
	}
	return nil
}

func validateOperation(target history.InstanceID, name string) error {
	if err := history.ValidateEntityID(target); err != nil {
		return err
	}
	return history.ValidateOperationName(name)
}

// validateLockSet checks the order too, because it keeps critical sections from waiting for
// each other in a circle.
func validateLockSet(set []history.InstanceID) error {
	if len(set) == 0 || len(set) > history.MaxLockSet {
		return fmt.Errorf("a critical section over %d entities; 1 to %d are allowed", len(set), history.MaxLockSet)
	}
	for i, id := range set {
		if err := history.ValidateEntityID(id); err != nil {
			return err
		}
		if i > 0 && set[i-1] >= id {
			return fmt.Errorf("the lock set of a critical section is not sorted: %q comes before %q", set[i-1], id)
		}
	}
	return nil
}
