package admin

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/certs"
)

func removeCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var force, keep bool
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a node that will not come back",
		Long: `Remove a node that will not come back. The other nodes take over its replicas.

The command refuses to remove a node that is alive, or one whose data may be needed: as
long as a partition has no leader, its newest data may be on that node.

The certificate of a node may do everything, so the cluster refuses all certificates of this
name from now on. That also works for a node that was removed earlier. With --force, the
command first waits until the node has handed over its replicas.

With --keep-certificates, the node can join again with an empty data directory. If it comes
back with its old data, it ends with an explanation.`,
		Example: `  reprise cluster remove n2`,
		Args:    cobra.ExactArgs(1),
	}
	t.Flags(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "also remove a node that is alive; it ends when other nodes have its replicas")
	cmd.Flags().BoolVar(&keep, "keep-certificates", false, "let the certificates of the node stay valid, with full access")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		result := revokeResult{Node: args[0]}
		var err error
		if keep {
			err = c.RemoveNode(ctx, result.Node, force)
		} else {
			result, err = revokeNode(ctx, p, c, result.Node, force)
		}
		if err != nil {
			return err
		}
		also := ""
		if result.Revoked {
			also = ", and its certificates are revoked"
			defer p.Note("its host may still have the gossip key; " + certs.HelpPage + " shows how to rotate it")
		}
		return result.print(p, &t, result.Node+" is removed"+also+`. "reprise cluster" shows how other nodes take over its replicas.`)
	})
	return cmd
}
