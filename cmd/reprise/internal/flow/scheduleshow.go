package flow

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/flowview"
	"github.com/reprise-run/reprise/internal/shell"
	"github.com/reprise-run/reprise/internal/units"
	"github.com/reprise-run/reprise/schedule"
)

// shownRuns is how many running orchestrations of a schedule are shown. [schedule.View] bounds the others.
const shownRuns = 10

// PrintSchedule shows a schedule to a reader in the zone here.
func PrintSchedule(p *cli.Program, v schedule.View, now time.Time, here *time.Location) error {
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	row := func(name, text string) {
		if text != "" {
			cli.Printf(w, "%s\t%s\n", name, text)
		}
	}
	s, zone := v.Spec, flowview.ZoneOf(v.Spec)
	row("Schedule", s.Name+cli.Suffix(": ", s.Description))
	row("Status", v.Status+cli.Because(v.Reason))
	row("Runs", targetText(s.Target))
	row("When", whenText(s))
	if !s.From.IsZero() {
		row("From", momentIn(s.From, zone))
	}
	if !s.Until.IsZero() {
		row("Until", momentIn(s.Until, zone))
	}
	row("Overlap", flowview.Overlap(s))
	row("Missed", flowview.Missed(s))
	row("Code", v.Declared.String())
	row("So far", countText(v))
	if err := w.Flush(); err != nil {
		return err
	}
	if len(v.Next) > 0 {
		cli.Printf(p.Stdout, "\n")
		if err := printNext(p, v, now, here); err != nil {
			return err
		}
	}
	if err := printRuns(p, v, now, zone); err != nil {
		return err
	}
	return printSkipped(p, v, zone)
}

// printNext shows the next times in the zone of the schedule, and in that of the reader if the clocks differ.
func printNext(p *cli.Program, v schedule.View, now time.Time, here *time.Location) error {
	if len(v.Next) == 0 {
		p.Note("schedule %q has no next time%s", v.Spec.Name, cli.Because(v.Reason))
		return nil
	}
	zone := flowview.ZoneOf(v.Spec)
	differs := slices.ContainsFunc(v.Next, func(t time.Time) bool {
		return t.In(zone).Format(time.DateTime) != t.In(here).Format(time.DateTime)
	})
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	row := func(next, yours, in string) {
		if cli.Printf(w, "%s", next); differs {
			cli.Printf(w, "\t%s", yours)
		}
		if v.Status != schedule.Paused {
			cli.Printf(w, "\t%s", in)
		}
		cli.Printf(w, "\n")
	}
	title := "NEXT"
	if v.Status == schedule.Paused {
		title = "NEXT, IF RESUMED"
	}
	row(title, "YOUR TIME", "IN")
	for _, t := range v.Next {
		row(momentIn(t, zone), momentIn(t, here), units.Duration(max(t.Sub(now), 0)))
	}
	return w.Flush()
}

