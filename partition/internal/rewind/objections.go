package rewind

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// refusal has the code of an objection, and says what it means here.
type refusal struct {
	code history.Objection
	text string
}

func (r *refusal) Error() string { return r.text }

// Refuse returns an objection. The caller wraps it together with [history.ErrNotRewindable], or with the error of a fork.
func Refuse(code history.Objection, format string, args ...any) error {
	return &refusal{code, fmt.Sprintf(format, args...)}
}

// NotRewindable wraps an objection to a rewind. It returns nil for nil.
func NotRewindable(objection error) error {
	if objection == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", history.ErrNotRewindable, objection)
}

// ObjectionsOf returns the codes of a refusal. One without a code has met a limit.
func ObjectionsOf(err error) []history.Objection {
	if r, ok := errors.AsType[*refusal](err); ok {
		return []history.Objection{r.code}
	}
	if err == nil {
		return nil
	}
	return []history.Objection{history.ObjectionImpossible}
}

// refuseRepeats returns one objection for all reasons that are not empty, because one option overrules them all.
func refuseRepeats(reasons ...string) error {
	if reasons = slices.DeleteFunc(reasons, func(text string) bool { return text == "" }); len(reasons) == 0 {
		return nil
	}
	return Refuse(history.ObjectionRepeats, "%s", strings.Join(reasons, "; besides, "))
}

// whyCanceled objects to a rewind after which a canceled run would go on with its work.
func (w *Plan) whyCanceled() string {
	if !w.KeepsCancellation || !w.Uncancels {
		return ""
	}
	if w.Past.End.Status != history.Failed {
		return "it was canceled or terminated, and would forget that and do the rest of its work; add --allow-repeats to take that back"
	}
	return "it was canceled before it failed, and would forget that and do the rest of its work; " +
		"if the cleanup of a sub-orchestration has failed, rewind that one; otherwise finish its cleanup by hand, or add --allow-repeats to take the cancellation back"
}

// whyInterrupted objects to a rewind if the server has ended the last one before its first turn. That end has dropped
// the updates and failures that were returned to the inbox, and the steps that waited for a place.
// Nor is anything kept of a local activity that has begun, and has no outcome.
func (w *Plan) whyInterrupted() string {
	if pause, name := w.Past.openLocal(); pause != nil && pause.Row >= w.Cut {
		return fmt.Sprintf("its local activity %q may have begun, and would act again with another input; try again when it has ended; or add --allow-repeats", name)
	}
	if !w.LostMessages && !w.Past.WasInterrupted() {
		return ""
	}
	return "it was ended after its last rewind, before its code went on, so a step may act twice, and an update may be missing; " +
		"check that, and add --allow-repeats"
}

// whyUnanswered objects to sending a call again whose reply is missing.
func (w *Plan) whyUnanswered() (why string) {
	const advice = "try again when the entity has answered; if it has, the answer was not kept: take the operation back, and add --allow-repeats"
	for _, d := range w.Past.InDecidedOrder() {
		if b, ok := d.Body.(*history.EntityOperationCalled); ok && d.Outcome == nil && !d.Void && w.RunsAgain(d) && !w.Held[d.ID] {
			d.repeats = history.ReasonUnanswered
			why = cmp.Or(why, fmt.Sprintf("its call %q of %q has no answer, and would be carried out twice; %s", b.Operation, b.Target, advice))
		}
	}
	return why
}

// whyUnrepeatable sets [Plan].Unrepeatable, and objects to these steps. Their services have no idempotency keys, or their
// keys belong to another input. The tries must have been joined and settled.
func (w *Plan) whyUnrepeatable() string {
	risk := "is to run at most once, and may have had its effect"
	for _, d := range w.Past.InDecidedOrder() {
		if d.Void || !w.RunsAgain(d) || w.Held[d.ID] || w.keepsFailure(d) {
			continue
		}
		if history.StandsForUnknown(d.TaskKey()) || d.Local != nil && history.StandsForUnknown(d.Local.Key) {
			risk = "may have had its effect with another input, and would run with a new key"
		} else if !w.Past.isAtMostOnce(d) || !d.Tries.Unclear {
			continue
		}
		w.Unrepeatable, d.firstTry().repeats = w.Unrepeatable.With(d.Name()), history.ReasonAtMostOnce
	}
	if len(w.Unrepeatable) == 0 {
		return ""
	}
	return fmt.Sprintf("%s %s; ask its service: if it has, do the remaining work by hand; otherwise add --allow-repeats", w.Unrepeatable, risk)
}

// whyNotStarted objects to the redo of a detached start whose ID would stay the same. Nobody would hear that it has no effect.
func (w *Plan) whyNotStarted() string {
	for _, s := range w.renewed {
		if id := childOf(s.first()); id != "" && !s.first().IsWork() && history.KeyOfChild(id).IsZero() {
			return fmt.Sprintf("%q is detached, and would not start again while its ID is taken; restart that run instead; or purge it, and add --allow-repeats", id)
		}
	}
	return ""
}
