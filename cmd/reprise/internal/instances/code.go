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
that run them, if there are any. OLD RULES counts the runs that began under old rules,
if there are any; keep the code that only they need until they have ended or continued
as new. SCHEDULES counts the schedules that will start it, if there are any.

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
			return p.PrintJSON(codeUsesJSON(uses))
		}
		return printCodeUses(p, uses)
	})
	return cmd
}

// codeUseJSON is a name and a version for programs.
type codeUseJSON struct {
	history.CodeUse
	OldRules int64 `json:"oldRules,omitempty"`
}

func codeUsesJSON(uses []history.CodeUse) []codeUseJSON {
	all := []codeUseJSON{} // not null
	for _, u := range uses {
		all = append(all, codeUseJSON{u, u.OldRules()})
	}
	return all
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
	withOldRules := slices.ContainsFunc(uses, func(u history.CodeUse) bool { return u.OldRules() > 0 })
	if withOldRules {
		header += "\tOLD RULES"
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
		if withOldRules {
			cli.Printf(w, "\t%s", boundedCount(u.OldRules(), u.AtLeast))
		}
		if withSchedules {
			cli.Printf(w, "\t%d", u.Schedules)
		}
		cli.Printf(w, "\n")
	}
	return w.Flush()
}
