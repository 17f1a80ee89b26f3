//go:build long

package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// notPrefix compares two reads of a history. One must begin with the other; if not, notPrefix says
// how they differ. It does not matter which read was first, because concurrent reads can end in any
// order.
func notPrefix(a, b []history.Event) string {
	n := min(len(a), len(b))
	one, two := history.EncodeEvents(a[:n]), history.EncodeEvents(b[:n])
	if bytes.Equal(one, two) {
		return ""
	}
	for i := range n {
		if !bytes.Equal(history.EncodeEvents(a[i:i+1]), history.EncodeEvents(b[i:i+1])) {
			return fmt.Sprintf("event %d was %s and is now %s", i, history.Describe(a[i]), history.Describe(b[i]))
		}
	}
	return "histories differ"
}

// healTime is how long acknowledged orchestrations may take to end after the last fault.
const healTime = 4 * time.Minute

// checkEnds waits for every acknowledged orchestration and compares its output with the expected one
// (G1).
func (l *workload) checkEnds() {
	c := l.client(0, 0)
	for _, a := range l.acked {
		if l.enough() {
			return
		}
		deadline := time.Now().Add(healTime)
		got, err := c.awaitEnd(a.ref)
		for a.execution == "" && errors.Is(err, api.ErrNotFound) && time.Now().Before(deadline) {
			time.Sleep(time.Second) // the start of a stray may still be on its way from its parent's partition
			got, err = c.awaitEnd(a.ref)
		}
		if err != nil {
			l.complain("G1: %s, whose start was acknowledged, did not end within %v after the last fault: %v; status %v, parked %q, waits for %q",
				a.ref.ID, healTime, err, got.Status, got.Parked, got.Waiting)
			continue
		}
		var output uint64
		if got.Status == history.Completed {
			if err := json.Unmarshal(got.Output, &output); err != nil {
				l.complain("G1: output of %s: %v", a.ref.ID, err)
			}
		}
		if a.execution == "" {
			a.execution = got.Execution // it was started by a parent
		}
		if got.Execution != a.execution || got.Status != history.Completed || output != a.plan.expected() {
			l.complain("G1: %s ended %v with output %s, want Completed with %d (failure %+v)", a.ref.ID, got.Status, got.Output, a.plan.expected(), got.Failure)
		}
	}
}

// awaitEnd waits up to healTime for the end of an instance. If the instance does not end, awaitEnd
// returns its status with the error.
func (c *client) awaitEnd(ref api.InstanceRef) (got api.Instance, err error) {
	err = errors.New("no node was asked")
	for deadline := time.Now().Add(healTime); err != nil && !errors.Is(err, api.ErrNotFound) && time.Now().Before(deadline); {
		err, _ = c.ask(nil, func(ctx context.Context, node caller) (err error) {
			got, err = node.Wait(ctx, api.WaitRequest{Instance: ref, Ended: true, Payloads: true})
			return err
		})
	}
	if err != nil {
		_, _ = c.ask(nil, func(ctx context.Context, node caller) (err error) {
			got, err = node.Status(ctx, api.StatusRequest{Instance: ref})
			return err
		})
	}
	return got, err
}

// addStrays adds the detached orchestrations to those that must end. Their parents have ended, so the
// messages that start them are committed (G9).
func (l *workload) addStrays() {
	strays := map[history.InstanceID]plan{}
	for _, a := range l.acked {
		a.plan.strays(strays)
	}
	for id, p := range strays {
		l.acked = append(l.acked, &acked{ref: api.InstanceRef{Hub: "sim", ID: id}, plan: p})
	}
}

// checkHistories reads and checks every history.
func (l *workload) checkHistories(book *ledger) {
	c := l.client(0, 1)
	for _, a := range l.acked {
		events, err := c.history(a.ref, a.execution)
		if err != nil {
			l.complain("G1: history of %s: %v", a.ref.ID, err)
		}
		if diff := notPrefix(a.seen, events); diff != "" || len(events) < len(a.seen) {
			l.complain("G3: history of %s does not continue an earlier read: %s", a.ref.ID, diff)
		}
		if hasOldRules(events) {
			l.oldRuns++
		}
		for _, problem := range checkHistory(a, events, book) {
			l.complain("%s: %s", a.ref.ID, problem)
		}
	}
}

// history reads the whole history of an execution. With an error it returns what it has read.
func (c *client) history(ref api.InstanceRef, execution history.ExecutionID) (events []history.Event, err error) {
	for from := int64(0); ; {
		var page api.HistoryPage
		err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
			page, err = node.History(ctx, api.HistoryRequest{Instance: ref, Execution: execution, FromEpisode: from})
			return err
		})
		if err != nil {
			return events, err
		}
		events = append(events, page.Events...)
		if from = page.NextEpisode; from == 0 {
			return events, nil
		}
	}
}

