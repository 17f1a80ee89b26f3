package instances

import (
	"cmp"
	"context"
	"errors"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/fleet"
)

// WorkersCommand returns "reprise workers".
func WorkersCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "workers",
		Short: "Show which workers are connected",
		Long: `List the programs that run code of the task hub, with a package of Reprise or with a Durable Task SDK.

ORCHESTRATORS, ACTIVITIES and ENTITIES say how much work a worker has now, and how much
it takes at a time. The names that it runs are shortened; --output json has all.

Workers with a package of Reprise are summed up by release and labels at the end. One that
is "withholding" has names that have not passed preflight. In one that is "blocked", the
main loop of a program in TypeScript or Python does not answer.

A worker of an SDK that has work and an old LAST ANSWER is frozen, or its activities
take long. If it has disconnected, it is listed while it may still answer.`,
		Example: "  reprise workers\n  reprise workers --task-hub shop -o json",
		Args:    cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		workers, err := c.Workers(ctx)
		if err != nil {
			return err
		}
		if t.Output == "json" {
			return p.PrintJSON(workersJSON(workers))
		}
		return PrintWorkers(p, workers)
	})
	return cmd
}

// workerJSON is a worker for programs.
type workerJSON struct {
	ID            string        `json:"id"`
	Name          string        `json:"name"`
	Agent         string        `json:"agent"`
	Node          string        `json:"node"`
	Connected     time.Time     `json:"connected"`
	Answered      time.Time     `json:"answered,omitzero"`
	Disconnected  time.Time     `json:"disconnected,omitzero"`
	Filtered      bool          `json:"filtered"`
	Orchestrators workJSON      `json:"orchestrators"`
	Activities    workJSON      `json:"activities"`
	Entities      workJSON      `json:"entities"`
	Go            *goWorkerJSON `json:"go,omitempty"`
}

// goWorkerJSON is what only a Go worker has.
type goWorkerJSON struct {
	Process  string            `json:"process"`
	Program  string            `json:"program"`
	Reprise  string            `json:"reprise"`
	State    string            `json:"state"`
	Labels   map[string]string `json:"labels,omitempty"`
	Withheld map[string]string `json:"withheld,omitempty"`
}

// workJSON is one kind of a worker's work.
type workJSON struct {
	Running int                 `json:"running"`
	Limit   int                 `json:"limit"`
	Names   map[string][]string `json:"names,omitempty"` // with their versions
}

func workersJSON(workers []history.Worker) []workerJSON {
	all := []workerJSON{} // not null
	for _, w := range workers {
		var work [history.WorkKinds]workJSON
		for kind, names := range cmp.Or(w.Filter, &history.WorkFilter{}) {
			work[kind] = workJSON{w.Running[kind], w.Limits[kind], map[string][]string{}}
			for name, versions := range names {
				work[kind].Names[name] = append([]string{}, versions...)
			}
		}
		var inGo *goWorkerJSON
		if g := w.Go; g != nil {
			inGo = &goWorkerJSON{g.Process, g.Program, g.Release, fleet.State(w), g.Labels, g.Withheld}
			for kind, names := range w.Names {
				if history.WorkKind(kind) == history.OrchestratorWork {
					names = builtin.Without(names)
				}
				for _, name := range names {
					if work[kind].Names[name] = []string{}; history.WorkKind(kind) == history.OrchestratorWork {
						work[kind].Names[name] = append([]string{}, g.VersionsOf(name)...)
					}
				}
			}
		}
		all = append(all, workerJSON{
			w.ID, w.Name, w.Agent, w.Node, w.Connected, w.Answered, w.Disconnected, w.Filter != nil || w.Go != nil,
			work[history.OrchestratorWork], work[history.ActivityWork], work[history.EntityWork], inGo,
		})
	}
	return all
}

// PrintWorkers prints the table of "reprise workers".
func PrintWorkers(p *cli.Program, workers []history.Worker) error {
	if len(workers) == 0 {
		p.Note("no worker of the task hub is connected")
		return nil
	}
	releases, others := fleet.Of(workers)
	switch {
	case len(releases) == 0:
		return printSDKWorkers(p, others)
	case len(others) == 0:
		return printGoWorkers(p, releases)
	}
	return errors.Join(printSDKWorkers(p, others), cli.Printf(p.Stdout, "\n"), printGoWorkers(p, releases))
}

// printGoWorkers prints the sums last, where they stay in sight below hundreds of workers.
func printGoWorkers(p *cli.Program, releases []*fleet.Release) error {
	table := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(table, "NAME\tNODE\tRELEASE\tSTATE\tCONNECTED\tORCHESTRATORS\tACTIVITIES\tENTITIES\tLABELS\n")
	var sums cli.Layout
	for _, r := range releases {
		for _, w := range r.Workers {
			cli.Printf(table, "%s\t%s\t%s\t%s\t%s\t", w.Name, w.Node, r.Name, fleet.State(w), cli.ShownTime(w.Connected))
			for kind, running := range w.Running {
				cli.Printf(table, "%d/%d\t", running, w.Limits[kind])
			}
			cli.Printf(table, "%s\n", history.Shorten(cmp.Or(r.Labels, "-"), cli.ShownBytes))
		}
		sums += cli.Sprintf("\nWorkers: %s\n  Reprise     %s\n  Activities  %d/%d\n  Runs        %s\n", r.String(), cmp.Or(r.Reprise, "-"),
			r.Running[history.ActivityWork], r.Limits[history.ActivityWork], history.Shorten(r.Runs, 5*cli.ShownBytes))
		for _, withheld := range r.Withheld {
			sums += cli.Sprintf("  Withheld    %s\n", withheld)
		}
	}
	return errors.Join(table.Flush(), cli.Printf(p.Stdout, "%s", sums))
}

func printSDKWorkers(p *cli.Program, workers []history.Worker) error {
	table := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(table, "NAME\tNODE\tSDK\tCONNECTED\tLAST ANSWER\tORCHESTRATORS\tACTIVITIES\tENTITIES\tRUNS\n")
	for _, w := range workers {
		connected := cli.ShownTime(w.Connected)
		if !w.Disconnected.IsZero() {
			connected = "disconnected " + cli.ShownTime(w.Disconnected)
		}
		cli.Printf(table, "%s\t%s\t%s\t%s\t%s\t", w.Name, w.Node, cmp.Or(w.Agent, "-"), connected, cli.ShownTime(w.Answered))
		for kind, running := range w.Running {
			cli.Printf(table, "%d/%d\t", running, w.Limits[kind])
		}
		cli.Printf(table, "%s\n", history.Shorten(w.Runs(), cli.ShownBytes))
	}
	return table.Flush()
}
