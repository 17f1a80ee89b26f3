package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
)

func (p *program) compactCommand() *cobra.Command {
	var t target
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
	t.flags(cmd)
	cmd.RunE = t.asks(func(ctx context.Context, c *client.Client, _ []string) error {
		d, err := c.Cluster(ctx)
		if err != nil {
			return err
		}
		var failed []error
		results := map[string]client.Compacted{}
		for _, node := range d.Nodes {
			printf(cmd.ErrOrStderr(), "compacting %s\n", node.Name)
			done, err := c.CompactNode(ctx, node.Name)
			if err != nil {
				failed = append(failed, err)
				continue
			}
			results[node.Name] = done
			if t.output != "json" {
				printf(p.stdout, "%s: %d bytes, before %d\n", node.Name, done.After, done.Before)
			}
		}
		if t.output == "json" {
			failed = append(failed, p.printJSON(results))
		}
		return errors.Join(failed...)
	})
	return cmd
}
