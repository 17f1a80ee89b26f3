package flowview

import (
	"cmp"
	"fmt"

	"github.com/reprise-run/reprise/schedule"
)

// Missed says what happens with the times that a schedule misses.
func Missed(s schedule.Spec) string {
	if s.AfterOutage() == s.AfterPause() {
		return MissedInPause(s)
	}
	return "after an outage " + missed(s, s.AfterOutage()) + "; after a pause " + MissedInPause(s)
}

// MissedInPause says what happens with the times that pass during a pause.
func MissedInPause(s schedule.Spec) string { return missed(s, s.AfterPause()) }

func missed(s schedule.Spec, policy schedule.Missed) string {
	text := "the latest one runs"
	switch policy {
	case schedule.RunAll:
		text = "all run, one after the other"
	case schedule.RunNone:
		return "none runs"
	}
	if s.TooLate > 0 {
		text += fmt.Sprintf(", at most %v late", s.TooLate)
	}
	return text
}

// Overlap says what happens with a time while the run before still runs. It is empty for signals, which nobody waits for.
func Overlap(s schedule.Spec) string {
	switch {
	case s.Target.Entity != "":
		return ""
	case s.RunsInOrder():
		return "all times wait, in order"
	}
	return overlap(s.Overlap)
}

func overlap(policy schedule.Overlap) string {
	return cmp.Or(map[schedule.Overlap]string{
		schedule.Queue: "the new run waits", schedule.Allow: "both run", schedule.Cancel: "the old run is canceled",
	}[policy], "the new run is skipped")
}

// TriggerOverlaps says what a trigger does about a run that has not ended. It is empty if there is none.
func TriggerOverlaps(v schedule.View) string {
	if len(v.Running) == 0 {
		return ""
	}
	text := fmt.Sprintf("%s has not ended, so %s", v.Running[0].Instance, overlap(v.Spec.Overlap)) // only scheduled times wait in order
	if v.Spec.Overlap == schedule.Queue && v.Waiting > 0 {
		text += ", or is skipped if another run is queued already"
	}
	return text
}
