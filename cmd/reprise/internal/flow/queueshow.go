package flow

import (
	"text/tabwriter"
	"time"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/flowview"
)

func printQueues(p *cli.Program, all []history.QueueState) error {
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(w, "NAME\tSTATUS\tRUNNING\tWAITING\tKEYS\tPER KEY\tIN ALL\n")
	for _, q := range all {
		cli.Printf(w, "%s\t%s\t%d\t%d\t%d\t%s\t%s\n", q.Name, flowview.QueueStatus(q), q.Holding, q.Waiting, q.Keys,
			flowview.Limit(q.Limits.PerKey)+setMark(q.Set.PerKey != nil), flowview.Limit(q.Limits.InAll)+setMark(q.Set.InAll != nil))
	}
	return w.Flush()
}

// printQueue shows the state and the limits of a queue, or of a key if that is not nil.
func printQueue(p *cli.Program, d history.QueueDetail, key *string) error {
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(w, "Queue\t%s\n", d.Name)
	k := history.QueueKeyState{Holding: d.Holding, Waiting: d.Waiting}
	status := flowview.QueueStatus(d.QueueState)
	if key != nil {
		k = flowview.QueueKey(d, *key)
		status = flowview.QueueKeyStatus(d.QueueState, k)
		cli.Printf(w, "Key\t%s\n", flowview.Key(*key))
	}
	cli.Printf(w, "Status\t%s\nRunning\t%d\nWaiting\t%d\n", status, k.Holding, k.Waiting)
	printSettings(w, flowview.QueueSettings(d.QueueState, k.Set))
	return w.Flush()
}

func printQueueKeys(p *cli.Program, d history.QueueDetail) error {
	if len(d.KeyStates) == 0 {
		return nil
	}
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(w, "\nKEY\tSTATUS\tRUNNING\tWAITING\tPLACES\n")
	for _, k := range d.KeyStates {
		cli.Printf(w, "%s\t%s\t%d\t%d\t%s\n", flowview.Key(k.Key), flowview.QueueKeyStatus(d.QueueState, k), k.Holding, k.Waiting,
			flowview.Limit(k.Places)+setMark(k.Set.PerKey != nil))
	}
	return w.Flush()
}

// printQueuedRuns shows who has the places of a key, and who waits for them.
func printQueuedRuns(p *cli.Program, d history.QueueDetail, k history.QueueKeyState) error {
	if len(d.Holders)+len(d.Waiters) == 0 {
		return nil
	}
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	row := func(place cli.Layout, r history.QueuedRun) {
		cli.Printf(w, "%s\t%s\t%s%s\n", place, r.Instance, r.Since.Local().Format(time.DateTime), cli.Suffix("  ", flowview.RunNote(r)))
	}
	cli.Printf(w, "\nPLACE\tID\tSINCE\n")
	for _, r := range d.Holders {
		row("running", r)
	}
	for i, r := range d.Waiters {
		row(cli.Sprintf("number %d", i+1), r)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if more := k.Holding + k.Waiting - int64(len(d.Holders)+len(d.Waiters)); more > 0 {
		p.Note("%d more are not shown; see --limit", more)
	}
	return nil
}
