package admin

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func createClusterCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var nodes int
	cmd := &cobra.Command{
		Use:   "create --nodes N",
		Short: "Make empty nodes create a cluster",
		Long: `Make nodes that were started without --bootstrap-expect create a cluster.
Such nodes never do that by themselves, so one command line fits them at all times.

The command waits until --nodes nodes have met, and all addresses that they join have
answered. With --timeout, it also waits for the first node to start. If the nodes have a
cluster, it changes nothing and succeeds.

Give the number of all nodes. Then nodes that have lost their disks cannot become a second
cluster while the others are down.`,
		Args: cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.Flags().IntVar(&nodes, "nodes", 0, "`number` of nodes to wait for")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		if nodes < 1 {
			return cli.Usage("give the number of nodes to wait for, such as --nodes 3")
		}
		done, err := c.CreateCluster(ctx, nodes, func(reason string) { cli.Printf(p.Stderr, "waiting: %s\n", reason) })
		switch {
		case err != nil:
			return err
		case t.Output == "json":
			return p.PrintJSON(done)
		case done.Created:
			cli.Printf(p.Stdout, "Created cluster %s.\n", done.ClusterID)
		default:
			cli.Printf(p.Stdout, "Cluster %s exists.\n", done.ClusterID)
		}
		return nil
	})
	return cmd
}
