package preview

import (
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// consequences describes a rewind that is not refused.
func (t *rewoundTree) consequences(root api.Instance) (s consequences) {
	sum, undone := t.sum, t.out.Undone
	redoes := len(undone) > 0 && t.choice.Choice() == history.RedoUndone
	s.addIf(t.plan.Stops, "It has not ended, so it is stopped first. Its running steps count as unknown, and its sub-orchestrations run on.")
	s.addIf(root.Status == history.Suspended, "It stays suspended, so nothing runs until it is resumed.")
	if redoes {
		s.add("A saga has undone %s. It goes back to the first undone step, and these steps run again with new idempotency keys.", stepnames.Undone(undone))
		s.add("Keys of your own, such as an order number, stay the same, so a service may ignore the step as a duplicate.")
	} else if t.reopened > 0 {
		s.add("%q goes back, and waits for new results. The point lies in %d of its sub-orchestrations. These keep their IDs, and go back when their parents call them again.",
			root.Ref.ID, t.reopened)
	} else if t.plan.Point == history.PointChosen {
		s.add("It goes back to the step that you have chosen, and continues from there.")
	} else {
		s.add("It goes back to just before its failure, and continues from there.")
	}
	if t.plan.Uncancels {
		s.add("%s.", rewindways.UncancelsText)
	}
	if len(undone) > 0 && !redoes {
		s.add("A saga has undone %s, but the results are kept. Restore the effects by hand first.", stepnames.Undone(undone))
	}
	s.add("If the code now skips a step that has already run, or changes its input, the run parks and waits for your decision.")
	s.addIf(t.followed, "A sub-orchestration also parks before a new step, because a later step above it may have replaced that one.")
	s.ofBatches(t.batches, t.choice)
	s.ofGuard(t.guard, &t.plan.Plan)
	if t.choice.AllowsRepeats() {
		s.add(repeatsAllowed)
	}
	if len(sum.Unrepeatable) > 0 {
		s.add("These activities run again, although they are to run at most once, and may have had their effect: %s.", stepnames.List(sum.Unrepeatable))
	}
	if len(t.missed) > 0 {
		s = append(s, rewindways.DroppedText(root.Ref.Hub, t.missed[0]))
	}
	s.count(len(t.missed)-1, "1 other sub-orchestration has dropped events, too.", "%d other sub-orchestrations have dropped events, too.")
	if sum.Activities+sum.Calls+sum.MoreChildren+t.purged+len(t.batches) == 0 && !redoes && t.plan.Point != history.PointChosen {
		s.add("No activity runs again. If the code itself has failed, deploy the fix first.")
	}
	s.addIf(t.plan.MoreSteps > 0, "The plan does not list all steps. Activities that run again: %d.", sum.Activities)
	s.count(t.purged,
		"1 sub-orchestration no longer exists, and starts from the beginning. All its activities run again; they are not listed.",
		"%d sub-orchestrations no longer exist, and start from the beginning. All their activities run again; they are not listed.")
	if t.refused > 0 {
		s = append(s, t.firstRefusal)
	}
	s.count(t.refused-1, "1 other sub-orchestration fails again, too.", "%d other sub-orchestrations fail again, too.")
	s.count(sum.MoreChildren,
		"The preview has left out 1 sub-orchestration, so more may run again.", "The preview has left out %d sub-orchestrations, so more may run again.")
	if !t.plan.Stops {
		s.ifChild(root, "Its parent %q does not get the new result, unless the parent is rewound.")
	}
	return s
}

const repeatsAllowed = "Repeats are allowed, so a step that has had its effect may have it again."

// withShortRefusal sets that field from the text of the error, in which advice with a flag stands in a clause of its own, behind the reason.
func withShortRefusal(p history.Preview, refusal string) history.Preview {
	if p.Plan == nil || len(p.Plan.Objections) == 0 {
		return p
	}
	var s consequences
	for clause := range strings.SplitSeq(strings.TrimPrefix(refusal, notRewindable), "; ") {
		s.addIf(!strings.Contains(clause, " --"), "%s", Sentences(clause))
	}
	for _, o := range p.Plan.Objections {
		if o == history.ObjectionUndone && p.Plan.KeepOnly {
			s.add("The undone steps cannot be redone.")
			continue
		}
		s.addIf(len(s) == 0 || o == history.ObjectionRepeats || o == history.ObjectionUndone, "%s", rewindways.ObjectionText(o))
	}
	p.ShortRefusal = strings.Join(s, " ")
	return p
}
