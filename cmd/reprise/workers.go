package main

import (
	"cmp"
	"context"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func (p *program) workersCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "workers",
		Short: "Show which workers are connected",
		Long: `List the programs that run code of the task hub with a Durable Task SDK.

ORCHESTRATORS, ACTIVITIES and ENTITIES say how many work items a worker has now, and
how many it takes at a time. A worker that has items and an old LAST ANSWER is frozen,
or its activities take long. A disconnected worker is listed while it may still answer.
RUNS is shortened; --output json has all names.`,
		Example: "  reprise workers\n  reprise workers --task-hub shop -o json",
		Args:    cobra.NoArgs,
	}
	t.flags(cmd)
	cmd.RunE = t.asks(func(ctx context.Context, c *client.Client, _ []string) error {
		workers, err := c.Workers(ctx)
		if err != nil {
			return err
		}
		if t.output == "json" {
			return p.printJSON(workersJSON(workers))
		}
		return p.printWorkers(workers)
	})
	return cmd
}

// workerJSON is a worker for programs.
type workerJSON struct {
	ID            string    `json:"id"`
	Name          string    `json:"name"`
	Agent         string    `json:"agent"`
	Node          string    `json:"node"`
	Connected     time.Time `json:"connected"`
	Answered      time.Time `json:"answered,omitzero"`
	Disconnected  time.Time `json:"disconnected,omitzero"`
	Filtered      bool      `json:"filtered"`
	Orchestrators workJSON  `json:"orchestrators"`
	Activities    workJSON  `json:"activities"`
	Entities      workJSON  `json:"entities"`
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
		all = append(all, workerJSON{
			w.ID, w.Name, w.Agent, w.Node, w.Connected, w.Answered, w.Disconnected, w.Filter != nil,
			work[history.OrchestratorWork], work[history.ActivityWork], work[history.EntityWork],
		})
	}
	return all
}

func (p *program) printWorkers(workers []history.Worker) error {
	if len(workers) == 0 {
		p.note("no worker of the task hub is connected")
		return nil
	}
	table := tabwriter.NewWriter(p.stdout, 0, 0, 2, ' ', 0)
	printf(table, "NAME\tNODE\tSDK\tCONNECTED\tLAST ANSWER\tORCHESTRATORS\tACTIVITIES\tENTITIES\tRUNS\n")
	for _, w := range workers {
		connected := shownTime(w.Connected)
		if !w.Disconnected.IsZero() {
			connected = "disconnected " + shownTime(w.Disconnected)
		}
		printf(table, "%s\t%s\t%s\t%s\t%s\t", w.Name, w.Node, cmp.Or(w.Agent, "-"), connected, shownTime(w.Answered))
		for kind, running := range w.Running {
			printf(table, "%d/%d\t", running, w.Limits[kind])
		}
		printf(table, "%s\n", history.Shorten(w.Runs(), shownBytes))
	}
	return table.Flush()
}
