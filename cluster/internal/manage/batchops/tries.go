package batchops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
)

// item is one that is not done. Its failure is nil while a try is open.
type item struct {
	api.FailedItem
	first    int32 // its first decision
	canceled bool  // by its part, so that is no failure of its own
	// attempts counts its decisions since the last rewind. failedIn is the turn of its last failure.
	attempts int
	failedIn *turn
}

// turn is one of a part.
type turn struct{ pendingTimers int }

func backsOffInCode(c history.Cause) bool { return c.State == history.CodeBacksOff }

// backsOff reports whether the code of a part waits before another attempt of the item. The status names only a few such
// waits, and the history does not say whose a timer is. So it judges by the turn of the failure, and by its kind.
func (it *item) backsOff(ofPart []history.Cause) bool {
	f := it.Failure
	if f == nil || f.NonRetriable || it.failedIn.pendingTimers == 0 || it.attempts >= batches.EagerAttempts && f.RetryAfter() == 0 {
		return false
	}
	return slices.ContainsFunc(ofPart, func(c history.Cause) bool {
		return backsOffInCode(c) && (f.Code == "" || f.IsTrouble() || c.LastFailure == f.Brief())
	})
}

// unfinished reads the history of a part, and returns the items that are not done, in the order of their starts.
func (r Reader) unfinished(ctx context.Context, part api.InstanceRef) ([]*item, error) {
	for {
		t := tries{part: part.ID, byKey: make(map[string]*item), keys: make(map[int32]string), turn: new(turn), timers: make(map[int32]*turn)}
		for req := (api.HistoryRequest{Instance: part}); ; {
			page, err := r.Trees.History(ctx, req)
			if err != nil {
				return nil, err
			}
			if req.FromEpisode > 0 && page.Execution != t.execution { // it was rewound meanwhile
				break
			}
			t.execution = page.Execution
			for _, e := range page.Events {
				t.note(e)
			}
			if req.FromEpisode = page.NextEpisode; page.NextEpisode == 0 {
				return slices.SortedFunc(maps.Values(t.byKey), func(a, b *item) int { return cmp.Compare(a.first, b.first) }), nil
			}
		}
	}
}

// tries follows the items through the history of a part.
type tries struct {
	part      history.InstanceID
	execution history.ExecutionID
	byKey     map[string]*item
	keys      map[int32]string // by decision
	turn      *turn
	timers    map[int32]*turn // those that are pending, with the turn that has set them
}

func (t *tries) note(e history.Event) {
	switch b := e.Body.(type) {
	case *history.OrchestratorStarted:
		t.turn = new(turn)
	case *history.ExecutionRewound:
		for _, it := range t.byKey {
			it.attempts = 0
		}
	case *history.TimerCreated:
		t.timers[e.ID] = t.turn
		t.turn.pendingTimers++
	case *history.TimerFired:
		t.endTimer(b.TimerID)
	case *history.TimerCanceled:
		t.endTimer(b.TimerID)
	case *history.TaskScheduled:
		t.start(e.ID, cmp.Or(b.Key.String(), fmt.Sprint(e.ID)), api.FailedItem{Name: b.Name, Input: api.Value(b.Input)})
	case *history.SubOrchestrationInstanceCreated:
		t.start(e.ID, string(b.Instance), api.FailedItem{Name: b.Name, Child: b.Instance, Input: api.Value(b.Input)})
	case *history.TaskCompleted:
		delete(t.byKey, t.keys[b.TaskID])
	case *history.SubOrchestrationInstanceCompleted:
		delete(t.byKey, t.keys[b.TaskID])
	case *history.TaskFailed:
		t.fail(b.TaskID, b.Failure, e.Time)
	case *history.SubOrchestrationInstanceFailed:
		t.fail(b.TaskID, b.Failure, e.Time)
	case *history.TaskCancelRequested:
		t.cancel(b.TaskID)
	case *history.TaskCanceled:
		t.cancel(b.TaskID)
	case *history.SubOrchestrationInstanceCanceled:
		t.cancel(b.TaskID)
	}
}

func (t *tries) start(task int32, key string, first api.FailedItem) {
	if t.keys[task] = key; t.byKey[key] == nil {
		t.byKey[key] = &item{FailedItem: first, first: task}
	}
	it := t.byKey[key]
	it.Part, it.Task, it.Failure, it.canceled = t.part, task, nil, false
	it.attempts++
}

func (t *tries) endTimer(id int32) {
	if in := t.timers[id]; in != nil {
		in.pendingTimers--
		delete(t.timers, id)
	}
}

func (t *tries) fail(task int32, f *history.Failure, at time.Time) {
	if it := t.byKey[t.keys[task]]; it != nil && !it.canceled {
		it.Failure, it.Time, it.failedIn = cmp.Or(f, &history.Failure{}), at.UTC(), t.turn
	}
}

func (t *tries) cancel(task int32) {
	if it := t.byKey[t.keys[task]]; it != nil {
		it.canceled = true
	}
}
