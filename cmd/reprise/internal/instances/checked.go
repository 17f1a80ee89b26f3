package instances

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
)

// CheckedCommand returns "reprise checked".
func CheckedCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var text string
	var until time.Time
	cmd := &cobra.Command{
		Use:   "checked ID --until TIME",
		Short: "Dismiss the steps to check that you have dealt with",
		Long: `Dismiss the steps to check of an open or ended orchestration, and delete the earlier executions
that were kept for them. Steps that were listed after --until stay. "reprise why" prints this
command with the time of the newest step.`,
		Example: "  reprise checked order-7 --until 2026-03-01T09:30:00.123Z",
		Args: func(cmd *cobra.Command, args []string) (err error) {
			if err := cli.OneID(cmd, args); err != nil {
				return err
			}
			if text == "" {
				return cli.Usage(`--until is missing; "reprise why" prints the command with the time of the newest step`)
			}
			if until, err = parse.Time(text, time.Local); err != nil {
				return cli.Usage("--until: %v", err)
			}
			return nil
		},
	}
	t.Flags(cmd)
	cmd.Flags().StringVar(&text, "until", "", "`TIME` at which the newest step was listed that you have checked")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		id := history.InstanceID(args[0])
		before, err := c.Status(ctx, id)
		if err != nil {
			return err
		}
		if err := c.DismissChecks(ctx, id, until); err != nil {
			return err
		}
		var dismissed, left int64
		for _, step := range before.ToCheck {
			if step.Time.After(until) {
				left += max(step.More, 1)
			} else {
				dismissed += max(step.More, 1)
			}
		}
		if t.Output == "json" {
			return p.PrintJSON(map[string]int64{"dismissed": dismissed, "left": left})
		}
		return cli.Printf(p.Stdout, "dismissed %d, %d left to check\n", dismissed, left)
	})
	return cmd
}
