package activities

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/quickpack"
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
	// Crowded has the activities for which there was no room, with the exact verdict.
	Crowded []crowding `msgpack:",omitempty"`
}

// crowding returns why there was no room for an attempt, and its exact verdict.
func (r *runAnswer) crowding(task *contract.ActivityTask, sent verdict) crowding {
	i := slices.IndexFunc(r.Crowded, func(c crowding) bool { return c.User == userOf(task) && c.Verdict.sent() == sent })
	if i < 0 {
		return crowding{User: userOf(task), Verdict: sent}
	}
	return r.Crowded[i]
}

// sent returns a verdict as [runAnswer].Verdicts has it.
func (v verdict) sent() verdict {
	if v == verdictNoSlot || v == verdictNoMemory {
		return verdictLimited
	}
	return v
}

// send sends the queue of a node, one message at a time, and ends when the queue is empty.
func (d *Dispatcher) send(t *target) {
	for {
		d.mu.Lock()
		switch {
		case t.avoided && len(t.queue) > 0:
			unsent := d.recall(t)
			d.mu.Unlock()
			d.tellRefused(unsent)
			continue
		case t.mustAnswerFirst():
			d.mu.Unlock()
			if !d.answers(t) {
				d.lostContact(t)
			}
			continue
		}
		count, size := 0, 0
		for count < len(t.queue) && count < runBatch && size < runBatchBytes {
			size += taskBytes(&t.queue[count])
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
			d.lostContact(t)
		}
		d.settle(t, tasks, answer, err == nil)
		clear(tasks) // the rest of the queue shares their array
	}
}

// offer asks a node to run attempts, again and again while the node may be alive: it knows a
// repetition by its stamp, but a second node would run the attempts twice.
func (d *Dispatcher) offer(t *target, tasks []contract.ActivityTask) (answer runAnswer, err error) {
	stamp := runStamp{From: d.cfg.Process, Number: d.requests.Add(1), To: tasks[0].Process}
	body, err := encodeRun(tasks, stamp)
	if err != nil {
		return answer, err
	}
	b, err := d.cfg.insistAgain(d.cfg.Ctx, t.name, methodRun, body, func() ([]byte, error) {
		stamp.Again = true
		return encodeRun(tasks, stamp)
	})
	if err != nil {
		return answer, err
	}
	if err := quickpack.Unmarshal(b, &answer); err != nil || len(answer.Verdicts) != len(tasks) {
		return answer, fmt.Errorf("decode answer of %s: %d verdicts for %d attempts: %w", t.name, len(answer.Verdicts), len(tasks), err)
	}
	return answer, nil
}

func encodeRun(tasks []contract.ActivityTask, stamp runStamp) ([]byte, error) {
	body, err := quickpack.Marshal(tasks)
	if err == nil {
		body, err = quickpack.Append(body, stamp)
	}
	if err != nil {
		return nil, fmt.Errorf("encode attempts: %w", err)
	}
	return body, nil
}

func decodeRun(body []byte) (tasks []contract.ActivityTask, stamp runStamp, err error) {
	rest, err := quickpack.Cut(body, &tasks)
	if err == nil {
		err = quickpack.Unmarshal(rest, &stamp)
	}
	if err != nil {
		return nil, stamp, fmt.Errorf("decode attempts: %w", err)
	}
	return tasks, stamp, nil
}

// settle notes the answer to offer.
func (d *Dispatcher) settle(t *target, tasks []contract.ActivityTask, answer runAnswer, heard bool) {
	var lost, refused []contract.AttemptID
	var unwanted []cancellation
	d.mu.Lock()
	sending, others := d.sendingBytes, t.others
	if heard {
		t.others, t.answered = answer.Others, time.Now()
	}
	for activity, n := range answer.Overdue {
		t.overdue[activity] = n
	}
	moreOnce := false
	for i, task := range tasks {
		d.countSending(t, &task, -1)
		moreOnce = d.once.answered(&task, answer.Verdicts[i]) || moreOnce
		if answer.Verdicts[i] == verdictTaken {
			t.took(task)
		}
		a := d.attempts[task.Attempt]
		switch v := answer.Verdicts[i]; {
		case a == nil || a.to != t.name:
			// The result was faster, or the leadership ended.
		case v == verdictTaken:
			a.taken = true
			if a.canceled != nil { // the cancellation may have arrived before the attempt
				unwanted = append(unwanted, *a.canceled)
			}
		case !heard && a.claimable: // a worker may have got it
			d.lose(task.Attempt, nil)
		case v == verdictStale:
			d.drop(task.Attempt)
		default:
			c := answer.crowding(&task, v)
			t.refused(c.Verdict, task, a)
			t.crowded(c, a)
			d.drop(task.Attempt)
			if heard && v != verdictSpent {
				refused = append(refused, task.Attempt)
			} else {
				lost = append(lost, task.Attempt)
			}
		}
	}
	moreMemory := d.sendingBytes < sending
	moreOffers := t.offers.answered(tasks, answer.Verdicts, time.Now())
	moreRoom := d.starved && (moreMemory || moreOffers || moreOnce || t.others < others)
	d.mu.Unlock()
	for _, stop := range unwanted {
		d.stop(t.name, stop)
	}
	d.tellLost(t.name, lost)
	d.tellRefused(refused)
	if moreMemory {
		d.runner.tellCrowdedOut()
	}
	if moreRoom {
		d.tellRoom()
	}
}

func (w *Runner) handleRun(_ context.Context, from peer.NodeID, body []byte) ([]byte, error) {
	tasks, stamp, err := decodeRun(body)
	if err != nil {
		return nil, err
	}
	answer, err := w.lastRuns.once(from, stamp, w.cfg.Process, func() runAnswer { return w.answerRun(from, tasks) })
	if err != nil {
		return nil, err
	}
	return quickpack.Marshal(answer)
}

// answerRun begins the attempts for which there is room.
func (w *Runner) answerRun(from peer.NodeID, tasks []contract.ActivityTask) runAnswer {
	verdicts := w.take(from, tasks)
	answer := runAnswer{Verdicts: verdicts, Others: w.othersLoad(from)}
	for i, v := range verdicts {
		if v == verdictTaken {
			continue
		}
		verdicts[i] = v.sent()
		if known := answer.crowding(&tasks[i], v.sent()); known.Reason == "" {
			if c := w.explain(v, &tasks[i]); c.Reason != "" {
				answer.Crowded = append(answer.Crowded, c)
			}
		}
		if n := w.overdue(tasks[i].Name); v == verdictLimited && n > 0 {
			if answer.Overdue == nil {
				answer.Overdue = make(map[string]int)
			}
			answer.Overdue[tasks[i].Name] = n
		}
	}
	return answer
}
