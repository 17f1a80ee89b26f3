package instances

import (
	"context"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
	"github.com/reprise-run/reprise/internal/shell"
)

// JobCommand returns "reprise job".
func JobCommand(p *cli.Program) *cobra.Command {
	cmd := &cobra.Command{Use: "job", Short: "See and cancel bulk jobs, which change many orchestrations"}
	cmd.AddCommand(jobListCommand(p), jobShowCommand(p), jobCancelCommand(p))
	return cmd
}

func jobListCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{Use: "list", Short: "List the jobs of a task hub, newest first", Args: cli.NoArguments}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		all := []jobJSON{}
		w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
		cli.Printf(w, "ID\tACTION\tSTATUS\tCREATED\tMATCHED\tDONE\tSKIPPED\tFAILED\n")
		for job, err := range c.Jobs(ctx) {
			if err != nil {
				return err
			}
			all = append(all, jobJSONOf(job))
			cli.Printf(w, "%s\t%s\t%v\t%s\t%d\t%d\t%d\t%d\n", job.ID, job.Action, job.Status, cli.ShownTime(job.Created), job.Matched, job.Done, job.Skipped, job.Failed)
		}
		if t.Output == "json" {
			return p.PrintJSON(struct {
				Jobs []jobJSON `json:"jobs"`
			}{all})
		}
		return w.Flush()
	})
	return cmd
}

func jobShowCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{Use: "show ID", Short: "Show what a job does, and how far it is", Args: oneJob}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		job, err := c.Job(ctx, args[0])
		if err != nil {
			return err
		}
		if t.Output == "json" {
			return p.PrintJSON(jobJSONOf(job))
		}
		return printJob(p, job)
	})
	return cmd
}

func jobCancelCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use: "cancel ID", Short: "End a job; what it has changed stays changed", Args: oneJob,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error { return c.CancelJob(ctx, args[0]) })
	return cmd
}

func oneJob(_ *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return fmt.Errorf("want the ID of one job, got %q", args)
	}
	return nil
}

// jobJSON is a job for programs.
type jobJSON struct {
	ID        string    `json:"id"`
	Action    string    `json:"action"`
	Recursive bool      `json:"recursive,omitempty"`
	Event     string    `json:"event,omitempty"`
	NewIDs    bool      `json:"newIds,omitempty"`
	Filter    string    `json:"filter"` // as flags
	Reason    string    `json:"reason,omitempty"`
	Caller    string    `json:"caller,omitempty"`
	Status    string    `json:"status"`
	Created   time.Time `json:"createdTime"`
	Completed time.Time `json:"completedTime,omitzero"`
	Matched   int64     `json:"matched"`
	Done      int64     `json:"done"`
	Skipped   int64     `json:"skipped"`
	Failed    int64     `json:"failed"`
	Failures  []string  `json:"failures,omitempty"`
	Error     string    `json:"error,omitempty"`

	Undone history.Undone                       `json:"undone,omitempty"`
	Guard  *history.Guard                       `json:"guard,omitempty"`
	Plans  map[history.InstanceID]*history.Plan `json:"plans,omitempty"`
}

func jobJSONOf(j client.Job) jobJSON {
	return jobJSON{
		ID: j.ID, Action: string(j.Action), Recursive: j.Recursive, Event: j.Event, NewIDs: j.NewIDs,
		Filter: filterText(j.Filter), Reason: j.Reason, Caller: j.Caller,
		Status: j.Status.String(), Created: j.Created, Completed: j.Completed,
		Matched: j.Matched, Done: j.Done, Skipped: j.Skipped, Failed: j.Failed, Failures: j.Failures, Error: j.Error,
		Undone: j.Undone, Guard: j.Guard, Plans: j.Plans,
	}
}

func printJob(p *cli.Program, j client.Job) error {
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	row := func(name, text string) {
		if text != "" {
			cli.Printf(w, "%s\t%s\n", name, cli.Indented(text, "\t"))
		}
	}
	action := string(j.Action) + cli.Suffix(" ", j.Event)
	if j.Recursive {
		action += ", with sub-orchestrations"
	}
	if j.NewIDs {
		action += " under new IDs"
	}
	if flags := rewindways.Flags(client.Change{Undone: j.Undone, Guard: j.Guard}); len(flags) > 0 {
		action += " " + shell.Join(flags)
	}
	row("Job", j.ID)
	row("Action", action)
	row("Filter", filterText(j.Filter))
	row("Reason", j.Reason)
	row("Started by", j.Caller)
	row("Created", cli.ShownTime(j.Created))
	row("Status", j.Status.String())
	row("Error", j.Error)
	row("Matched", fmt.Sprint(j.Matched))
	if j.EndedEarly() {
		row("Done", fmt.Sprintf("at least %d", j.Done))
	} else {
		row("Done", fmt.Sprint(j.Done))
	}
	if j.Skipped > 0 {
		row("Skipped", fmt.Sprintf("%d, which were gone, had another status or no such step, or were left to their parents", j.Skipped))
	}
	if j.Failed > 0 {
		row("Failed", fmt.Sprint(j.Failed))
	}
	for _, text := range j.Failures {
		cli.Printf(w, "\t%s\n", text)
	}
	cli.Printf(w, "%s", refusedText(j.Plans))
	return w.Flush()
}
