package why

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// onChecks leads to the histories with the steps to check, and to their dismissal.
func (a advisor) onChecks(f Facts) (all []Advice) {
	if len(f.ToCheck) == 0 {
		return nil
	}
	hasStep := func(e history.ExecutionID) bool {
		return slices.ContainsFunc(f.ToCheck, func(s history.StepToCheck) bool { return s.More == 0 && s.Execution == e })
	}
	id := []string{string(a.id)}
	for _, e := range f.Earlier {
		if hasStep(e.ID) {
			text := fmt.Sprintf("See the steps to check and their inputs in the execution that ended at %s", moment(e.Ended))
			all = append(all, Advice{text, a.command("history", id, "--execution", string(e.ID))})
		}
	}
	if hasStep("") {
		all = append(all, Advice{"See the steps to check and their inputs", a.about("history")})
	}
	until := history.LastListed(f.ToCheck).UTC().Format(time.RFC3339Nano)
	dismiss := "When you have dealt with these steps, dismiss them"
	if slices.ContainsFunc(f.ToCheck, func(s history.StepToCheck) bool { return s.Cause == history.OutcomeUnknown }) {
		dismiss = rewindways.StopLostText + ". " + dismiss
	}
	return append(all, Advice{dismiss, a.command("dismiss", id, "--kind", "check", "--until", until)})
}

// onUnread leads to the events for which retention keeps an ended run.
func (a advisor) onUnread(f Facts) []Advice {
	if !slices.ContainsFunc(f.Untaken, func(u history.Untaken) bool { return !u.Update && !u.Replaced && !batches.IsEvent(u.Name) }) {
		return nil
	}
	return []Advice{{"Retention keeps the run until you dismiss its unread events. See their data", a.about("unhandled")}}
}

// maxChecksBelow is how many sub-orchestrations with steps to check an answer names.
const maxChecksBelow = 3

// noteChecksBelow leads from an ended run to those sub-orchestrations.
func (a *Answer) noteChecksBelow(hub history.TaskHub, f Facts) {
	if f.ToCheckBelow == nil || !f.Status.Ended() {
		return
	}
	below, inBatch := f.ToCheckBelow()
	if inBatch {
		a.Sentences = append(a.Sentences, "Some items of a batch may have had their effect. They are steps to check until a retry succeeds, or you dismiss them.")
		a.Advice = append(a.Advice, Advice{"See the steps to check", advisor{hub: hub}.command("unhandled", nil, "--kind", "check")})
	}
	for _, id := range below[:min(len(below), maxChecksBelow)] {
		a.Sentences = append(a.Sentences, fmt.Sprintf("Its sub-orchestration %s has steps to check.", id))
		a.Advice = append(a.Advice, Advice{fmt.Sprintf("See the steps to check of %s", id), advisor{hub, id}.about("why")})
	}
	if len(below) > maxChecksBelow {
		a.Advice = append(a.Advice, Advice{"More sub-orchestrations have steps to check. List all such runs", advisor{hub: hub}.command("list", nil, "--waits-for", "check")})
	}
}
