package instances

import (
	"cmp"
	"context"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// CodeCommand returns "reprise code".
func CodeCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "code",
		Short: "Show which orchestrators and versions are still in use",
		Long: `Count the orchestrations of the task hub that have not ended, by name and version.
PARKED counts those of them that wait for code. WORKERS counts the connected workers
that run them, if there are any. EDITIONS says which editions have open runs; it
appears once a run has edition 2. SCHEDULES counts the schedules that will start it,
if there are any.

If a name has too many instances to read each, its counts begin with "at least". Then
it may also have versions that are not shown.`,
		Example: "  reprise code\n  reprise code --task-hub shop",
		Args:    cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		uses, err := c.CodeInUse(ctx)
		if err != nil {
			return err
		}
		if t.Output == "json" {
			return p.PrintJSON(append([]history.CodeUse{}, uses...)) // not null
		}
		return printCodeUses(p, uses)
	})
	return cmd
}

func printCodeUses(p *cli.Program, uses []history.CodeUse) error {
	if len(uses) == 0 {
		p.Note("the task hub has no open orchestrations")
		return nil
	}
	if slices.ContainsFunc(uses, func(u history.CodeUse) bool { return u.AtLeast }) {
		p.Note("not all instances were read, so versions may be missing; before you remove one, run: reprise count --status pending,running,suspended --name NAME --version VERSION")
	}
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	header, withWorkers := cli.Layout("NAME\tVERSION\tOPEN\tPARKED"), slices.ContainsFunc(uses, func(u history.CodeUse) bool { return u.Workers > 0 })
	if withWorkers {
		header += "\tWORKERS"
	}
	withEditions := slices.ContainsFunc(uses, func(u history.CodeUse) bool { return u.Edition2 > 0 })
	if withEditions {
		header += "\tEDITIONS"
	}
	withSchedules := slices.ContainsFunc(uses, func(u history.CodeUse) bool { return u.Schedules > 0 })
	if withSchedules {
		header += "\tSCHEDULES"
	}
	cli.Printf(w, "%s\n", header)
	for _, u := range uses {
		cli.Printf(w, "%s\t%s\t%s\t%s", u.Name, cmp.Or(u.Version, "-"), boundedCount(u.Open, u.AtLeast), boundedCount(u.Parked, u.AtLeast))
		if withWorkers {
			cli.Printf(w, "\t%d", u.Workers)
		}
		if withEditions {
			cli.Printf(w, "\t%s", cmp.Or(u.Editions(), "-"))
		}
		if withSchedules {
			cli.Printf(w, "\t%d", u.Schedules)
		}
		cli.Printf(w, "\n")
	}
	return w.Flush()
}
