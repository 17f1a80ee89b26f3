package preview

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// Anew is [Rewind] for a restart or a fork, which runs under the ID as. Empty: it gets a random one.
func Anew(ctx context.Context, root api.Forecast, c history.Change, as history.InstanceID, from Source) (RewindPlan, error) {
	t := rewoundTree{search: newSearch(from, c.Undone, c.Guard), action: c.Action, as: as}
	root.Obstacle, t.out.Events = strings.TrimPrefix(root.Obstacle, notRewindable), root.Rewind.Events
	if err := t.addRoot(ctx, nil, root); err != nil {
		return RewindPlan{}, err
	}
	return t.finish(ctx, root)
}

// addUnplanned leaves the decision to the operator. A fork then needs an event, and nobody looks for undone steps.
func (t *rewoundTree) addUnplanned(f api.Forecast) {
	why := unplannedText(f)
	t.plan.Stage = history.PlanProposed
	switch {
	case t.action == history.Restart:
	case t.guard.With().Pick != history.PickEvent:
		t.refuse(why+"; give the position of an event instead of a step", history.ObjectionFrom)
	case t.choice.Choice() != history.KeepUndone:
		t.refuse(why+", so a saga may have undone steps; check the effects by hand and use --undone keep", history.ObjectionUndone)
		t.plan.KeepOnly = true
	default:
		t.out.Events, _ = strconv.ParseInt(t.guard.From, 10, 64) // the change is valid
	}
	t.addUnread(why)
}

func unplannedText(f api.Forecast) string {
	return cmp.Or(f.Rewind.Unread, "a node of the previous release leads its partition, and cannot make the plan")
}

// addUnread notes that steps may run again which the plan lacks.
func (t *rewoundTree) addUnread(why string) {
	if t.unread = cmp.Or(t.unread, why); !t.choice.AllowsRepeats() {
		t.refuse(why+"; steps that the plan lacks may act twice; "+history.RepeatsAdvice, history.ObjectionRepeats)
	}
}

// checkShared refuses a fork if a saga could undo a step on which the other run relies. A history shows a saga only
// when that has undone steps, so the code is asked, too.
func (t *rewoundTree) checkShared(ctx context.Context, f api.Forecast) (err error) {
	if len(f.Rewind.Shared) == 0 || t.choice.AllowsRepeats() {
		return nil
	}
	mayUndo := f.Rewind.InSaga
	if !mayUndo && t.out.Refusal == "" {
		mayUndo, err = t.from.HasSaga(ctx, f.Instance.Ref)
		mayUndo = mayUndo || t.from.sagaAbove(ctx, f.Instance)
	}
	if mayUndo {
		t.refuse(fmt.Sprintf("either run could undo a step that both share: %s; %s", stepnames.List(f.Rewind.Shared), history.RepeatsAdvice), history.ObjectionRepeats)
	}
	return err
}

// addRestartedChild adds a child that would run again from its beginning.
func (t *rewoundTree) addRestartedChild(ctx context.Context, req api.ForecastRequest) error {
	if builtin.IsBatch(req.Child.Name) { // its history has only its last items
		t.addUnread(fmt.Sprintf("its batch %q would run all its items again", req.Child.ID))
		return nil
	}
	req.Action, req.NewID, req.Guard = history.Restart, true, nil
	f, err := t.from.Forecast(ctx, req)
	where := fmt.Sprintf("in its sub-orchestration %q, ", req.Child.ID)
	switch {
	case errors.Is(err, api.ErrNotFound), errors.Is(err, api.ErrExists):
		if !t.choice.AllowsRepeats() {
			t.plan.correct(req.Child.ID, history.FateDecide, history.ReasonActed)
		}
		t.addUnread(fmt.Sprintf("its sub-orchestration %q was purged or replaced", req.Child.ID))
		return nil
	case err != nil:
		return err
	case f.Rewind.Plan == nil || f.Rewind.Unread != "":
		t.addUnread(where + unplannedText(f))
	}
	if f.Obstacle != "" {
		t.refuse(where+strings.TrimPrefix(f.Obstacle, notRewindable), objectionsOf(f.Rewind)...)
	}
	t.plan.addChild(f.Rewind.Plan)
	return t.addRewound(ctx, f, false)
}

// consequencesAnew describes a restart or a fork that is not refused.
func (t *rewoundTree) consequencesAnew(in api.Instance) (s consequences) {
	if t.action == history.Fork {
		s.add("A new orchestration begins with the first %d events of this one, which stays as it is.", t.out.Events)
		s.add("Its effects are real, and its steps have new idempotency keys.")
		s.add("Both share the steps that had finished by then. If one undoes such a step, the other does not learn of it.")
	} else {
		s.add("%q starts from the beginning, with the same input. If it has continued as new, that applies only to its last execution.", in.Name)
		s.add("All activities run again, with new idempotency keys.")
	}
	s.addIf(t.choice.AllowsRepeats(), repeatsAllowed)
	s.addIf(len(t.sum.Unrepeatable) > 0, "These activities are to run at most once, and have had or may have had their effect: %s.", stepnames.List(t.sum.Unrepeatable))
	s.addIf(t.takenID != "", "%s", Sentences(t.takenID))
	s.addIf(t.unread != "", "The preview could not read all steps that run again. %s", Sentences(t.unread))
	if t.as == in.Ref.ID {
		s.add("The new instance replaces this one, whose history stays readable as an earlier execution.")
		s.addIf(in.KeptForCheck, "It inherits the steps to check.")
		s.count(history.CountUntakenEvents(in.Untaken), "1 event that its code has not taken becomes a dropped event. No run gets it.",
			"%d events that its code has not taken become dropped events; of very many, some are only counted. No run gets them.")
		s.add("Send the events and updates that it needs again. They may have their old message IDs.")
	} else {
		s.addIf(t.action == history.Restart, "The new instance gets another ID. This one stays as it is.")
		s.addIf(!in.Status.Ended(), "This one has not ended, so both do the same work.")
	}
	s.ifChild(in, "Its parent %q does not get the new result.")
	return s
}

// CopyID returns the ID that a restart or a fork generates unless it may repeat steps. So a run gets only one such copy.
func CopyID(of history.InstanceID) history.InstanceID {
	return history.InstanceID(fmt.Sprintf("%.16x", sha256.Sum256([]byte("copy of "+of))))
}

// checkCopy refuses to do the work that such a copy does.
func (t *rewoundTree) checkCopy(ctx context.Context, ref api.InstanceRef) error {
	if t.choice.AllowsRepeats() {
		return nil
	}
	taken, err := t.isTaken(ctx, api.InstanceRef{Hub: ref.Hub, ID: CopyID(ref.ID)})
	if taken {
		t.refuse(fmt.Sprintf("%q was restarted or forked before, as %q, so its work would be done twice; %s", ref.ID, CopyID(ref.ID), history.RepeatsAdvice), history.ObjectionRepeats)
	}
	return err
}
