package partition

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// check verifies the rows of one instance.
func (in *foundRows) check(r Reader) error {
	if in.record == nil {
		in.bad("has rows but no record")
		return nil
	}
	inbox, err := ReadInbox(r, in.addr)
	if err != nil {
		return err
	}
	in.checkCounts(inbox)
	in.checkInbox(inbox)
	in.checkActivities()
	in.checkTimers()
	in.checkHeld()
	if err := in.checkOldExecutions(r); err != nil {
		return err
	}
	if in.record.Status.Ended() {
		in.checkEnded(inbox)
	} else {
		in.checkWaits(inbox)
	}
	if in.record.Entity != nil || in.addr.ID.IsEntity() {
		in.checkEntity(inbox)
		return in.checkStateSize(r)
	}
	if in.listed || len(in.signals)+len(in.states) > 0 {
		in.bad("is not an entity and has rows of one")
	}
	events, err := in.readEvents(r, in.record)
	if err == nil {
		checkHistory(in, events, inbox)
		in.checkPlace(events, inbox)
	}
	return err
}

// checkCounts compares the counts of the record with the rows.
func (in *foundRows) checkCounts(inbox []*InboxMessage) {
	rec := in.record
	for _, count := range []struct {
		of       string
		is, says int64
	}{
		{"pending activities", int64(len(in.activities)), rec.Activities},
		{"armed timers", int64(len(in.timersOf)), rec.Timers},
		{"awaited children", int64(len(in.children)), rec.Children},
		{"awaited operations", int64(len(in.calls)), rec.Calls},
		{"critical sections", int64(len(in.sections)), rec.Sections},
		{"stored messages", int64(len(inbox)), rec.Stored},
		{"kept decisions", in.kept, rec.Kept},
	} {
		if count.is != count.says {
			in.bad("has %d %s, the record says %d", count.is, count.of, count.says)
		}
	}
	ending, held := map[history.InstanceID]bool{}, int64(0)
	for _, c := range in.children {
		ending[c.Instance] = ending[c.Instance] || c.Ending
	}
	for _, c := range in.former {
		if ending[c.Instance] = true; !rec.EndingChildren {
			in.bad("has the former child %s, the record says that none is ending", c.Instance)
		}
	}
	for id, c := range in.children {
		if c.HeldIn == 0 {
			continue
		}
		if held++; !ending[c.Instance] && !rec.AwaitsPlace() {
			in.bad("child %d is held back, and no other one with its ID was asked to end", id)
		}
	}
	if held != rec.HeldChildren {
		in.bad("has %d children that are held back, the record says %d", held, rec.HeldChildren)
	}
	limited := int64(0)
	for _, a := range in.activities {
		if a.hasLimits() {
			limited++
		}
	}
	if rec.Limited > limited { // records of older versions do not count them
		in.bad("has %d pending activities with a time limit, the record says %d", limited, rec.Limited)
	}
	if rec.Ready != in.ready {
		in.bad("ready list: %t, the record says %t", in.ready, rec.Ready)
	}
	var parked []Parked // as the keys should say, which do not contain the reason
	if p := rec.Parked; p.Cause != NotParked {
		parked = []Parked{{Cause: p.Cause, Name: p.Name, Version: p.Version}}
	}
	if !slices.Equal(in.parked, parked) {
		in.bad("parked rows %v, the record says %s", in.parked, rec.Parked.Cause)
	}
	if in.status != (rec.CustomStatus != 0) {
		in.bad("has a custom status: %t, the record says %t", in.status, rec.CustomStatus != 0)
	}
}

// checkHeld compares the rows of a guarded run with its record.
func (in *foundRows) checkHeld() {
	g, steps := cmp.Or(in.record.guard, &guard{}), int64(0)
	for _, isStep := range in.held {
		if isStep {
			steps++
		}
	}
	if steps != g.held || len(in.held) > 0 && (g.claims == nil || g.stopped.IsZero()) {
		in.bad("holds %d steps and %d timers back, the record says %d steps since %s", steps, int64(len(in.held))-steps, g.held, rows.ClockText(g.stopped))
	}
}

// checkInbox looks for messages with numbers that were not given yet.
func (in *foundRows) checkInbox(inbox []*InboxMessage) {
	rec, payload := in.record, int64(0)
	for _, m := range inbox {
		payload += payloadBytes(m)
		if m.Number >= rec.NextMessage {
			in.bad("stored message %d is not below the next number %d", m.Number, rec.NextMessage)
		}
		if m.Number >= middleNumber/2 && m.Number < middleNumber-uint64(rec.Prepended) {
			in.bad("stored message %d is below the %d that were put first", m.Number, rec.Prepended)
		}
	}
	if rec.StoredBytes > payload { // records of older versions do not count all
		in.bad("has %d bytes of stored payload, the record says %d", payload, rec.StoredBytes)
	}
}

// checkActivities looks for pending activities of other executions, for lost progress, and for
// progress without its activity.
func (in *foundRows) checkActivities() {
	for id, a := range in.activities {
		if a.Execution != in.record.Execution {
			in.bad("pending activity %d belongs to execution %s", id, a.Execution)
		}
		if _, ok := in.progress[id]; a.Progress != ok {
			in.bad("activity %d has saved progress: %t, its row says %t", id, ok, a.Progress)
		}
	}
	for id := range in.progress {
		if in.activities[id] == nil && !in.leftProgress {
			in.bad("progress of activity %d, which is not pending", id)
		}
	}
}

