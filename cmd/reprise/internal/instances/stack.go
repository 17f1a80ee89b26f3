package instances

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// StackCommand returns "reprise stack".
func StackCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "stack ID",
		Short: "Show the lines of code at which an orchestration waits",
		Long: `Show the lines of code at which an orchestration and its coroutines wait.

A node or a worker with the code answers, as for a query. Nothing changes.
Workers of other SDKs cannot answer.`,
		Example: "  reprise stack order-42",
		Args:    cli.OneID,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		stack, err := c.Stack(ctx, history.InstanceID(args[0]))
		switch {
		case err != nil:
			return err
		case t.Output == "json":
			return p.PrintJSON(stack)
		case len(stack.Coroutines) == 0:
			p.Note("%q has ended, so its code waits nowhere", args[0])
		}
		var text cli.Layout
		for i, c := range stack.Coroutines {
			switch in := cmp.Or(c.WaitsIn, "line to begin"); {
			case i == 0:
				text += cli.Sprintf("The orchestrator waits in %s\n", in)
			case c.Count == 1:
				text += cli.Sprintf("\nA coroutine waits in %s\n", in)
			default:
				text += cli.Sprintf("\n%d coroutines wait in %s\n", c.Count, in)
			}
			for _, f := range c.Frames {
				text += cli.Sprintf("  %s\n      %s:%d\n", f.Function, f.File, f.Line)
			}
		}
		if stack.More > 0 {
			text += cli.Sprintf("\nCoroutines that are not shown: %d\n", stack.More)
		}
		return cli.Printf(p.Stdout, "%s", text)
	})
	return cmd
}
