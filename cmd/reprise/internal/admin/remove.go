package admin

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func removeCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var force bool
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a node that will not come back",
		Long: `Remove a node that will not come back. The other nodes take over its replicas.

The command refuses to remove a node that is alive, or one whose data may be needed: as
long as a partition has no leader, its newest data may be on that node.

The name can be used again, with an empty data directory. A removed node that comes back
with its old data ends with an explanation.`,
		Args: cobra.ExactArgs(1),
	}
	t.Flags(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "also remove a node that is alive; it ends when other nodes have its replicas")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		if err := c.RemoveNode(ctx, args[0], force); err != nil {
			return err
		}
		cli.Printf(p.Stdout, "%s is removed. \"reprise cluster\" shows how other nodes take over its replicas.\n", args[0])
		return nil
	})
	return cmd
}
