package activities

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

func attemptOf(task int32, epoch uint64) contract.AttemptID {
	return contract.AttemptID{
		Partition: 1, Hub: history.DefaultTaskHub, Instance: "a", Execution: "x", TaskID: task,
		Fence: history.Fence{Epoch: epoch, N: uint64(task)},
	}
}

// room returns how many attempts are counted at a node, and how many are known.
func (d *Dispatcher) room(node peer.NodeID) (counted, known int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.targets[node].ours, len(d.attempts)
}

// However the answer to a survey, the result and its record overtake each other,
// a recorded attempt takes no room.
func TestAdoptedAttemptsGiveTheirRoomBack(t *testing.T) {
	id := attemptOf(1, 4)
	steps := map[string]func(*Dispatcher){
		"adopt":    func(d *Dispatcher) { d.adopt("b", []contract.AttemptID{id}, false) },
		"finished": func(d *Dispatcher) { d.finished(id, 0) },
		"recorded": func(d *Dispatcher) { d.recorded(id) },
	}
	// A leader records the results of earlier leaderships only after the survey.
	for _, order := range [][]string{
		{"adopt", "finished", "recorded"},
		{"finished", "adopt", "recorded"},
		{"adopt", "finished", "finished", "recorded"}, // sent twice
	} {
		d := newDispatcher(Config{Self: "a"})
		d.targets["b"] = newTarget("b")
		for _, step := range order {
			steps[step](d)
		}
		if counted, known := d.room("b"); counted != 0 || known != 0 {
			t.Errorf("%v: %d counted, %d known", order, counted, known)
		}
	}
}

// An attempt whose result is here takes no room, but it is lost if its node dies
// before the result is recorded.
func TestUnrecordedResultsAreLostWithTheirNode(t *testing.T) {
	d := newDispatcher(Config{Self: "a"})
	d.targets["b"] = newTarget("b")
	d.adopt("b", []contract.AttemptID{attemptOf(1, 4)}, false)
	d.finished(attemptOf(1, 4), 0)
	if counted, known := d.room("b"); counted != 0 || known != 1 {
		t.Errorf("%d counted, %d known", counted, known)
	}
}

// A survey does not tell what the leader who asks has given out himself.
func TestSurveyTellsEarlierReigns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, w := New(Config{Self: "a", Ctx: context.Background()})
		for _, id := range []contract.AttemptID{attemptOf(1, 4), attemptOf(2, 5)} {
			w.attempts[id] = &attempt{task: contract.ActivityTask{Attempt: id}}
		}
		ids, ok := w.survey("b", 1, 5)
		if !ok || len(ids) != 1 || ids[0] != attemptOf(1, 4) {
			t.Errorf("told %v, %t", ids, ok)
		}
	})
}

// An attempt that is canceled while it is on its way to a node is told so there, also if
// the cancellation comes before it.
func TestCancelOnTheWay(t *testing.T) {
	d, w := New(Config{Self: "a", Ctx: t.Context()})
	to := newTarget("a")
	d.targets["a"] = to
	id := attemptOf(1, 4)
	d.attempts[id] = &dispatched{to: "a"}
	d.Cancel(id, "enough") // nobody knows the attempt there
	ctx, cancel := context.WithCancelCause(context.Background())
	task := contract.ActivityTask{Attempt: id}
	w.attempts[id] = &attempt{task: task, cancel: cancel}
	d.settle(to, []contract.ActivityTask{task}, runAnswer{Verdicts: []verdict{verdictTaken}}, true)
	if cause := context.Cause(ctx); cause == nil || !strings.Contains(cause.Error(), "enough") {
		t.Errorf("the attempt runs on, with the cause %v", cause)
	}
}
