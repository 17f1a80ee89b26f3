package leader

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// exactNodes runs the activities of the exact simulation. An attempt returns its input and its fence.
type exactNodes struct {
	*fakeDispatcher // for what only describes attempts
	w               *world
	held            []contract.AttemptID        // they run, or their results wait for an answer
	began           []history.InstanceID        // those of which an attempt has begun
	epochs          [exactPartitions + 1]uint64 // of the newest surveys
	full            bool                        // a leader waits for room
}

func (n *exactNodes) Dispatch(task contract.ActivityTask) bool {
	w, id := n.w, task.Attempt
	if len(n.held) >= w.room {
		w.note("no room", "%s", describeAttempt(id))
		n.full = true
		return false
	}
	w.note("dispatch", "%s %s", describeAttempt(id), task.Key)
	w.checkDispatched(task)
	if id.Fence.Epoch < n.epochs[id.Partition] {
		return true
	}
	n.held, n.began = append(n.held, id), append(n.began, id.Instance)
	r := contract.ActivityResult{Attempt: id, Result: fmt.Appendf(nil, "%s<%d.%d>", task.Input, id.Fence.Epoch, id.Fence.N)}
	if task.Name == "flaky" && task.Number == 1 || task.Name == "broken" && id.Execution == firstExecution(string(id.Instance)) {
		r.Result, r.Failure = nil, &history.Failure{Message: "it is " + task.Name}
	}
	if st := w.ledger.streams[id.Instance]; st != nil {
		n.write(task, st, r.Failure != nil, func(written history.Written) {
			r.Written = written
			n.report(task, r)
		})
		return true
	}
	w.after(5*w.delay(task.Key), func() { n.report(task, r) })
	return true
}

// report sends a result until a leader has recorded or refused it.
func (n *exactNodes) report(task contract.ActivityTask, r contract.ActivityResult) {
	w, id := n.w, task.Attempt
	if !slices.Contains(n.held, id) {
		return
	}
	w.after(exactTimeout, func() { n.report(task, r) })
	tm := w.current[id.Partition]
	w.transmit(task.Key, func() {
		tm.Complete(r, func(err error) {
			w.note("result", "%s to %s: %v", tm.name, describeAttempt(id), err)
			if err == nil && r.Failure == nil {
				w.checkRecorded(task, r)
			}
			w.transmit(task.Key, func() {
				if (err == nil || errors.Is(err, api.ErrStale)) && tm.log.epoch >= n.epochs[id.Partition] {
					n.forget(id)
				}
			})
		})
	})
}

// Cancel is only a hint: the attempt goes on, and its result must be refused.
func (n *exactNodes) Cancel(id contract.AttemptID, reason string) {
	n.w.note("cancel", "%s %s", describeAttempt(id), reason)
}

func (n *exactNodes) forget(id contract.AttemptID) {
	n.held = slices.DeleteFunc(n.held, func(other contract.AttemptID) bool { return other == id })
	if n.full {
		n.full = false
		for _, tm := range n.w.terms {
			tm.CapacityFreed()
		}
	}
}

func (n *exactNodes) surveyFor(tm *term) {
	if tm.log.deposed() {
		return
	}
	n.epochs[tm.partition] = tm.log.epoch
	found := slices.DeleteFunc(slices.Clone(n.held), func(id contract.AttemptID) bool { return id.Partition != tm.partition })
	n.w.must(tm.loop.inputs.push(surveyResult(found), internalInputs))
}

func (n *exactNodes) crash() {
	for _, id := range slices.Clone(n.held) {
		n.w.note("attempt lost", "%s", describeAttempt(id))
		n.forget(id)
		n.w.current[id.Partition].AttemptsLost("n1", []contract.AttemptID{id})
	}
}
