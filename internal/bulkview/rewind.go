package bulkview

import (
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// MayHaveUndone reports whether the choice for undone steps may matter to a bulk rewind. It may in any plan that was not read.
func MayHaveUndone(job api.JobPreview) bool {
	return job.Rewinds.Undone > 0 || job.Matched > job.Rewinds.Checked
}

// OtherRewinds returns what to offer besides the bulk rewind whose preview is job: the other choices for undone steps,
// and repeats if some runs need them.
func OtherRewinds(job api.JobPreview, given history.Change) (all []rewindways.Way) {
	if given.OnlyDecides(job.Filter) {
		return nil
	}
	offer := func(u history.Undone, text string) {
		change := given
		if change.Undone = u; given.Undone.AllowsRepeats() {
			change.Undone = u.AllowRepeats()
		}
		all = append(all, rewindways.Way{Texts: []string{strings.TrimSuffix(text, ".")}, Change: change})
	}
	for _, choice := range []history.Undone{history.RedoUndone, history.KeepUndone} {
		if MayHaveUndone(job) && given.Action != history.Restart && choice != given.Undone.Choice() {
			offer(choice, "For the steps that a saga has undone, choose "+string(choice)+". "+rewindways.UndoneText(choice))
		}
	}
	if job.Rewinds.NeedRepeats > 0 {
		offer(given.Undone.AllowRepeats(), "If you allow repeats, a step that has had its effect may have it again, such as a second payment")
	}
	return all
}