// checkTimers compares the armed timers with the rows that need them.
func (in *foundRows) checkTimers() {
	want := make(map[Timer]bool)
	for id, due := range in.timersOf {
		want[Timer{Due: due, Address: in.addr, Kind: UserTimer, ID: id}] = true
	}
	for id, a := range in.activities {
		for _, t := range a.Timers(in.addr, id) {
			want[t] = true
		}
	}
	if in.record.StartArmed {
		want[Timer{Due: rows.NormalTime(in.record.ScheduledStart), Address: in.addr, Kind: StartTimer, ID: 0}] = true
	}
	if p := in.record.Place; p != nil && !p.Until.IsZero() {
		want[p.timer(in.addr)] = true
	}
	for t := range in.timers {
		if t.Kind == SignalTimer && in.signals[t.ID] {
			want[t] = true // only the timer says when the operation is due
		}
	}
	for t := range want {
		if !in.timers[t] {
			in.bad("the %s timer %d due %s is not in the table", t.Kind, t.ID, rows.ClockText(t.Due))
		}
	}
	for t := range in.timers {
		if !want[t] {
			in.bad("the %s timer %d due %s belongs to nothing", t.Kind, t.ID, rows.ClockText(t.Due))
		}
	}
}

// checkOldExecutions verifies the histories that the record lists as earlier, and looks for others.
func (in *foundRows) checkOldExecutions(r Reader) error {
	listed := map[history.ExecutionID]bool{in.record.StoredAs(): true}
	for _, e := range in.record.Earlier {
		events, err := in.readEvents(r, e.record())
		if err != nil {
			return err
		}
		if end := (history.Episode{Decided: events}).Completion(); end == nil {
			in.bad("the history of the earlier execution %s has no end", e.ID)
		}
		listed[e.record().StoredAs()] = true
	}
	for e := range in.histories {
		if !listed[e] {
			in.bad("has history of execution %s, which is gone", e)
		}
	}
	return nil
}

// checkEnded looks for pending rows of an instance that has ended.
func (in *foundRows) checkEnded(inbox []*InboxMessage) {
	if len(in.activities)+len(in.timers)+len(in.children)+len(in.calls)+len(in.sections)+len(inbox)+len(in.parked) > 0 || in.ready {
		in.bad("has ended and still has pending rows: %d activities, %d timers, %d children, %d operations, %d critical sections, parked rows %v, ready %t, stored messages %q",
			len(in.activities), len(in.timers), len(in.children), len(in.calls), len(in.sections), in.parked, in.ready, describeMessages(inbox))
	}
}

func describeMessages(all []*InboxMessage) []string {
	lines := make([]string, len(all))
	for i, m := range all {
		lines[i] = history.Describe(m.Event)
	}
	return lines
}

// checkWaits finds an instance that has not ended and would never run again.
func (in *foundRows) checkWaits(inbox []*InboxMessage) {
	rec := in.record
	waits := len(in.activities) + len(in.timers) + len(in.children) + len(in.calls) + len(in.parked) + len(rec.Awaits) + len(rec.Updates)
	for _, x := range in.sections {
		if !x.Entered {
			waits++
		}
	}
	// Workers do not tell for which events they wait.
	if !in.ready && waits == 0 && rec.Entity == nil && rec.Worker == nil && !rec.IsSuspended() && !rec.Place.Waits() {
		in.bad("has not ended and waits for nothing")
	}
	if rec.OnlyAbove && (rec.Above.By == "" || rec.SuspendsChildren) || (rec.OnlyAbove || rec.SuspendsChildren) && !rec.IsSuspended() {
		in.bad("has suspensions that contradict each other")
	}
	if rec.Status == history.Pending && (len(inbox) == 0 || rec.Episodes != 0) {
		in.bad("is Pending without its start in the inbox")
	}
}

// readEvents returns the history of an execution, and looks for missing rows.
func (in *foundRows) readEvents(r Reader, rec *Record) (events []history.Event, err error) {
	next, payloads := int64(0), newPayloadCheck(in, rec)
	err = scanEpisodes(r, in.addr, rec.StoredAs(), 0, rec.Episodes+1, func(episode int64, data []byte) (bool, error) {
		if episode != next {
			in.bad("episode %d is missing", next)
		}
		next = episode + 1
		row, err := decodeEpisodeRow(data)
		if more := row.events; len(more) == 0 || more[0].Body == nil || more[0].Body.Kind() != history.KindOrchestratorStarted {
			in.bad("episode %d does not begin with OrchestratorStarted", episode)
		}
		events = append(events, row.events...)
		payloads.add(r, episode, row)
		return true, err
	})
	if err == nil && (next != rec.Episodes || int64(len(events)) != rec.Events) {
		in.bad("history has %d episodes and %d events, the record says %d and %d", next, len(events), rec.Episodes, rec.Events)
	}
	if err == nil {
		payloads.finish()
	}
	return events, err
}
