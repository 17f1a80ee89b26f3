package leader

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition"
)

// queueReport tells people why the instances of a queue wait. Each text continues "it waits for its turn,
// with", and is empty if nothing has waited for long.
type queueReport struct{ turns, timers string }

// queueReports has the reports of a partition. Those of a [workerLine] have no name. It is never changed.
type queueReports map[queueName]queueReport

// reportPause is the time between two reports.
const reportPause = 100 * time.Millisecond

func (ep *episodes) reportDue() time.Duration {
	is := ep.instances
	waits := is.runnable.length > 0 || len(is.overflows.lines) > 0 || len(ep.timers.behind) > 0 ||
		slices.ContainsFunc(ep.workerLines.lines, (*workerLine).waits)
	if waits || ep.readers.queues.Load() != nil {
		return ep.reported + reportPause
	}
	return never
}

// report tells the readers which queues are behind.
func (ep *episodes) report() error {
	ep.reported = ep.uptime
	tq, all := &ep.instances.runnable, make(queueReports)
	busiest := tq.busiest()
	for name, q := range tq.queues {
		if r := (queueReport{ep.describeTurns(q, busiest), ep.describeTimers(q)}); r != (queueReport{}) {
			all[name] = r
		}
	}
	for _, line := range ep.workerLines.lines {
		n := 0
		for _, q := range line.waiting.queues {
			n += q.backlog()
		}
		if n > 0 {
			all[queueName{hub: line.hub}] = queueReport{turns: reason.WorkersFull.Text(instancesText(n))}
		}
	}
	if len(all) == 0 {
		ep.readers.queues.Store(nil)
	} else {
		ep.readers.queues.Store(&all)
	}
	return nil
}

// busiest returns the queue that runs the most jobs, or nil if there is no queue.
func (tq *turnQueues) busiest() (most *turnQueue) {
	for _, q := range tq.queues {
		if most == nil || cmp.Or(cmp.Compare(q.running, most.running), cmp.Compare(most.queueName.name, q.queueName.name),
			cmp.Compare(most.queueName.hub, q.queueName.hub)) > 0 {
			most = q
		}
	}
	return most
}

func (ep *episodes) describeTurns(q, busiest *turnQueue) string {
	tq := &ep.instances.runnable
	waited := max(tq.waited(&q.turns), tq.waited(&q.starts), tq.waited(&q.firsts))
	if waited < shortWait && q.backlog() == q.length() {
		return ""
	}
	text := fmt.Sprintf("%s of %q in the queue of its partition", instancesText(q.backlog()), q.queueName.name)
	switch {
	case ep.running-len(ep.slow) < tq.placesFor(q) && ep.running-ep.hanging < ep.maxJobs():
		return text + ", which is busy"
	case busiest.hub != q.hub: // the names of one task hub are not for the users of another
		return text + "; another task hub uses most of the capacity for turns"
	}
	return fmt.Sprintf("%s; turns of %q use most of the capacity", text, busiest.queueName.name)
}

func (ep *episodes) describeTimers(q *turnQueue) string {
	if len(q.late.first) == 0 || ep.uptime-q.late.since < shortWait {
		return ""
	}
	late := ep.now.Sub(q.late.first[0].timer.Due).Round(reportPause)
	return fmt.Sprintf("many timers and retries of %q that are due in its partition, and are %v late", q.queueName.name, late)
}

func instancesText(n int) string {
	if n == 1 {
		return "1 instance"
	}
	return fmt.Sprint(n, " instances")
}

// addQueue says behind what an instance waits that has something to do. It comes after all other causes.
func (rd *readers) addQueue(cs *causes, rec *partition.Record) {
	all := rd.queues.Load()
	runs := func(c history.Cause) bool { return c.Kind == history.WaitsForTurn && !c.Began.IsZero() }
	if all == nil || rec.IsHeld() || slices.ContainsFunc(cs.all, runs) || rd.disksFull() || rd.inFreeze.Load() {
		return
	}
	r, code := (*all)[queueName{cs.addr.Hub, rec.Name}], reason.Queued
	if r.turns == "" && rd.cfg.Workers != nil && rd.cfg.Workers.Wants(workOf(cs.addr, rec.Name, rec.Version)) {
		r.turns, code = (*all)[queueName{hub: cs.addr.Hub}].turns, reason.WorkersFull
	}
	queued := history.Cause{Kind: history.WaitsForTurn, State: history.TurnQueued, Code: string(code)}
	if waitsForTurn(rec) && r.turns != "" {
		cs.all = slices.DeleteFunc(cs.all, func(c history.Cause) bool { return c.Kind == history.WaitsForTurn })
		queued.Reason = r.turns
		cs.add(queued)
		return
	}
	if r.timers != "" {
		queued.Code = string(reason.Queued)
	}
	now := rd.cfg.Clock()
	i := slices.IndexFunc(cs.all, func(c history.Cause) bool {
		return (c.Kind == history.WaitsForTimer || c.Kind == history.WaitsForActivity && c.State == "") && isPast(c.Until, now)
	})
	if queued.Reason = cmp.Or(r.timers, r.turns); i < 0 || queued.Reason == "" {
		return
	}
	if c := &cs.all[i]; c.Kind == history.WaitsForTimer {
		queued.Since = c.Until
		cs.add(queued)
	} else if r.timers != "" {
		c.Reason = "it waits for its turn, with " + r.timers
	}
}
