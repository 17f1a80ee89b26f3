package instances

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/settings"
	"github.com/reprise-run/reprise/timeline"
)

// TimelineCommand returns "reprise timeline".
func TimelineCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var q timeline.Query
	var execution string
	cmd := &cobra.Command{
		Use:   "timeline ID",
		Short: "Show when the steps of an instance ran, with their attempts",
		Long: `Show when the steps of an instance ran, with the attempts and back-offs of its activities.

If there are many steps, those with the same name share a row.
Pass the positions of such a row as --from and --to to divide it.`,
		Example: "  reprise timeline order-42\n  reprise timeline import-7 --from 2003 --to 4002",
		Args:    cli.OneID,
	}
	t.Flags(cmd)
	executionFlag(cmd, &execution)
	cmd.Flags().IntVar(&q.From, "from", 0, "only steps that begin at this `position` of the history or later")
	cmd.Flags().IntVar(&q.To, "to", 0, "only steps that begin at this `position` of the history or earlier")
	settings.MarkFilters(cmd.Flags(), "from", "to")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		if q.From < 0 || q.To != 0 && q.To < q.From {
			return cli.Usage("positions count from 1, and --to must not be less than --from")
		}
		answer, err := c.TimelineOf(ctx, history.InstanceID(args[0]), history.ExecutionID(execution), q)
		switch {
		case err != nil:
			return orNoExecution(err, execution)
		case t.Output == "json":
			return p.PrintJSON(answer)
		case len(answer.Rows) == 0:
			p.Note("found no steps; the history of %q has %d events", args[0], answer.Events)
			return nil
		}
		w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
		if err := cli.Printf(w, "%s", cli.Layout(timelineTable(answer))); err != nil {
			return err
		}
		return w.Flush()
	})
	return cmd
}

// timelineTable returns a timeline with tabs between its columns. Rows with a failure show their segments.
func timelineTable(t timeline.Timeline) string {
	var b strings.Builder
	line := func(position, step string, begin, end time.Time, state string) {
		cli.Printf(&b, "%s\t%s\t+%v\t%v\t%s\n", position, step, begin.Sub(t.Begin).Round(time.Millisecond), end.Sub(begin).Round(time.Millisecond), state)
	}
	b.WriteString("POSITION\tSTEP\tBEGAN\tTOOK\tSTATE\n")
	for _, r := range t.Rows {
		position, step, state := rowCells(r)
		line(position, step, r.Begin, r.End, state)
		if !slices.ContainsFunc(r.Segments, func(s timeline.Segment) bool { return s.Phase == timeline.Failed }) {
			continue
		}
		for _, s := range r.Segments {
			switch {
			case s.Phase == timeline.Failed:
				line("", segmentName(s), s.Begin, s.End, fmt.Sprintf("failed: %q", s.Error))
			case r.Count > 1:
			case s.Phase == timeline.Running:
				line("", segmentName(s), s.Begin, s.End, r.State)
			case s.End.Sub(s.Begin) >= time.Millisecond:
				line("", "", s.Begin, s.End, s.Phase)
			}
		}
	}
	var totals []string
	for _, total := range t.Totals {
		totals = append(totals, fmt.Sprintf("%s %v", total.Phase, total.Took.Round(time.Millisecond)))
	}
	if len(totals) > 0 {
		cli.Printf(&b, "\nAll steps together: %s\n", strings.Join(totals, ", "))
	}
	for _, r := range t.Slowest {
		position, step, _ := rowCells(r)
		cli.Printf(&b, "Slow: %s at position %s took %v\n", step, position, r.End.Sub(r.Begin).Round(time.Millisecond))
	}
	for _, r := range t.Retried {
		position, step, _ := rowCells(r)
		cli.Printf(&b, "Retried: %s at position %s had %d attempts\n", step, position, r.Attempts)
	}
	if more := t.RetriedSteps - len(t.Retried); more > 0 {
		cli.Printf(&b, "Retried: %d more\n", more)
	}
	return b.String()
}

func rowCells(r timeline.Row) (position, step, state string) {
	position, step, state = fmt.Sprint(r.From), r.Name, r.State
	if r.Kind != timeline.Timer && r.Kind != timeline.Mixed {
		step = r.Kind + " " + r.Name
	}
	if r.Target != "" && r.Kind != timeline.Lock {
		step += fmt.Sprintf(" (%s)", r.Target)
	}
	switch {
	case r.Count > 1:
		position, step = fmt.Sprintf("%d-%d", r.From, r.To), fmt.Sprintf("%s × %d", step, r.Count)
		if r.Failed > 0 {
			state += fmt.Sprintf(" (%d failed)", r.Failed)
		}
	case r.Task != history.NoID:
		step += fmt.Sprintf(" #%d", r.Task)
	}
	if state += cli.Suffix(", undoes ", r.Undoes); r.Kept {
		state += ", kept from before the rewind"
	}
	if r.OmittedAttempts > 0 {
		state += fmt.Sprintf(" (attempts not shown: %d)", r.OmittedAttempts)
	}
	if n := len(r.Segments); n > 0 && r.Count == 1 {
		state += cli.Suffix(", release ", r.Segments[n-1].Release)
	}
	return position, step, state
}

func segmentName(s timeline.Segment) string {
	switch {
	case s.Attempt == 0:
		return ""
	case s.Node == "":
		return fmt.Sprintf("  attempt %d", s.Attempt)
	}
	return fmt.Sprintf("  attempt %d on %s%s", s.Attempt, s.Node, cli.Suffix(", release ", s.Release))
}
