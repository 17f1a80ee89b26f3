package instances

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/api"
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
		Short: "Take all work from a bad release of the workers",
		Long: `Take all work from a release of the workers, also from those that connect later.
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
		release, op, state := history.ReleaseName(args[0]), api.WithdrawRelease, "is withdrawn: its workers get no work, and its runs wait for --move or --undo. Runs that began under old rules move at once"
		if undo {
			op, state = api.ReadmitRelease, "is not withdrawn"
		} else if move {
			op, state = api.MoveRuns, "is withdrawn, and other releases take its runs"
		}
		if _, err := client.Do(ctx, c, op, api.ReleaseName{Release: release}); err != nil {
			return err
		}
		if t.Output == "json" {
			return p.PrintJSON(map[string]any{"release": release, "withdrawn": !undo})
		}
		return cli.Printf(p.Stdout, "The release %s %s.\n", release, state)
	})
	return cmd
}
