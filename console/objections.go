package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// objectionTexts say why a rewind is refused. The cluster's own sentences name the flags of the command.
var objectionTexts = map[history.Objection]string{
	history.ObjectionUndone:      "A saga has undone steps. Choose whether to redo or to keep them.",
	history.ObjectionKeepOnly:    "A saga has undone steps, or may have, and this rewind cannot redo them. Restore their effects by hand, and keep them.",
	history.ObjectionAtMostOnce:  "A step that must run at most once may have acted. Ask its service before you allow repeats.",
	history.ObjectionUnanswered:  "An entity has not answered a call, and may still carry it out. Wait for that, or take the operation back before you allow repeats.",
	history.ObjectionTakenID:     "A sub-orchestration was not started, because another run has its ID. It would get the outcome of that run, whose input may differ.",
	history.ObjectionChildGone:   "A sub-orchestration was purged. It would start from the beginning, and repeat all that it has done.",
	history.ObjectionCanceled:    "A run that was canceled would forget that, and do the rest of its work. Allow repeats only if you want that.",
	history.ObjectionInterrupted: "The run was ended before it went on from its last rewind, so a step might act twice.",
	history.ObjectionStreams:     "Streams would get some of their items again.",
	history.ObjectionParent:      "An orchestration above this one may have replaced it, or still may. Look at that one first.",
	history.ObjectionNoResult:    "A step has no result to keep, and would run again. Keep its failure instead.",
	history.ObjectionLock:        "The run has failed in a critical section, and its entities may have changed since.",
	history.ObjectionTooLarge:    "The rewind exceeds a limit. The run's own rewind dialog says which.",
	history.ObjectionDisplaced:   "The run's queue would not take it back.",
	history.ObjectionOverlap:     "Another run of its schedule has not ended. Try again when it has.",
	history.ObjectionLaterRun:    "Another run of its schedule has completed since, and may have done its work. Check that before you allow repeats. If this run uses the last result, restart it instead.",
	history.ObjectionFrom:        "The run cannot go back to the chosen step. Choose one failed step or expired wait.",
}

// objectionText returns the code itself for an objection of a later release.
func objectionText(o history.Objection) string { return cmp.Or(objectionTexts[o], sentence(string(o))) }

// refusalOf says why the rewind of an instance is refused. The cluster's words stay where it gives no known code, and
// where they name the run that has displaced this one, or the limit that is exceeded.
func refusalOf(p history.Preview) string {
	if p.Plan == nil || len(p.Plan.Objections) == 0 || slices.Equal(p.Plan.Objections, []history.Objection{history.ObjectionDisplaced}) {
		return p.Refusal
	}
	var all []string
	for _, o := range p.Plan.Objections {
		if objectionTexts[o] == "" || o == history.ObjectionTooLarge {
			return p.Refusal
		}
		all = append(all, objectionTexts[o])
	}
	if len(p.Undone) > 0 {
		all = append(all, fmt.Sprintf("Undone: %s.", stepnames.Undone(p.Undone)))
	}
	return strings.Join(all, " ")
}
