package leader

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// hubGuard returns the guard for a rewind. In a task hub of edition 2, each run of Microsoft's SDKs has one.
func hubGuard(hub history.HubSettings, rec *partition.Record, asked *history.Guard) *history.Guard {
	if asked == nil && rec.Worker != nil && hub.Edition >= 2 {
		return &history.Guard{}
	}
	return asked
}

// deliverPlainStart delivers a start that has no event with it. Such a start replaces ended instances only by the rule of
// the Durable Task protocol, which a task hub of edition 2 turns off. A parent may still replace its own child.
func (dl *delivery) deliverPlainStart(in *loadedInstance, started *history.ExecutionStarted, m *message) error {
	if in.record != nil && started.ReplacesEnded && dl.cfg.Hub(in.ref.Hub).Edition >= 2 {
		started = new(*started)
		started.ReplacesEnded = false
		dl.warnIfKept(in, started)
	}
	m.Event.Body = started
	return dl.deliverStart(in, started, m)
}

// warnIfKept logs a start that only the edition refuses, if it has no parent that would get an error.
func (dl *delivery) warnIfKept(in *loadedInstance, started *history.ExecutionStarted) {
	if started.Parent != nil || !in.record.Status.Ended() || in.record.IsExecution(started.ExecutionID) || dl.uptime < dl.nextKeptLog {
		return
	}
	dl.nextKeptLog = dl.uptime + mismatchLogPause
	dl.logger.Warn("started nothing, because edition 2 keeps the ended run with that ID; use a new ID, or purge the run",
		"taskhub", string(in.ref.Hub), "instance", string(in.ref.ID), "name", started.Name)
}
