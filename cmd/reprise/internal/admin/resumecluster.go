package admin

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// beforeResume is what an operator can do about lost messages.
const beforeResume = `A paused cluster takes no messages. So first hold each affected run with "reprise suspend ID".
Then resume the cluster, send the messages again, and resume those runs.
A timer that is due comes before these messages. If a run must not act on it, terminate the run instead.`

// lostMessages says what a restored cluster lacks, and what to do about it.
func lostMessages(since time.Time, paused bool) cli.Layout {
	text := cli.Sprintf(`Starts, events, updates and signals that were acknowledged after %s are lost,
unless an outbox delivers them again. Runs will act without them: a canceled subscription bills again.
`, writtenAt(since))
	if !paused {
		return text + "Send them again. To hold the affected runs first, restore without --resume."
	}
	return text + beforeResume
}

func resumeClusterCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var consent cli.Confirmation
	cmd := &cobra.Command{
		Use:   "resume",
		Short: "Let a restored cluster run",
		Long: `Let a restored cluster run. Its activities run, and its timers and
schedules fire, also those that have become due meanwhile. This cannot be undone.

Make sure that the old cluster does not run any more: it would do the same work a second time.

Starts, events, updates and signals that were acknowledged after the backup are lost, and runs will
act without them. "reprise cluster" shows the time of the backup.

` + beforeResume,
		Args: cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.Flags().BoolVar(&consent.Yes, "yes", false, "do not ask on a terminal")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		d, err := c.Cluster(ctx)
		if err == nil && d.Paused && !d.LostSince.IsZero() {
			cli.Printf(p.Stderr, "%s\n", lostMessages(d.LostSince, true))
			if cli.IsTerminal(p.Stdin) && cli.ShowsOnTerminal(p.Stderr) { // a script has decided already
				err = consent.Ask(ctx, p, "resume cluster %s without these messages", d.ID)
			}
		}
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
	if d.Paused && !d.LostSince.IsZero() {
		cli.Printf(p.Stdout, "%s\n", lostMessages(d.LostSince, true))
	}
}
