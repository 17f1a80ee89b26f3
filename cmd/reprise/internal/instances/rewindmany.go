package instances

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"text/tabwriter"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
	"github.com/reprise-run/reprise/internal/shell"
)

// checkPlans says before a job what its plans object to. If it would change nothing, the error is a refusal.
func checkPlans(ctx context.Context, p *cli.Program, c *client.Client, f client.Filter, change client.Change) error {
	job, err := previewJob(ctx, c, f, change, 0)
	n := job.Rewinds
	if err != nil || n == nil {
		return err
	}
	if warnUnused(p, n.Unused); len(n.Unused) > 0 && n.Checked < job.Matched {
		p.Note("only the newest %d orchestrations were checked for that", n.Checked)
	}
	if job.Changes() == job.Matched {
		return nil
	}
	noteConsequences(p, job)
	if err := printPlans(p, job, change); err != nil || job.Changes() > 0 {
		return err
	}
	return fmt.Errorf("%w: %s", client.ErrRefused, job.Refusal)
}

// printPlans shows the summed plans of a bulk rewind. They go to standard error, because the output is a list.
func printPlans(p *cli.Program, job api.JobPreview, change client.Change) error {
	n := job.Rewinds
	w := tabwriter.NewWriter(p.Stderr, 0, 0, 2, ' ', 0)
	for i, g := range n.Steps {
		if i == 0 {
			cli.Printf(w, "\nCOUNT\tSTEP\tBEFORE\tPLAN\tEXAMPLE\n")
		}
		cli.Printf(w, "%d\t%s\t%s\t%s\t%s\n", g.Count, cli.OrDash(g.Name), g.Step().BeforeText(), rewindways.StepText(g.Step(), n.Parked), g.Example)
	}
	if n.MoreSteps > 0 {
		cli.Printf(w, "and %d more\n", n.MoreSteps)
	}
	cli.Printf(w, "%s", waysText("", change, n.Plan(), shell.Join))
	return w.Flush()
}

// refusedText shows the steps of the rewinds that were refused in a job. Its failures say why.
func refusedText(plans map[history.InstanceID]*history.Plan) (text cli.Layout) {
	for _, id := range slices.Sorted(maps.Keys(plans)) {
		if steps := planText(id, plans[id]); steps != "" {
			text += cli.Sprintf("\nThe steps to decide in %s:\n%s", id, steps)
		}
	}
	return text
}

// maxWatched is how many orchestrations of a bulk rewind the command remembers.
const maxWatched = 1000

// watchJob implements [many].watchJob. What selects the failed runs does not select them after their rewind, so only
// their IDs tell them from other parked runs.
func (r rewind) watchJob(ctx context.Context, f client.Filter) func(client.Job) error {
	page, err := readPage(ctx, r.c, f, maxWatched, nil)
	matched := make(map[history.InstanceID]bool)
	for _, in := range page.Instances {
		matched[in.ID] = true
	}
	return func(job client.Job) error {
		if job.Skipped > 0 && f.WaitsFor == "" && !job.HasPoint() {
			r.p.Note("a child that was left to its parent may stay failed; when the parents have ended, list what is still failed:\n  %s %s", r.p.Hint(r.c, "list"), filterText(job.Filter))
		}
		if job.Done == 0 {
			return nil
		}
		if err == nil {
			err = r.reportParked(ctx, job, matched)
		}
		if err != nil && !errors.Is(err, cli.ErrNeedsDecision) { // the job is done, so a script must not repeat it
			r.p.Note("could not count the orchestrations that need a decision: %v", err)
			return nil
		}
		return err
	}
}

// counted puts a number before the words that fit it.
func counted(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// reportParked says how many orchestrations have parked since a job began. If it has matched any of them, the error
// is [cli.ErrNeedsDecision].
func (r rewind) reportParked(ctx context.Context, job client.Job, matched map[history.InstanceID]bool) error {
	inHub := client.Filter{Status: []history.Status{history.Running}, WaitsFor: history.WaitsForDecision.String(), Changed: client.Period{From: job.Created}}
	running := job.Filter
	running.Status, running.Changed, running.Completed, running.WaitsFor, running.Failure = inHub.Status, inHub.Changed, client.Period{}, "", ""
	parked := running
	parked.WaitsFor = inHub.WaitsFor

	count := func(ctx context.Context, f client.Filter) (int64, error) {
		page, err := readPage(ctx, r.c, f, maxWatched, nil)
		return int64(len(slices.DeleteFunc(page.Instances, func(in client.Instance) bool { return !matched[in.ID] }))), err
	}
	var open, own int64
	err := observe(ctx, r.patience, func(ctx context.Context) (done bool, err error) {
		if open, err = count(ctx, running); err == nil {
			own, err = count(ctx, parked)
		}
		return open == own, err
	})
	all, uncounted := r.c.Count(ctx, inHub)
	if err = errors.Join(err, uncounted); err != nil || r.patience == 0 {
		return err
	}
	choices := func(f client.Filter) string { return r.p.Hint(r.c, "rewind") + " " + filterText(f) + " --dry-run" }
	if open > own {
		r.p.Note("%s not ended, and may still need a decision; \"%s\" shows what holds them up", counted(open-own, "of them has", "of them have"), r.p.Hint(r.c, "now"))
	}
	if all > own {
		r.p.Note("%s parked since the job began, perhaps not because of it; see the choices:\n  %s",
			counted(all-own, "other, such as a sub-orchestration, has", "others, such as sub-orchestrations, have"), choices(inHub))
	}
	if own > 0 {
		return fmt.Errorf("%s %w; see the choices:\n%s", counted(own, "of them is parked, and", "of them are parked, and each"), cli.ErrNeedsDecision, choices(parked))
	}
	return nil
}
