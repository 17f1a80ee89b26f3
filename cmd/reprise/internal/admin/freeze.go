package admin

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func freezeCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "freeze",
		Short: "Accept no change, and wait until the running activities have ended",
		Long: `Accept no change, and wait until the running activities have ended. The command says what it waits for.

No activity starts and no timer fires. Clients can read; for a change, they are told to try again.
A backup of the frozen cluster has all that it has done, so a restore loses and repeats nothing.

The freeze lasts until "reprise cluster thaw": also after restarts, and if this command is
interrupted or times out. Run the command again to go on waiting.`,
		Example: `  reprise cluster freeze --timeout 5m && reprise backup --to /backups/orders --encrypt-to backup.pub`,
		Args:    cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		version, err := c.BeginFreeze(ctx)
		if err != nil {
			return err
		}
		if err := c.AwaitFreeze(ctx, version, noteWaits(p)); err != nil {
			if !errors.Is(err, client.ErrRefused) {
				p.Note(`the freeze goes on, and the cluster accepts no change; "reprise cluster thaw" ends it`)
			}
			return err
		}
		if t.Output == "json" {
			return p.PrintJSON(map[string]bool{"frozen": true})
		}
		cli.Printf(p.Stdout, "The cluster is frozen. Nothing runs until \"reprise cluster thaw\".\n")
		return nil
	})
	return cmd
}

func thawCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "thaw",
		Short: "Let a frozen cluster run again",
		Long: `Let a frozen cluster run again. Timers that have become due meanwhile fire at once.

Never thaw a cluster whose work a restored one has taken over: both would do it.`,
		Args: cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		before, err := c.Cluster(ctx)
		if err != nil {
			return err
		}
		if err := c.ThawCluster(ctx); err != nil { // also if this node has not heard of a freeze
			return err
		}
		if t.Output == "json" {
			return p.PrintJSON(map[string]bool{"frozen": false})
		}
		if before.Frozen || before.Freezing {
			cli.Printf(p.Stdout, "The cluster is thawed.\nDo not restore a backup from this freeze with --still-frozen.\n")
		} else {
			cli.Printf(p.Stdout, "The cluster is not frozen.\n")
		}
		printPause(p, before)
		return nil
	})
	return cmd
}

// printFreeze says that a cluster is frozen, or about to be.
func printFreeze(p *cli.Program, d client.Cluster) {
	switch {
	case d.Frozen:
		cli.Printf(p.Stdout, "\nThe cluster is FROZEN: it accepts no change, and nothing runs until \"reprise cluster thaw\".\nDo not thaw it if a restored cluster has taken over.\n")
	case d.Freezing:
		cli.Printf(p.Stdout, "\nThe cluster is FREEZING: it accepts no change. \"reprise cluster freeze\" says what still runs; \"reprise cluster thaw\" ends this.\n")
	}
}
