package instances

import (
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// planText returns the table of a plan, and the inputs that differ. It names each instance other than id.
// It is empty without steps.
func planText(id history.InstanceID, plan *history.Plan) cli.Layout {
	if plan == nil || len(plan.Steps) == 0 {
		return ""
	}
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for i := 0; i < len(plan.Steps); i++ {
		s := plan.Steps[i]
		if i == 0 || s.Instance != plan.Steps[i-1].Instance {
			if s.Instance != id {
				cli.Printf(w, "\nIn %s:", s.Instance)
			}
			cli.Printf(w, "\n#\tSTEP\tBEFORE\tPLAN\n")
		}
		number := "-"
		if s.Number != history.NoID {
			number = fmt.Sprint(s.Number)
		}
		cli.Printf(w, "%s\t%s\t%s\t%s\n", number, cli.OrDash(s.Name)+cli.Suffix(" → ", string(s.Target)), s.BeforeText(), rewindways.StepText(s, plan.Stage == history.PlanParked))
		if n := equalRows(plan, i); n >= minFolded {
			cli.Printf(w, "…\t%d more\tthe same\tthe same\n", n-2)
			i += n - 2
		}
	}
	if plan.MoreSteps > 0 {
		cli.Printf(w, "and %d more\n", plan.MoreSteps)
	}
	w.Flush()
	for _, s := range plan.Steps {
		if s.Reason == history.ReasonOtherInput {
			cli.Printf(&text, "\n#%d %s\n  before  %s\n  now     %s\n", s.Number, s.Name, inputText(s, s.Input, s.Target), inputText(s, s.NewInput, s.NewTarget))
		}
	}
	return cli.Layout(text.String())
}

// minFolded is the number of equal rows from which a table shows only the first and the last.
const minFolded = 6

// equalRows counts the rows from first on that differ only in their numbers.
func equalRows(plan *history.Plan, first int) (n int) {
	row := func(s history.PlannedStep) [5]string {
		return [5]string{string(s.Instance), s.Name, string(s.Target), s.BeforeText(), s.PlanText()}
	}
	for first+n < len(plan.Steps) && row(plan.Steps[first+n]) == row(plan.Steps[first]) {
		n++
	}
	return n
}

// inputText shows all that a plan has of an input, because the difference may be at its end.
func inputText(s history.PlannedStep, input history.Payload, target history.InstanceID) string {
	return rewindways.InputText(s, input, func(p history.Payload) string { return string(p) }) + cli.Suffix(" → ", string(target))
}

// waysText lists the ways from a change whose plan is p. command makes a line of their flags. id is empty for a job.
func waysText(id history.InstanceID, given client.Change, p *history.Plan, command func(flags []string) string) (text cli.Layout) {
	for _, w := range rewindways.All(given, id, p) {
		when, flags := w.Advice()
		text += cli.Sprintf("* %s:\n    %s\n", when, command(flags))
	}
	title := "It parks if it needs a decision. You can also decide beforehand"
	switch {
	case text == "":
		return ""
	case id == "":
		title = fmt.Sprintf("To %s them in another way, use these flags", given.Action)
	case len(p.Objections) > 0:
		title = fmt.Sprintf("Nothing was changed. To %s it, you must choose", given.Action)
	case p.Recorded:
		title = "Other code would not help, because the history has the step that is held back. So decide"
	case p.Stage == history.PlanParked:
		title = "Deploy code that asks for the old steps again, or choose below"
	case rewindways.FailsAgain(p):
		title = "Unless you have deployed a fix, it fails again. You can go further back"
	}
	return cli.Sprintf("\n%s. A decision applies to all steps with that name; for one step, give its number:\n", title) + text
}

// ways is [waysText] for one run.
func (r rewind) ways(id history.InstanceID, given client.Change, p *history.Plan) cli.Layout {
	return waysText(id, given, p, func(flags []string) string {
		if r.as != "" {
			flags = append(flags, "--id="+string(r.as))
		} else if r.change.NewIDs {
			flags = append(flags, "--new-id")
		}
		return r.p.HintWith(r.c, string(r.change.Action), []string{string(id)}, flags)
	})
}

// warnUnused names the decisions of a rewind that have no effect.
func warnUnused(p *cli.Program, unused []history.Decision) {
	for _, d := range unused {
		p.Note("--%s %q names no step to which it applies; check the name in the plan", d.Choice, d.Step)
	}
}
