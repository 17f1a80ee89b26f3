package instances

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

// WhyCommand returns "reprise why".
func WhyCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "why ID",
		Short: "Explain why an instance does not move, and what to do",
		Long: `Explain why an orchestration or an entity does not move, and what to do.

The answer follows sub-orchestrations, entities and locks to a cause that you can act on.
If an instance waits for several things, it follows the one that most likely needs you.
For a run that has failed or needs a decision, it shows the plan of the rewind.`,
		Example: "  reprise why order-42\n  reprise why @account@bob",
		Args:    cobra.ExactArgs(1),
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		answer, err := c.Why(ctx, history.InstanceID(args[0]))
		if err != nil {
			return err
		}
		if t.Output == "json" {
			return p.PrintJSON(answer)
		}
		var text cli.Layout
		for _, sentence := range answer.Sentences {
			text += cli.Sprintf("%s\n", cli.Indented(sentence, "  "))
		}
		if plan := answer.Plan; plan != nil && plan.Stage == history.PlanProposed && len(plan.Steps) > 0 {
			text += "\nThis is the plan of a rewind without choices. A choice changes it; add --dry-run to see how."
		}
		if text += planText(history.InstanceID(args[0]), answer.Plan); len(answer.Advice) > 0 {
			text += "\nWhat to do:\n"
		}
		for _, a := range answer.Advice {
			if a.Command == nil {
				text += cli.Sprintf("* %s\n", a.Text)
			} else {
				text += cli.Sprintf("* %s:\n    %s\n", a.Text, shell.Join(AddFlags(a.Command, p.Connection)))
			}
		}
		return cli.Printf(p.Stdout, "%s", text)
	})
	return cmd
}

// AddFlags adds flags to a command, before its "--" if it has one.
func AddFlags(command, flags []string) []string {
	at := slices.Index(command, "--")
	if at > 0 && command[at-1] == "--task-hub" { // it is the name of a task hub
		return slices.Concat(command[:at+1], AddFlags(command[at+1:], flags))
	}
	if at < 0 {
		at = len(command)
	}
	return slices.Concat(command[:at], flags, command[at:])
}