// checkHistory returns the problems in the history of a completed orchestration.
func checkHistory(a *acked, events []history.Event, book *ledger) []string {
	var wrong []string
	complain := func(format string, args ...any) { wrong = append(wrong, fmt.Sprintf(format, args...)) }
	scheduled := map[int32]*history.TaskScheduled{}
	settled := map[int32]int{}
	children := map[int32]*history.SubOrchestrationInstanceCreated{}
	canceled := map[int32]bool{} // children that lost a race
	told := map[int32]int{}
	timers := map[int32]*history.TimerCreated{}
	fired := map[int32]int{}
	last := history.NoID
	ends := 0
	var clock time.Time
	for i, e := range events {
		if e.ID != history.NoID {
			if e.ID <= last {
				complain("G3: event %d: ID %d follows ID %d", i, e.ID, last)
			}
			last = e.ID
		}
		if err := checkAttempts(e); err != nil {
			complain("G4: event %d: %v", i, err)
		}
		switch b := e.Body.(type) {
		case history.OrchestratorStarted:
			if e.Time.Before(clock) {
				complain("G6: event %d: the partition's clock ran back from %v to %v", i, clock, e.Time)
			}
			clock = e.Time
		case *history.TaskScheduled:
			scheduled[e.ID] = b
		case *history.TaskCompleted:
			settled[b.TaskID]++
			if scheduled[b.TaskID] == nil {
				complain("G4: event %d: result of activity %d, which was never scheduled", i, b.TaskID)
			}
			key := keyOf(a.ref, a.execution, events, b.TaskID)
			if !book.did(key) {
				complain("G4: event %d: activity %s is recorded as completed; the ledger knows no such effect", i, key)
			}
		case *history.TaskFailed:
			settled[b.TaskID]++
		case *history.SubOrchestrationInstanceCreated:
			children[e.ID] = b
		case *history.SubOrchestrationInstanceCompleted:
			told[b.TaskID]++
			if children[b.TaskID] == nil {
				complain("G9: event %d: result of child %d, which was never started", i, b.TaskID)
			}
		case *history.SubOrchestrationInstanceCanceled:
			canceled[b.TaskID] = true
		case *history.SubOrchestrationInstanceFailed:
			if told[b.TaskID]++; !canceled[b.TaskID] {
				complain("G9: event %d: child %d failed: %+v", i, b.TaskID, b.Failure)
			}
		case *history.TimerCreated:
			timers[e.ID] = b
		case *history.TimerFired:
			fired[b.TimerID]++
			if timer := timers[b.TimerID]; timer == nil {
				complain("G6: event %d: timer %d fired, but was never created", i, b.TimerID)
			} else if timer.Step == nil && clock.Before(timer.FireAt) { // the grace of a step ends when its function does
				complain("G6: event %d: timer %d, due %v, fired at %v", i, b.TimerID, timer.FireAt, clock)
			}
		case *history.ExecutionCompleted:
			ends++
			if i != len(events)-1 {
				complain("G3: event %d ends the execution, but %d more follow", i, len(events)-1-i)
			}
		}
	}
	for id, n := range settled {
		if n > 1 {
			complain("G4: activity %d is recorded %d times", id, n)
		}
	}
	for id, n := range told {
		if n > 1 {
			complain("G9: the end of child %d is recorded %d times", id, n)
		}
	}
	for id, n := range fired {
		if n > 1 {
			complain("G6: timer %d fired %d times", id, n)
		}
	}
	if ends != 1 {
		complain("G3: the execution ended %d times", ends)
	}
	return wrong
}

// keyOf returns the idempotency key of an activity in a history without a rewind.
func keyOf(ref api.InstanceRef, execution history.ExecutionID, events []history.Event, task int32) string {
	key := history.TaskKey(execution, task)
	for _, e := range events {
		if b, ok := e.Body.(*history.TaskScheduled); ok && e.ID == task && !b.Key.IsZero() {
			key = b.Key.String()
		}
	}
	return fmt.Sprintf("%s/%s/%s", ref.Hub, ref.ID, key)
}

// did reports whether an attempt of the activity succeeded.
func (l *ledger) did(key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.effects[key] {
		if e.done {
			return true
		}
	}
	return false
}

// checkRegisters runs the linearizability checker (G2, G10).
func (l *workload) checkRegisters() {
	for id, r := range l.registers {
		if text := r.check(); text != "" {
			l.complain("G2/G10: operations on %s are not linearizable:\n%s", id, text)
		}
	}
}
