package rewind

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// ErrNotRewindable is wrapped by each refusal.
var ErrNotRewindable = errors.New("the instance cannot be rewound")

// whyInterrupted objects to a rewind if the server has ended the last one before its first turn. That end has dropped
// the updates and failures that were returned to the inbox, and the steps that waited for a place.
func (w *Plan) whyInterrupted() string {
	if !w.Past.WasInterrupted() {
		return ""
	}
	return "it was ended after its last rewind, before its code went on, so a step may act twice, and an update may be missing; " +
		"check that, and add --allow-repeats"
}

// objections returns the reasons for which a step might act twice, and "" for those that do not apply.
func (w *Plan) objections() []string {
	return []string{w.whyInterrupted(), w.whyDated(), w.whyChained(), w.whyUnanswered(), w.whyLaterTime()}
}

// refuseRepeats names each reason, because one option overrules them all.
func refuseRepeats(reasons []string) error {
	if reasons = slices.DeleteFunc(reasons, func(r string) bool { return r == "" }); len(reasons) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrNotRewindable, strings.Join(reasons, "; besides, "))
}

// whyUnanswered objects to sending a call again whose reply is missing.
func (w *Plan) whyUnanswered() string {
	const advice = "try again when the entity has answered; if it has, the answer was not kept: take the operation back, and add --allow-repeats"
	for _, d := range w.Past.InDecidedOrder() {
		if b, ok := d.Body.(*history.EntityOperationCalled); ok && d.Outcome == nil && !d.Void && w.RunsAgain(d) {
			return fmt.Sprintf("its call %q of %q has no answer, and would be carried out twice; %s", b.Operation, b.Target, advice)
		}
	}
	return ""
}

// unrepeatableSteps returns the activities that run again although they are to run at most once, and may have acted.
// Their services have no idempotency keys. The tries must have been joined and settled.
func (w *Plan) unrepeatableSteps() (names stepnames.List) {
	if !w.Past.Guarded && !w.onWorker { // only Go programs may rely on the repetition, as in release 0.4
		return nil
	}
	for _, d := range w.Past.InDecidedOrder() {
		b, ok := d.Body.(*history.TaskScheduled)
		if ok && b.Options != nil && b.Options.AtMostOnce && d.Tries.Unclear && !d.Void && !d.Skipped && w.RunsAgain(d) {
			names = names.With(d.Name())
		}
	}
	return names
}

func (w *Plan) whyUnrepeatable() string {
	if len(w.Unrepeatable) == 0 {
		return ""
	}
	return fmt.Sprintf("%s is to run at most once, and may have had its effect; "+
		"ask its service: if it has, do the remaining work by hand; otherwise add --allow-repeats", w.Unrepeatable)
}
