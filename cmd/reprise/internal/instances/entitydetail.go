package instances

import (
	"cmp"
	"io"
	"text/tabwriter"
	"time"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

func printEntity(p *cli.Program, e history.EntityDetail) error {
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(w, "ID\t%s\n", e.ID)
	cli.Printf(w, "Modified\t%s\n", cli.ShownTime(e.Modified))
	if e.LockedBy != "" {
		cli.Printf(w, "Locked by\t%s\n", e.LockedBy)
		cli.Printf(w, "Locked since\t%s\n", cli.ShownTime(e.LockedSince))
	}
	if e.Parked != "" {
		cli.Printf(w, "Parked\t%s\n", e.Parked)
	}
	if e.QueueLength > 0 {
		cli.Printf(w, "Waiting\t%d\n", e.QueueLength)
	}
	if e.ScheduledCount > 0 {
		cli.Printf(w, "Scheduled\t%d\n", e.ScheduledCount)
	}
	if e.FailedCount > 0 {
		cli.Printf(w, "Failed signals\t%d\n", e.FailedCount)
	}
	cli.Printf(w, "State\t%s\n", cli.Shown(history.Payload(e.State)))
	printOperations(w, "WAITS SINCE", e.Queue, e.QueueLength)
	printOperations(w, "DUE", e.Scheduled, e.ScheduledCount)
	printFailedSignals(w, e)
	if e.Incomplete {
		p.Note("some operations that wait may be missing: there are too many")
	}
	return w.Flush()
}

func printOperations(w io.Writer, timeTitle string, first []history.QueuedOperation, total int64) {
	if len(first) == 0 {
		return
	}
	cli.Printf(w, "\n%s\tOPERATION\tFROM\tINPUT\n", timeTitle)
	for _, op := range first {
		if op.Client {
			op.From = "(a client)"
		}
		cli.Printf(w, "%s\t%s\t%s\t%s\n", cli.ShownTime(op.Time), cmp.Or(op.Operation, "(lock)"), cli.OrDash(string(op.From)), cli.Shown(history.Payload(history.Shorten(op.Input, 60))))
	}
	if more := total - int64(len(first)); more > 0 {
		cli.Printf(w, "and %d more\n", more)
	}
}

// entityDetailForm is an entity with what waits for it, for programs.
type entityDetailForm struct {
	EntityForm
	LockedSince    time.Time                 `json:"lockedSince,omitzero"`
	Queue          []history.QueuedOperation `json:"queue,omitempty"`
	Scheduled      []history.QueuedOperation `json:"scheduled,omitempty"`
	ScheduledCount int64                     `json:"scheduledCount"`
	Incomplete     bool                      `json:"incomplete,omitempty"`
	Failed         []failedSignalForm        `json:"failedSignals,omitempty"`
	FailedCount    int64                     `json:"failedSignalCount,omitempty"`
	Parked         string                    `json:"parked,omitempty"`
	Causes         []history.Cause           `json:"causes,omitempty"`
}

func entityDetailJSON(e history.EntityDetail) entityDetailForm {
	var failed []failedSignalForm
	for _, f := range e.Failed {
		failed = append(failed, failedSignalJSON(f))
	}
	return entityDetailForm{
		EntityForm{string(e.ID), e.Modified, int(e.QueueLength), string(e.LockedBy), cli.AsJSON(history.Payload(e.State))},
		e.LockedSince, e.Queue, e.Scheduled, e.ScheduledCount, e.Incomplete, failed, e.FailedCount, e.Parked, e.Causes,
	}
}
