package instances

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// WaitCommand returns "reprise wait".
func WaitCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "wait ID",
		Short: "Wait for the end of an instance, and print its output as JSON",
		Args:  cli.OneID,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		return printOutcome(ctx, p, c, history.InstanceID(args[0]))
	})
	return cmd
}
