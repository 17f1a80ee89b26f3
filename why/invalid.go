package why

import (
	"cmp"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// hasInvalidMessage reports whether the code has failed because it cannot decode an event or an update.
func hasInvalidMessage(f *history.Failure) bool {
	for one := range f.All() {
		if one.Type == "*reprise.PayloadError" && reason.IsInvalidMessage(one.Message) {
			return true
		}
	}
	return false
}

// hasUnreadInput reports whether a run may have failed because its input cannot be decoded. It has made no step then,
// so a new start repeats nothing.
func hasUnreadInput(f *history.Failure, rewind *history.Plan) bool {
	return f.Code == "reprise.payload" && len(rewind.Steps) == 0 && !hasInvalidMessage(f)
}

// startAgain returns the command that replaces a run by one with another input.
func (a advisor) startAgain(f Facts) []string {
	return a.command("start", []string{cmp.Or(f.Name, "NAME")}, "--id", string(a.id), "--replace", f.Status.String(), "--input", "JSON")
}

// onMisfit knows that the input of an activity comes from its caller.
func (a advisor) onMisfit(c history.Cause) []Advice {
	all := a.onReason(reason.Misfit, c)
	if c.Kind != history.WaitsForActivity || c.Task == nil {
		return all
	}
	rewind := a.command("rewind", []string{string(a.id)}, "--from", fmt.Sprint(*c.Task))
	return append(all, Advice{"Or, if the orchestrator has passed a wrong input, deploy a repair of it. Then let it make the call again", rewind})
}

// onWrongResult offers to repeat the step whose result has parked a run. That step has succeeded, hence the dry run.
func (a advisor) onWrongResult(c history.Cause) []Advice {
	activity, ok := reason.ReadResult(c.Reason)
	if !ok || c.Kind != history.WaitsForCode {
		return nil
	}
	from := []string{"--from-last", activity}
	if activity == "" {
		from = []string{"--from", "STEP"}
	}
	return []Advice{{"Or, if the result is wrong, rewind the run to that call. It runs again with a new idempotency key, so see first what would run",
		a.command("rewind", []string{string(a.id)}, append(from, "--dry-run")...)}}
}

// readDropping is [reason.ReadDropping] for a parked instance, or an activity.
func readDropping(c history.Cause) (missing string, inMessage bool) {
	if c.Kind == history.WaitsForActivity {
		return reason.ReadDropping(c.LastFailure)
	}
	return reason.ReadDropping(c.Reason)
}

// onRenamedField comes before the advice to ignore a field, which would leave a renamed one zero.
func onRenamedField(stored, missing string) []Advice {
	if missing == "" {
		return nil
	}
	return []Advice{{Text: fmt.Sprintf("If %q is the new name of %q, give it the tag `json:%[2]q`, and deploy. Do not ignore the field then: %[1]q would be zero", missing, stored)}}
}

func (a advisor) onSkippedEvent(c history.Cause) []Advice {
	raise := a.command("raise", []string{string(a.id), c.Target}, "--data", "JSON")
	return []Advice{
		{"Send the event again, with data that fits its type", raise},
		{Text: "If its data was right, first deploy a type that takes it: a field that may be missing or null must be optional in that type"},
	}
}
