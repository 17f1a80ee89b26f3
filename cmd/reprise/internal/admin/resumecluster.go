package admin

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func resumeClusterCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "resume",
		Short: "Let a restored cluster run",
		Long: `Let a restored cluster run. Its activities run, and its timers and
schedules fire, also those that have become due meanwhile. This cannot be undone.

Make sure that the old cluster does not run any more: it would do the same work a second time.`,
		Args: cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		d, err := c.Cluster(ctx)
		if err == nil && d.Paused {
			err = c.ResumeCluster(ctx)
		}
		switch {
		case err != nil:
			return err
		case t.Output == "json":
			return p.PrintJSON(map[string]bool{"resumed": d.Paused})
		case d.Paused:
			cli.Printf(p.Stdout, "Cluster %s is resumed.\n", d.ID)
		default:
			cli.Printf(p.Stdout, "Cluster %s is not paused.\n", d.ID)
		}
		printFreeze(p, d)
		return nil
	})
	return cmd
}

// printPause says that a cluster is paused.
func printPause(p *cli.Program, d client.Cluster) {
	if d.Paused {
		cli.Printf(p.Stdout, "\nThe cluster is PAUSED: it was restored from a backup, and nothing runs until \"reprise cluster resume\".\n")
	}
}
