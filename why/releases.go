package why

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// aboutReleases names the releases of the user's code that have worked for an orchestration.
func aboutReleases(id history.InstanceID, f Facts) (all []string) {
	if f.Release != "" {
		all = append(all, fmt.Sprintf("Release %s of your code ran %s last.", f.Release, id))
	}
	if len(f.OtherReleases) > 0 {
		all = append(all, fmt.Sprintf("Activities, children or earlier turns of %s ran on release %s.", id, strings.Join(f.OtherReleases, " and ")))
	}
	return all
}

// withFacts completes the advice from the table of reasons, which knows neither the releases nor the language of a run.
func (a advisor) withFacts(all []Advice, f Facts) []Advice {
	earlier := "" // never f.Release, which has parked the run
	if names := slices.Clone(f.OtherReleases); len(names) > 0 {
		slices.Reverse(names)
		earlier = " (try " + strings.Join(names, ", then ") + ")"
	}
	for i := range all {
		all[i].Text = strings.ReplaceAll(all[i].Text, "{earlier}", earlier)
	}
	return slices.DeleteFunc(all, func(one Advice) bool { return !f.mayBeGo() && slices.Equal(one.Command, a.about("repro")) })
}

// onExcluded names the connected releases from which a canary or a withdrawal keeps a run that its code has parked.
func (a advisor) onExcluded(c history.Cause, f Facts) (all []Advice) {
	ofCode := []reason.Code{reason.Mismatch, reason.OtherOrder, reason.PanickedInReplay, reason.Panicked, reason.OperationPanicked, reason.UnknownField, reason.Misfit, reason.LacksLocal, reason.Stuck, reason.Unrecordable}
	if c.Kind != history.WaitsForCode || !slices.Contains(ofCode, codeOf(c)) {
		return nil
	}
	var ready, withdrawn []string
	for _, w := range f.GoWorkers {
		switch release := w.Go.ShortProgram(); {
		case release == f.Release: // it has had its try
		case w.Go.Withdrawn:
			withdrawn = append(withdrawn, release)
		case !w.Go.Stopping:
			ready = append(ready, release)
		}
	}
	if f.Canary.IsSet() && len(ready) > 0 {
		all = a.onCanary(f, ready)
	}
	slices.Sort(withdrawn)
	for _, release := range slices.Compact(withdrawn) {
		text := fmt.Sprintf("Release %s is connected, but withdrawn. If it should continue this run, let it take work again", release)
		if release != f.Canary.Release {
			text += ". It then gets new runs, too, unless you first make it the canary with a share of 0"
		}
		all = append(all, Advice{text, a.command("withdraw", []string{release}, "--undo")})
	}
	return all
}

// onCanary says how a parked run gets to one of the other releases that are ready.
func (a advisor) onCanary(f Facts, ready []string) []Advice {
	canary := f.Canary.Release
	keeps := fmt.Sprintf("Release %s is connected, but the canary %s keeps its runs. ", slices.Min(ready), canary)
	const move = "If their inputs mean the same to other releases, move them all"
	switch moves := a.command("withdraw", []string{canary}, "--move"); {
	case f.Release == canary && f.Canary.Percent > 0:
		return []Advice{
			{keeps + "Stop the canary to free those that it has parked in their first turn", a.command("canary", []string{canary, "0"})},
			{"Its other runs stay with it. " + move, moves},
		}
	case f.Release == canary:
		return []Advice{{keeps + move, moves}}
	case !slices.Contains(ready, canary):
		return []Advice{{fmt.Sprintf("Release %s is connected, but while %s is the canary, a run stays with its release. If you are done with the canary, end it",
			slices.Min(ready), canary), a.command("canary", nil, "--end")}}
	case f.Canary.Percent == 0:
		return []Advice{{fmt.Sprintf("Release %s is connected, but as the canary it has no share. If it is good and fits this run, give it one", canary),
			a.command("canary", []string{canary, "PERCENT"})}}
	}
	return []Advice{{fmt.Sprintf("Release %s is connected, but as the canary it leaves other releases their runs. If it is good and fits this run, end the canary", canary),
		a.command("canary", nil, "--end")}}
}

// mayBeBadRelease reports whether a bug in the user's code may be behind a cause.
func mayBeBadRelease(c history.Cause) bool {
	return c.Kind == history.WaitsForCode || c.Kind == history.WaitsForDecision || c.LastFailure != "" || c.Lost
}