// printRuns shows what runs and what has run, the newest first.
func printRuns(p *cli.Program, v schedule.View, now time.Time, zone *time.Location) error {
	running := slices.Clone(v.Running)
	slices.Reverse(running)
	running = running[:min(len(running), shownRuns)]
	if len(running)+len(v.Recent) == 0 {
		return nil
	}
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(w, "\nLAST RUNS\tRESULT\tTOOK\tID\tNOTE\n")
	for _, r := range slices.Concat(running, v.Recent) {
		took := "-"
		switch {
		case r.Instance.IsEntity(): // nobody waits for a signal
		case r.Ended.IsZero():
			took = units.Duration(max(now.Sub(r.Began), 0)) + " so far"
		default:
			took = units.Duration(r.Ended.Sub(r.Began))
		}
		cli.Printf(w, "%s\t%s\t%s\t%s\t%s\n", momentIn(r.Time, zone), r.Status, took, r.Instance, cli.OrDash(runNote(r)))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if more := len(v.Running) - len(running); more > 0 {
		cli.Printf(p.Stdout, "%d more are running.\n", more)
	}
	if v.Started > int64(len(v.Running)+len(v.Recent)) && v.Spec.Target.Orchestration != "" {
		cli.Printf(p.Stdout, "All runs: reprise list --parent %s\n", shell.Quote(string(schedule.EntityID(v.Spec.Name))))
	}
	return nil
}

// lateRun is how late a run must be for a note.
const lateRun = time.Minute

// runNote says what is special about a run.
func runNote(r schedule.Run) string {
	var notes []string
	switch late := r.Began.Sub(r.Time); {
	case r.Cause == schedule.Triggered:
		notes = append(notes, "triggered")
	case r.Cause == schedule.Backfilled, r.Cause == schedule.Reopened:
		notes = append(notes, r.Cause)
	case late >= lateRun:
		notes = append(notes, "started "+units.Duration(late)+" late")
	}
	if r.Failure != "" {
		notes = append(notes, cli.Shown([]byte(r.Failure)))
	}
	return strings.Join(notes, "; ")
}

// printSkipped shows the times at which nothing ran, and why.
func printSkipped(p *cli.Program, v schedule.View, zone *time.Location) error {
	if len(v.Skipped) == 0 {
		return nil
	}
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(w, "\nSKIPPED\tWHY\n")
	for _, s := range v.Skipped {
		times := ""
		if s.Count > 1 {
			times = fmt.Sprintf("%d times up to then: ", s.Count)
		}
		cli.Printf(w, "%s\t%s%s\n", momentIn(s.Time, zone), times, cli.Shown([]byte(s.Reason)))
	}
	return w.Flush()
}

func printSchedules(p *cli.Program, all []schedule.View) error {
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(w, "NAME\tSTATUS\tWHEN\tRUNS\tNEXT\tLAST RUN\n")
	for _, v := range all {
		next, last, zone := "-", "-", flowview.ZoneOf(v.Spec)
		if len(v.Next) > 0 && v.Status == schedule.Active {
			next = momentIn(v.Next[0], zone)
		}
		if runs := slices.Concat(lastOf(v.Running), v.Recent); len(runs) > 0 {
			last = momentIn(runs[0].Time, zone) + " " + runs[0].Status
		}
		what := cmp.Or(v.Spec.Target.Orchestration, string(v.Spec.Target.Entity)+" "+v.Spec.Target.Operation)
		cli.Printf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", v.Spec.Name, v.Status, cmp.Or(v.Spec.Cron, "every "+v.Spec.Every.String()), what, next, last)
	}
	return w.Flush()
}

// lastOf returns the last item, or nothing.
func lastOf[T any](all []T) []T { return all[max(len(all)-1, 0):] }

// targetText says what a schedule runs.
func targetText(t schedule.Target) string {
	text := t.Orchestration + cli.Suffix("@", t.Version)
	if t.Entity != "" {
		text = fmt.Sprintf("%s of %s", t.Operation, t.Entity)
	}
	if t.Template != "" {
		return text + " " + cli.Shown([]byte(t.Template))
	}
	if len(t.Input) > 0 {
		text += " " + cli.Shown(t.Input)
	}
	return text
}

// whenText says when a schedule runs.
func whenText(s schedule.Spec) string {
	text := s.Cron + " (" + cmp.Or(s.Zone, "UTC") + ")"
	if s.Every > 0 {
		text = "every " + s.Every.String() + cli.Suffix(" in ", s.Zone)
	}
	if s.Jitter > 0 {
		text += ", up to " + s.Jitter.String() + " later"
	}
	return text
}

// countText says how often a schedule has run: "312 runs, 4 failed; 2 times skipped".
func countText(v schedule.View) string {
	text := quantity(v.Started, "run")
	if v.Spec.Runs > 0 {
		text = fmt.Sprintf("%d of %s", v.Counted, quantity(v.Spec.Runs, "run"))
		if others := v.Started - v.Counted; others > 0 {
			text += fmt.Sprintf(" and %d by trigger or backfill", others)
		}
	}
	if v.Failed > 0 {
		text += fmt.Sprintf(", %d failed", v.Failed)
	}
	if v.SkippedCount > 0 {
		text += "; " + quantity(v.SkippedCount, "time") + " skipped"
	}
	if v.Waiting > 0 {
		text += "; " + quantity(v.Waiting, "time") + " still to run"
	}
	return text
}

// quantity writes "1 run" or "2 runs".
func quantity(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// momentIn writes a time as in a calendar.
func momentIn(t time.Time, zone *time.Location) string {
	t = t.In(zone)
	if t.Second() != 0 {
		return t.Format("Mon 2006-01-02 15:04:05 MST")
	}
	return t.Format("Mon 2006-01-02 15:04 MST")
}
