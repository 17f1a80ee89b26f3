package main

import (
	"cmp"
	"io"
	"text/tabwriter"
	"time"

	"github.com/reprise-run/reprise/history"
)

func (p *program) printEntity(e history.EntityDetail) error {
	w := tabwriter.NewWriter(p.stdout, 0, 0, 2, ' ', 0)
	printf(w, "ID\t%s\n", e.ID)
	printf(w, "Modified\t%s\n", shownTime(e.Modified))
	if e.LockedBy != "" {
		printf(w, "Locked by\t%s\n", e.LockedBy)
		printf(w, "Locked since\t%s\n", shownTime(e.LockedSince))
	}
	if e.Parked != "" {
		printf(w, "Parked\t%s\n", e.Parked)
	}
	if e.QueueLength > 0 {
		printf(w, "Waiting\t%d\n", e.QueueLength)
	}
	if e.ScheduledCount > 0 {
		printf(w, "Scheduled\t%d\n", e.ScheduledCount)
	}
	if e.FailedCount > 0 {
		printf(w, "Failed signals\t%d\n", e.FailedCount)
	}
	printf(w, "State\t%s\n", shown(e.State))
	printOperations(w, "WAITS SINCE", e.Queue, e.QueueLength)
	printOperations(w, "DUE", e.Scheduled, e.ScheduledCount)
	printFailedSignals(w, e)
	if e.Incomplete {
		p.note("some operations that wait may be missing: there are too many, or the cluster is not upgraded")
	}
	return w.Flush()
}

func printOperations(w io.Writer, timeTitle string, first []history.QueuedOperation, total int64) {
	if len(first) == 0 {
		return
	}
	printf(w, "\n%s\tOPERATION\tFROM\tINPUT\n", timeTitle)
	for _, op := range first {
		if op.Client {
			op.From = "(a client)"
		}
		printf(w, "%s\t%s\t%s\t%s\n", shownTime(op.Time), cmp.Or(op.Operation, "(lock)"), orDash(string(op.From)), shown(history.Payload(history.Shorten(op.Input, 60))))
	}
	if more := total - int64(len(first)); more > 0 {
		printf(w, "and %d more\n", more)
	}
}

// entityDetailForm is an entity with what waits for it, for programs.
type entityDetailForm struct {
	entityForm
	LockedSince    time.Time                 `json:"lockedSince,omitzero"`
	Queue          []history.QueuedOperation `json:"queue,omitempty"`
	Scheduled      []history.QueuedOperation `json:"scheduled,omitempty"`
	ScheduledCount int64                     `json:"scheduledCount"`
	Incomplete     bool                      `json:"incomplete,omitempty"`
	Failed         []failedSignalForm        `json:"failedSignals,omitempty"`
	FailedCount    int64                     `json:"failedSignalCount,omitempty"`
	Parked         string                    `json:"parked,omitempty"`
}

func entityDetailJSON(e history.EntityDetail) entityDetailForm {
	var failed []failedSignalForm
	for _, f := range e.Failed {
		failed = append(failed, failedSignalJSON(f))
	}
	return entityDetailForm{
		entityForm{string(e.ID), e.Modified, int(e.QueueLength), string(e.LockedBy), asJSON(e.State)},
		e.LockedSince, e.Queue, e.Scheduled, e.ScheduledCount, e.Incomplete, failed, e.FailedCount, e.Parked,
	}
}
