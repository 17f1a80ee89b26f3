package instances

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// WithdrawCommand returns "reprise withdraw".
func WithdrawCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var undo, move bool
	cmd := &cobra.Command{
		Use:   "withdraw RELEASE",
		Short: "Take all work from a bad release of the Go workers",
		Long: `Take all work from a release of the Go workers, also from those that connect later.
Running attempts may finish.
If it is the canary, it loses its share, and you can end or replace it at once.

Its runs wait, also after a rewind, until you use --move or --undo.

--move lets other releases take these runs. A pending call keeps its input, so check first
that they read it in the same way. After a move, runs ignore the fields of new messages
that only this release declares.

--undo lets the release take work again. While its runs wait, it must be the canary, so
that they stay with it: run "reprise canary RELEASE 0" first.

Runs that began under old rules do not wait, but move at once.`,
		Example: "  reprise withdraw v2\n  reprise withdraw v2 --move\n  reprise withdraw v2 --undo",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || history.ReleaseName(args[0]) == "" {
				return cli.Usage(`want the name of one release; "reprise releases" shows them`)
			}
			if undo && move {
				return cli.Usage("use either --move or --undo")
			}
			return nil
		},
	}
	t.Flags(cmd)
	cmd.Flags().BoolVar(&undo, "undo", false, "let the release take work again")
	cmd.Flags().BoolVar(&move, "move", false, "also let other releases take all its runs")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		release, change, state := history.ReleaseName(args[0]), c.WithdrawRelease, "is withdrawn: its workers get no work, and its runs wait for --move or --undo. Runs that began under old rules move at once"
		if undo {
			change, state = c.ReadmitRelease, "is not withdrawn"
		} else if move {
			change, state = c.MoveRuns, "is withdrawn, and other releases take its runs"
		}
		known := (move || undo) && isWithdrawn(ctx, c, release) // then its workers are usually stopped
		if err := change(ctx, release); err != nil {
			return err
		}
		if workers, err := c.Workers(ctx); err != nil {
			p.Note("could not check the name of the release: %v", err)
		} else if !known && !slices.ContainsFunc(workers, func(w history.Worker) bool { return w.Go != nil && w.Go.ShortProgram() == release }) {
			p.Note(`no worker of release %q is connected; "reprise releases" shows the names`, release)
		}
		if t.Output == "json" {
			return p.PrintJSON(map[string]any{"release": release, "withdrawn": !undo})
		}
		return cli.Printf(p.Stdout, "The release %s %s.\n", release, state)
	})
	return cmd
}

// isWithdrawn is false if the cluster does not answer soon: a partition without a leader must not hold up the command.
func isWithdrawn(ctx context.Context, c *client.Client, release string) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	r, err := c.Releases(ctx)
	return err == nil && slices.ContainsFunc(r.All, func(u history.ReleaseUse) bool { return u.Release == release && u.Withdrawn })
}
