package instances

import (
	"context"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/fleet"
)

// ReleasesCommand returns "reprise releases".
func ReleasesCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "releases",
		Short: "Compare the releases of the workers, and show the canary",
		Long: `Show each release of the workers of the task hub. OPEN counts the open runs that are
on it. FAILURES says how many of its newest runs have failed, are parked because of
their code, or have a step that keeps failing. With a canary, only runs count that
began since it got its share.
The row "(others)" sums up nodes, and releases whose workers have left and that keep no runs.`,
		Example: "  reprise releases",
		Args:    cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		r, err := c.Releases(ctx)
		switch {
		case err != nil:
			return err
		case t.Output == "json":
			return p.PrintJSON(r)
		case len(r.All) == 0:
			p.Note("the task hub has no workers")
			return nil
		}
		if warning := fleet.Misnamed(r); warning != "" {
			p.Note("%s", warning)
		}
		w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
		cli.Printf(w, "%s\n\nRELEASE\tWORKERS\tOPEN\tFAILURES\tSWITCH OFF\n", fleet.CanaryState(r.Canary))
		for _, row := range fleet.Rows(r) {
			cli.Printf(w, "%s\t%d\t%s\t%s\t%s\n", row.Name, row.Workers, boundedCount(row.Open, r.AtLeast), row.Failures, row.SwitchOff)
		}
		if err := w.Flush(); err != nil {
			return err
		}
		withdrawn := slices.ContainsFunc(r.All, func(u history.ReleaseUse) bool { return u.Release == r.Canary.Release && u.Withdrawn })
		if !r.Canary.Stopped.IsZero() && !withdrawn {
			p.Note("%q keeps its open runs; to take all work from it, run: %s", r.Canary.Release, p.Hint(c, "withdraw", r.Canary.Release))
		}
		return nil
	})
	return cmd
}

// CanaryCommand returns "reprise canary".
func CanaryCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var canary history.Canary
	var end, autoStop bool
	cmd := &cobra.Command{
		Use:   "canary {RELEASE PERCENT | --end}",
		Short: "Give a release of the workers a share of the new runs",
		Long: `Give a release of the workers a share of the new runs of the task hub, or change that
share. RELEASE is the name that worker.WithProgram gives it, or else the one that
"reprise releases" shows. Set the canary before you start its workers.

While there is a canary, even with 0 percent, a run stays with the release that began
it. After --end, each release takes any run that fits it.`,
		Example: "  reprise canary v2 10\n  reprise canary v2 100\n  reprise canary --end",
		Args: func(_ *cobra.Command, args []string) (err error) {
			if end && len(args) == 0 {
				return nil
			}
			if end || len(args) != 2 {
				return cli.Usage(`want a release and a percentage, or only --end; "reprise releases" shows the canary`)
			}
			canary.Release = args[0]
			if canary.Percent, err = fleet.ParseShare(args[1]); err == nil {
				err = canary.Check()
			}
			if err != nil {
				return cli.Usage("%v", err)
			}
			return nil
		},
	}
	t.Flags(cmd)
	cmd.Flags().BoolVar(&end, "end", false, "end the canary")
	cmd.Flags().BoolVar(&autoStop, "auto-stop", true, "set the share to 0 if the release fails clearly more often than the others; a change of the share keeps this choice")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) (err error) {
		request := api.CanaryParams{Release: canary.Release, Percent: canary.Percent}
		if cmd.Flags().Changed("auto-stop") {
			request.AutoStop = &autoStop
		}
		var change api.CanaryChange
		if end {
			err = c.EndCanary(ctx)
		} else {
			change, err = client.Do(ctx, c, api.SetCanary, request)
		}
		if err != nil {
			return err
		}
		if change.Warning != "" {
			p.Note("%s", change.Warning)
		}
		if t.Output != "json" {
			return cli.Printf(p.Stdout, "%s\n", fleet.CanaryState(change.Canary))
		}
		r, err := c.Releases(ctx)
		if err != nil {
			return err
		}
		r.Canary = change.Canary // the node that was read may not have heard of the change yet
		return p.PrintJSON(r)
	})
	return cmd
}
