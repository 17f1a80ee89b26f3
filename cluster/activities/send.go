package activities

import (
	"context"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

const (
	// runBatch and runBatchBytes bound one message with attempts.
	runBatch      = 256
	runBatchBytes = 1 << 20
)

// runAnswer says which attempts a node runs, and how busy it is.
type runAnswer struct {
	Verdicts []verdict
	// Others is how many attempts run there for leaders on other nodes than the caller.
	Others int
	// Overdue has the activities whose limits were reached, with the functions that run on after
	// their attempt.
	Overdue map[string]int `msgpack:",omitempty"`
}

// send sends the queue of a node, one message at a time, and ends when the queue is empty.
func (d *Dispatcher) send(t *target) {
	for {
		d.mu.Lock()
		count, bytes := 0, 0
		for count < len(t.queue) && count < runBatch && bytes < runBatchBytes {
			bytes += len(t.queue[count].Input)
			count++
		}
		tasks := t.queue[:count:count]
		t.queue = t.queue[count:]
		if count == 0 {
			t.queue, t.sending = nil, false
			d.mu.Unlock()
			return
		}
		d.mu.Unlock()
		answer, err := d.offer(t, tasks)
		if err != nil {
			answer.Verdicts = make([]verdict, len(tasks)) // the node took none of them
		}
		d.settle(t, tasks, answer, err == nil)
	}
}

// offer asks a node to run attempts, again and again while the node may be alive. A second
// request for the same attempt is harmless, but a second node would run it twice.
func (d *Dispatcher) offer(t *target, tasks []leader.ActivityTask) (answer runAnswer, err error) {
	body, err := msgpack.Marshal(tasks)
	if err != nil {
		return answer, fmt.Errorf("encode attempts: %w", err)
	}
	b, err := d.cfg.insist(t.name, methodRun, body)
	if err != nil {
		return answer, err
	}
	if err := msgpack.Unmarshal(b, &answer); err != nil || len(answer.Verdicts) != len(tasks) {
		return answer, fmt.Errorf("decode answer of %s: %d verdicts for %d attempts: %w", t.name, len(answer.Verdicts), len(tasks), err)
	}
	return answer, nil
}

// settle notes the answer to offer.
func (d *Dispatcher) settle(t *target, tasks []leader.ActivityTask, answer runAnswer, heard bool) {
	var lost, refused []leader.AttemptID
	var unwanted []cancellation
	d.mu.Lock()
	if heard {
		t.others = answer.Others
	}
	for activity, n := range answer.Overdue {
		t.overdue[activity] = n
	}
	for i, task := range tasks {
		if answer.Verdicts[i] == verdictTaken {
			t.took(task)
		}
		a := d.attempts[task.Attempt]
		switch v := answer.Verdicts[i]; {
		case a == nil || a.to != t.name:
			// The result was faster, or the leadership ended.
		case v == verdictTaken:
			a.taken = true
			if a.unwanted != nil { // the cancellation may have arrived before the attempt
				unwanted = append(unwanted, cancellation{task.Attempt, *a.unwanted})
			}
		case v == verdictStale:
			d.drop(task.Attempt)
		default:
			t.refused(v, task, a)
			d.drop(task.Attempt)
			if heard && v != verdictSpent {
				refused = append(refused, task.Attempt)
			} else {
				lost = append(lost, task.Attempt)
			}
		}
	}
	d.mu.Unlock()
	for _, stop := range unwanted {
		d.stop(t.name, stop.Attempt, stop.Reason)
	}
	d.tellLost(t.name, lost)
	d.tellLeaders(refused, (*leader.Leader).AttemptsRefused)
}

func (w *Runner) handleRun(_ context.Context, from peer.NodeID, body []byte) ([]byte, error) {
	var tasks []leader.ActivityTask
	if err := msgpack.Unmarshal(body, &tasks); err != nil {
		return nil, fmt.Errorf("decode attempts: %w", err)
	}
	verdicts := w.take(from, tasks)
	answer := runAnswer{Verdicts: verdicts, Others: w.othersLoad(from)}
	for i, v := range verdicts {
		if n := w.overdue(tasks[i].Name); v == verdictLimited && n > 0 {
			if answer.Overdue == nil {
				answer.Overdue = make(map[string]int)
			}
			answer.Overdue[tasks[i].Name] = n
		}
	}
	return msgpack.Marshal(answer)
}
