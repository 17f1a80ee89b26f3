package history

import (
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// StepToCheck is a step whose effect a person must check, because the code could not settle it. The history of its
// execution is kept until a person dismisses it with Client.DismissChecks.
//
// The status of an instance lists the newest 20 steps that its code has reported, 40 that a forced end such as a
// termination has left, 20 that a rewind has taken back, and 20 of earlier executions. A last item counts the rest.
//
// A forced end lists the steps of open sagas. It also lists each activity that may have begun, and whose outcome the code
// has not got, and an open critical section.
//
// For a run with old rules or of a plain SDK, a forced end lists only the steps of sagas, and retention does not wait.
//
// The list survives a continue-as-new, a restore, and a restart under the same ID. After a rewind or a fork, the next
// turn lists the steps of the new history. A listed step that a rewind takes back stays listed until the code
// gets its outcome again. One that a rewind redoes stays until it is dismissed, because the effect of its old call may
// still exist. A purge of the ID deletes the list, and one by filter skips the instance.
type StepToCheck struct {
	// Step names it, such as `activity "card.charge"`.
	Step string `json:"step,omitempty"`
	// TaskID is the ID of its first decision, or [NoID].
	TaskID int32      `json:"taskId"`
	Cause  CheckCause `json:"cause,omitempty"`
	// Execution is set if the step is from before the instance continued as new, or was restarted or rewound.
	Execution ExecutionID `json:"executionId,omitempty"`
	// More is only set in the last item of a list, with only a Time: so many more are not listed.
	More int64 `json:"more,omitempty"`
	// Time is when the status began to list it. A step that is listed later has a later time.
	Time time.Time `json:"time,omitzero" msgpack:",omitempty"`
	// Key is the idempotency key of an activity. It is empty if the execution was rewound before Time, or if a fork has
	// copied the step from its original.
	Key string `json:"key,omitempty" msgpack:",omitempty"`
}

// MaxToCheck is how many steps a list of an [Episode] names.
const MaxToCheck = 20

// maxStepBytes bounds the name of a step.
const maxStepBytes = 300

// CheckCause says why a step must be checked. It is stored.
type CheckCause string

// The causes of a [StepToCheck].
const (
	// OutcomeUnknown: the step may have acted, or may still do so.
	OutcomeUnknown CheckCause = "outcome-unknown"
	// UnseenSuccess: the step has succeeded after a cancellation or a lost race, or before a forced end, and the code
	// has not dealt with that.
	UnseenSuccess CheckCause = "unseen-success"
	// UnseenFailure: the step has failed, and its block or its saga has succeeded without a look at that.
	UnseenFailure CheckCause = "unseen-failure"
	// Unfinished: the work should have finished, but was canceled. It may be a cleanup that never began.
	Unfinished CheckCause = "unfinished"
	// NotUndone: the step may be in force, although its saga or its critical section has failed.
	NotUndone CheckCause = "not-undone"
)

// String returns the step and the cause, for people.
func (s StepToCheck) String() string {
	if s.More > 0 {
		return fmt.Sprintf("%d more", s.More)
	}
	if s.Execution != "" {
		s.Step += " of an earlier execution"
	}
	switch s.Cause {
	case OutcomeUnknown:
		return "the outcome of " + s.Step + " is unknown"
	case UnseenSuccess:
		return s.Step + " succeeded although it was no longer wanted"
	case UnseenFailure:
		return s.Step + " failed, and the code never looked at its error"
	case Unfinished:
		return s.Step + " was canceled before it had finished"
	case NotUndone:
		return s.Step + " may not have been undone"
	}
	return s.Step + ": " + string(s.Cause)
}

// DescribeSteps returns a list of steps in one line.
func DescribeSteps(steps []StepToCheck) string {
	texts := make([]string, len(steps))
	for i, step := range steps {
		texts[i] = step.String()
	}
	return strings.Join(texts, "; ")
}

// LastListed returns the newest Time of the steps. Dismiss them up to that time when you have checked them all.
func LastListed(steps []StepToCheck) (last time.Time) {
	for _, step := range steps {
		if step.Time.After(last) {
			last = step.Time
		}
	}
	return last
}

// Bounded returns the step with texts that are short, and valid UTF-8.
func (s StepToCheck) Bounded() StepToCheck {
	fit := func(text string, bytes int) string { return strings.ToValidUTF8(Shorten(text, bytes), "?") }
	s.Step, s.Cause = fit(s.Step, maxStepBytes), CheckCause(fit(string(s.Cause), 32))
	return s
}

func (s *StepToCheck) fields(c *pack.Codec) {
	c.Array(pack.Count(5, !s.Time.IsZero(), s.Key != ""), 5, 6, 7)
	pack.Text(c, &s.Step)
	pack.Number(c, &s.TaskID)
	pack.Text(c, &s.Cause)
	pack.Text(c, &s.Execution)
	pack.Number(c, &s.More)
	c.Time(&s.Time)
	pack.Text(c, &s.Key)
}
