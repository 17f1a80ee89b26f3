package instances

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/fleet"
)

// NowCommand returns "reprise now".
func NowCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "now",
		Short: "Show what needs you, grouped by cause",
		Long: `Show the instances and nodes that need a person, grouped by cause, the worst first.

Give the example of a group to "reprise why", and its filter to "reprise list". The command
is quick for any number of instances. If it could not check them all, it says so.

While an upgrade of the cluster is not finished, a notice says that.`,
		Example: "  reprise now\n  reprise now -o json",
		Args:    cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		var notice string
		var asking sync.WaitGroup // both calls wait for a node that hangs
		asking.Go(func() { notice = upgradeNotice(ctx, c) })
		o, err := c.Overview(ctx)
		if asking.Wait(); err != nil {
			return err
		}
		workers, err := c.Workers(ctx)
		if err != nil {
			return err
		}
		if t.Output == "json" {
			all := withGoWorkers(overviewJSON(o), workers)
			if notice != "" {
				all["notice"] = notice
			}
			return p.PrintJSON(all)
		}
		text := cli.Layout(overviewText(o))
		if summary := fleet.Summary(workers); summary != "" {
			text += cli.Sprintf("Workers: %s\n", summary)
		}
		if notice != "" {
			text += cli.Sprintf("\n%s\n", notice)
		}
		return cli.Printf(p.Stdout, "%s", text)
	})
	return cmd
}

// upgradeNotice says what holds until an upgrade is finished. It is empty afterwards, and for a caller who may not
// describe the cluster.
func upgradeNotice(ctx context.Context, c *client.Client) string {
	d, err := c.Cluster(ctx)
	if err != nil && !errors.Is(err, client.ErrDenied) { // the overview matters more
		return "Could not ask whether an upgrade is unfinished: " + err.Error()
	}
	return fleet.UpgradeNotice(d.NextFormatLevel, d.UpgradeWaitsFor)
}

// overviewJSON has filters as flags, and no nulls.
func overviewJSON(o history.Overview) map[string]any {
	type trouble struct {
		history.Trouble
		Filter string `json:"filter"`
	}
	troubles, byStatus := []trouble{}, map[string]int64{}
	for _, t := range o.Troubles {
		troubles = append(troubles, trouble{t, filterText(t.Filter)})
	}
	maps.Copy(byStatus, o.ByStatus)
	all := map[string]any{"byStatus": byStatus, "troubles": troubles, "moreTroubles": o.MoreTroubles, "waits": append([]history.WaitCount{}, o.Waits...)}
	if len(o.NodeProblems) > 0 {
		all["nodeProblems"] = o.NodeProblems
	}
	if len(o.LastHour) > 0 {
		all["lastHour"] = o.LastHour
	}
	return all
}

// withGoWorkers adds how many Go workers there are of each release and labels, if there are any.
func withGoWorkers(overview map[string]any, workers []history.Worker) map[string]any {
	type release struct {
		Program  string            `json:"program"`
		Labels   map[string]string `json:"labels,omitempty"`
		Workers  int               `json:"workers"`
		Stopping int               `json:"stopping"`
	}
	var all []release
	releases, _ := fleet.Of(workers)
	for _, r := range releases {
		all = append(all, release{r.Workers[0].Go.Program, r.Workers[0].Go.Labels, len(r.Workers), r.Stopping})
		overview["goWorkers"] = all
	}
	return overview
}

func overviewText(o history.Overview) string {
	var text strings.Builder
	switch {
	case len(o.NodeProblems) > 0:
		cli.Printf(&text, "The cluster needs you: %s. See \"reprise cluster\".\n\n", strings.Join(o.NodeProblems, "; "))
	case len(o.Troubles) == 0:
		text.WriteString("Nothing needs you.\n\n")
	}
	for _, t := range o.Troubles {
		cli.Printf(&text, "%s\n", troubleText(t))
	}
	if o.MoreTroubles > 0 {
		cli.Printf(&text, "Groups that are not shown: %d\n", o.MoreTroubles)
	}
	var statuses, waits, updates []string
	for _, status := range slices.Sorted(maps.Keys(o.ByStatus)) {
		statuses = append(statuses, fmt.Sprintf("%d %s", o.ByStatus[status], strings.ToLower(status)))
	}
	cli.Printf(&text, "Orchestrations: %s\n", cmp.Or(strings.Join(statuses, ", "), "none"))
	for _, w := range o.Waits {
		if w.OnlyAccepted() {
			updates = append(updates, fmt.Sprintf("%d × %s", w.Count, w.WaitsFor))
		} else {
			waits = append(waits, fmt.Sprintf("%d for %s", w.Count, w.WaitsFor))
		}
	}
	if len(waits) > 0 {
		cli.Printf(&text, "Waiting: %s\n", strings.Join(waits, ", "))
	}
	if len(updates) > 0 {
		cli.Printf(&text, "Accepting: %s\n", strings.Join(updates, ", "))
	}
	return text.String()
}

func troubleText(t history.Trouble) cli.Layout {
	text := cli.Sprintf("%s × %s\n", boundedCount(t.Count, t.AtLeast), t.Title)
	row := func(label, value string) {
		if value != "" {
			text += cli.Sprintf("  %-9s %s\n", label, value)
		}
	}
	if t.Recorded != t.Decided {
		row("Recorded", cmp.Or(t.Recorded, "nothing"))
		row("Decided", cmp.Or(t.Decided, "nothing"))
		row("At", t.Site)
	} else {
		row("Detail", strings.Join(strings.Fields(t.Detail), " "))
	}
	if !t.Oldest.IsZero() {
		row("Since", cli.ShownTime(t.Oldest))
	}
	row("Example", string(t.Example))
	switch {
	case history.UnhandledKind(t.Kind).Check() == nil:
		row("Next", fmt.Sprintf(`"reprise unhandled --kind %s" lists them, "reprise dismiss" deletes them`, t.Kind))
	case t.Kind == history.TroubleSchedule:
		row("Next", `"reprise schedule show" has its settings, "reprise schedule reset" gives it those of the code`)
	case t.Kind == history.TroubleCanary:
		row("Next", `"reprise releases" compares the releases`)
	case t.Exact:
		row("Filter", filterText(t.Filter))
	case !t.Entities:
		row("Among", filterText(t.Filter))
	}
	return text
}

func boundedCount(n int64, atLeast bool) string {
	if atLeast {
		return fmt.Sprintf("at least %d", n)
	}
	return fmt.Sprint(n)
}
