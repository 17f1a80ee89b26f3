package history

// StepToCheck is a step whose effect a person must check, because the code could not settle it.
type StepToCheck struct {
	// Step names it, such as `activity "card.charge"`.
	Step string `json:"step"`
	// TaskID is the ID of its first decision, or [NoID].
	TaskID int32      `json:"taskId"`
	Cause  CheckCause `json:"cause"`
}

// CheckCause says why a step must be checked. It is stored.
type CheckCause string

// The causes of a [StepToCheck].
const (
	// OutcomeUnknown: the step may have acted, or may still do so.
	OutcomeUnknown CheckCause = "outcome-unknown"
	// UnseenSuccess: the step has succeeded after its cancellation, and the code has not looked at that.
	UnseenSuccess CheckCause = "unseen-success"
	// Unfinished: the work should have finished, but was canceled.
	Unfinished CheckCause = "unfinished"
	// NotUndone: the step may be in force, although its saga has failed.
	NotUndone CheckCause = "not-undone"
)

// String returns the step and the cause, for people.
func (s StepToCheck) String() string {
	switch s.Cause {
	case OutcomeUnknown:
		return "the outcome of " + s.Step + " is unknown"
	case UnseenSuccess:
		return s.Step + " succeeded after it was canceled"
	case Unfinished:
		return s.Step + " was canceled before it had finished"
	case NotUndone:
		return s.Step + " was not undone"
	}
	return s.Step + ": " + string(s.Cause)
}
