package history

import (
	"cmp"
	"fmt"
)

// BeforeText says for people what had become of the step.
func (s PlannedStep) BeforeText() string {
	text := string(s.Before)
	switch {
	case s.Before == WasCompleted && s.Kind == StepMessage:
		text = "sent"
	case s.Before == WasCompleted && s.Kind == StepReply:
		text = "replied"
	case s.Kind == StepReply:
		text = "replied with an error"
	case s.Before == WasUnknown:
		text = "outcome unknown"
	case s.Before == WasMaybeUndone:
		text = "its undo did not complete"
	}
	if s.After != nil {
		text += fmt.Sprintf(" after #%d", *s.After)
	}
	if s.Failure != "" {
		text += ": " + s.Failure
	}
	return text
}

// PlanText says for people what becomes of the step. It names no flag and no button.
func (s PlannedStep) PlanText() string {
	text := cmp.Or(reasonTexts[s.Reason], string(s.Reason))
	if s.Kind == StepReply {
		text = cmp.Or(replyTexts[s.Reason], text)
	}
	switch {
	case s.Before == WasMaybeUndone && s.Reason == ReasonUndone:
		text = "needs your decision: a saga may have undone it"
	case s.Kind == StepUndo && s.Reason == ReasonRestored:
		text = "restore by hand what its undo has taken back"
	}
	if s.Awaits != nil {
		text += fmt.Sprintf(", but waits for #%d", *s.Awaits)
	}
	return text
}

var replyTexts = map[StepReason]string{
	ReasonSameInput:  "may get another reply, of which its caller does not hear",
	ReasonUnclaimed:  "is kept if the code gives the same reply; else the run parks",
	ReasonOtherInput: "needs your decision: the code now gives another reply",
}

var reasonTexts = map[StepReason]string{
	ReasonResultKept:    "keeps its result",
	ReasonSameInput:     "keeps its result, but acts again if its input changes",
	ReasonAwaited:       "still runs, and is awaited again",
	ReasonStaysFailed:   "stays failed",
	ReasonReplaced:      "stays failed: another run has its ID",
	ReasonAdopted:       "gets the outcome of another run that has its ID",
	ReasonStaysExpired:  "stays expired",
	ReasonStaysUndone:   "stays undone",
	ReasonRestored:      "keeps its result; restore its effect by hand",
	ReasonUndoForgotten: "runs again only if the run fails again",

	ReasonSameKey:    "runs again with the same idempotency key",
	ReasonNewKey:     "runs again with a new idempotency key",
	ReasonSentAgain:  "is sent again",
	ReasonRewound:    "is rewound, too",
	ReasonWaitsAgain: "waits its whole time again",
	ReasonNew:        "runs for the first time",
	ReasonDelivered:  "is delivered again",
	ReasonDropped:    "is dropped",

	ReasonUnclaimed:  "is kept if the code asks for it again; else the run parks",
	ReasonOtherInput: "needs your decision: the code now asks with another input",
	ReasonOvertaken:  "needs your decision: a later step may have replaced it",
	ReasonActed:      "needs your decision: it may have acted, and would act again",
	ReasonUndone:     "needs your decision: a saga has undone it",
	ReasonAtMostOnce: "needs your decision: it must run at most once",
	ReasonUnanswered: "needs your decision: the entity has not answered",
	ReasonTakenID:    "needs your decision: another run has its ID",
	ReasonChildGone:  "needs your decision: it was purged, and would start from the beginning",
	ReasonKeyUnread:  "needs your decision: its service may ignore the new idempotency key",
	ReasonFixedTime:  "needs your decision: it may end at a fixed time",
	ReasonMessage:    "needs your decision: it may answer the old result",
}
