package instances

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/bulkrewind"
)

// RewindCommand returns "reprise rewind".
func RewindCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var m many
	change := client.Change{Action: history.Rewind}
	cmd := &cobra.Command{
		Use:   "rewind ID | rewind FILTERS",
		Short: "Run the failed activities of an orchestration again",
		Long: `Let an orchestration that has failed run on from before its failure. Results stay:
only the activities and sub-orchestrations that failed run again. Use it when the
reason for the failure is gone, for example after you have deployed a fix.

If a saga has undone steps, you must choose: --undone redo runs them again under new
keys. --undone keep keeps their results, after you have restored their effects by hand.
Do not redo a step that has a key of its own, such as the order number: the service
would ignore it as a duplicate.

The command does not wait for the end; "reprise wait" does.`,
		Args: m.orID(cli.OneID, cli.NoArguments),
	}
	t.Flags(cmd)
	m.flags(cmd)
	cmd.Flags().StringVar(&change.Reason, "reason", "", "why; the history shows it")
	undoneFlag(cmd, &change.Undone)
	repeats := cmd.Flags().Bool("allow-repeats", false, "rewind even if a step may act twice, such as a call of an entity whose answer is lost")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		if *repeats {
			change.Undone = change.Undone.AllowRepeats()
		}
		switch err := change.Undone.Validate(); {
		case err != nil:
			return cli.Usage("--undone: %w", err)
		case len(args) == 0:
			return m.change(ctx, p, c, &t, change)
		case m.dryRun:
			return previewOne(ctx, p, c, &t, args[0], change)
		}
		return c.RewindWith(ctx, history.InstanceID(args[0]), client.RewindOptions{Reason: change.Reason, Undone: change.Undone})
	})
	return cmd
}

func undoneFlag(cmd *cobra.Command, choice *history.Undone) {
	cmd.Flags().StringVar((*string)(choice), "undone", "", "the `choice` for steps that a saga has undone: redo or keep (default: refuse)")
}

// noteUndone says how many orchestrations of a bulk rewind have undone steps.
func noteUndone(p *cli.Program, n *bulkrewind.Result, choice history.Undone) {
	switch choice = choice.Choice(); {
	case n == nil || n.Undone == 0:
	case choice == "":
		p.Note("%d of them would be refused, because a saga has undone steps; choose with --undone redo or --undone keep", n.Undone)
	default:
		p.Note("%d of them have steps that a saga has undone; with --undone %s, %d of these would be refused", n.Undone, choice, n.Refused)
	}
}

// printEvent prints the line of an event. Before a rewind, it prints the steps that this has taken out of the history.
func printEvent(p *cli.Program, position int, e history.Event) error {
	note, err := e.Note()
	if err != nil {
		return err
	}
	line := func(position string, e history.Event, text string) {
		if err == nil {
			err = cli.Printf(p.Stdout, "%4s  %s  %s\n", position, cli.ShownTime(e.Time), text)
		}
	}
	const before = "before the rewind: "
	if note.MoreRemoved > 0 {
		line("-", e, fmt.Sprintf("%s%d steps for which there was no room", before, note.MoreRemoved))
	}
	for _, s := range note.Removed {
		if line("-", s.Event, before+history.Describe(s.Event)+cli.Suffix(", to undo ", s.Undoes)); s.Outcome != nil {
			line("-", *s.Outcome, before+history.Describe(*s.Outcome))
		}
	}
	line(fmt.Sprint(position), e, history.Describe(e)+cli.Suffix(" undone=", string(note.Undone)))
	return err
}
