package activities

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// hold keeps the attempts of one activity and task hub away from a node that has no room for them. It explains
// their wait until the node takes one, or says that it has room.
type hold struct {
	since  time.Time
	pause  time.Duration // after it, the dispatcher tries again by itself
	reason string
	// sending is set if the node has not refused: too many bytes are on their way from this node.
	sending bool
	// verdict is only set for Go workers.
	verdict verdict
}

const (
	// memoryPause is longer than fullPause, because each try sends a large input.
	memoryPause = 5 * time.Second
	// holdLife is when a hold is forgotten that nobody has renewed.
	holdLife = time.Minute
)

// isHeld reports whether a node gets no attempt of an activity now.
func (t *target) isHeld(u slots.User, now time.Time) bool {
	h, held := t.holds[u]
	return held && now.Sub(h.since) < h.pause
}

// crowded notes that a node has no room for an attempt, and why.
func (t *target) crowded(c crowding, a *dispatched) {
	if a.goWork.Activity != "" {
		t.goRefused(c, a)
		return
	}
	h := hold{since: time.Now(), reason: c.Reason}
	switch c.Verdict {
	case verdictFull:
		t.full, t.holders = true, c
		return
	case verdictNoSlot:
		h.pause, t.holders = fullPause, c
	case verdictNoMemory:
		h.pause = memoryPause
	case verdictNoWorker: // [targetWorkers] has the pause
	default:
		return
	}
	if a.roomNews != t.roomNews { // the news of room may have overtaken the refusal
		h.pause = 0
	}
	t.holds[c.User] = h
}

// release ends the holds of an activity in all task hubs.
func (t *target) release(activity string) {
	t.roomNews++
	maps.DeleteFunc(t.holds, func(u slots.User, _ hold) bool { return u.Activity == activity })
	for work, h := range t.goHolds {
		if work.Activity != activity {
			continue
		}
		if delete(t.goHolds, work); h.verdict == verdictNoWorker {
			t.releaseFull(work.Hub)
		}
	}
}

// forgetOldHolds drops the holds of activities whose attempts do not wait any more.
func (t *target) forgetOldHolds(now time.Time) {
	maps.DeleteFunc(t.holds, func(_ slots.User, h hold) bool { return now.Sub(h.since) > holdLife })
	maps.DeleteFunc(t.goHolds, func(_ goWork, h hold) bool { return now.Sub(h.since) > holdLife })
}

// whyFull reports whether a node has no room for an activity, and says who has it if that is known.
func (t *target) whyFull(u slots.User, only history.TaskHub, spare int, now time.Time) (reason string, full bool) {
	if t.avoided {
		return t.whyAvoided(), true
	}
	if h, held := t.holds[u]; held {
		return h.reason, true
	}
	if !t.full && !now.Before(t.fullUntil) && t.slotsFor(u, spare, t.others) > 0 {
		return "", false
	}
	if t.full || t.others > 0 {
		reason = t.holders.Reason
		if only != "" && only != t.holders.User.Hub && reason != "" { // it was written for another task hub
			reason = "the slots of node " + string(t.name) + " are taken; all task hubs share them"
		}
	}
	return cmp.Or(reason, describeSlots(t.name, t.capacity, t.oursByUser, only)), true
}

// whyWorkersFull says who has the slots of a node's workers, as far as this node knows.
func (t *target) whyWorkersFull(work history.Work) string {
	if h := t.holds[slots.User{Hub: work.Hub, Activity: work.Name}]; h.reason != "" {
		return h.reason
	}
	held := make(map[slots.User]int)
	for w, n := range t.workers.ours {
		if w.Hub == work.Hub {
			held[slots.User{Hub: w.Hub, Activity: w.Name}] += n
		}
	}
	return describeWorkers(t.name, held)
}

// maxSendingBytes bounds the large inputs that are on their way to one node, unless it is a single one. Attempts
// must arrive in order, so small ones wait behind these.
const maxSendingBytes = 2 << 20

// maySend reports whether an attempt may join the queue for another node. If not, its activity is held until a
// large input has arrived somewhere. Call with mu held.
func (d *Dispatcher) maySend(t *target, task *contract.ActivityTask) bool {
	bytes, pool := taskBytes(task), d.cfg.Memory.Attempts
	if bytes <= smallBytes || d.sendingBytes == 0 {
		return true
	}
	if (t.sendingBytes == 0 || t.sendingBytes+bytes <= maxSendingBytes) && pool.Used()+int64(bytes) <= pool.Size() {
		return true
	}
	t.holds[userOf(task)] = hold{since: time.Now(), pause: fullPause, sending: true, reason: "large inputs are on their way from node " + string(d.cfg.Self)}
	return false
}

// countSending counts an input that joins (1) or has left (-1) the way to a node. Call with mu held.
func (d *Dispatcher) countSending(t *target, task *contract.ActivityTask, sign int) {
	bytes := taskBytes(task)
	d.cfg.Memory.Attempts.Add(int64(sign * bytes))
	if bytes <= smallBytes {
		return
	}
	t.sendingBytes += sign * bytes
	d.sendingBytes += sign * bytes
	if sign > 0 {
		return
	}
	for _, other := range d.targets {
		maps.DeleteFunc(other.holds, func(_ slots.User, h hold) bool { return h.sending })
	}
}

// unqueue removes attempts from the queue for a node, and reports whether there were any. Call with mu held.
func (d *Dispatcher) unqueue(t *target, match func(contract.AttemptID) bool) bool {
	before := len(t.queue)
	t.queue = slices.DeleteFunc(t.queue, func(task contract.ActivityTask) bool {
		if !match(task.Attempt) {
			return false
		}
		d.countSending(t, &task, -1)
		return true
	})
	return len(t.queue) < before
}
