package admin

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func compactCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "compact",
		Short: "Remove deleted data from the disks now",
		Long: `Remove deleted data from the disks of all nodes now. Without this command, the nodes do it
when they need the space.

The nodes work on meanwhile, one after the other, and use more of their disks. The command
fails if a node cannot be reached, because that one still has the data. Backups are not
changed, nor what was set aside in the directory raft/aside of a node.

The sizes are those of the folder "raft" in the data directory of a node. Beside it, the file "reserve"
has up to 256 MiB, so that a node with a full disk can start.`,
		Args: cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		d, err := c.Cluster(ctx)
		if err != nil {
			return err
		}
		var failed []error
		results := map[string]client.Compacted{}
		for _, node := range d.Nodes {
			cli.Printf(cmd.ErrOrStderr(), "compacting %s\n", node.Name)
			done, err := c.CompactNode(ctx, node.Name)
			if err != nil {
				failed = append(failed, err)
				continue
			}
			results[node.Name] = done
			if t.Output != "json" {
				cli.Printf(p.Stdout, "%s: %d bytes, before %d\n", node.Name, done.After, done.Before)
			}
		}
		if t.Output == "json" {
			failed = append(failed, p.PrintJSON(results))
		}
		return errors.Join(failed...)
	})
	return cmd
}
