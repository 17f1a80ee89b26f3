package partition

import (
	"errors"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// unmarkedRun is a run whose history does not record its rules. With a worker, it is that of a plain SDK.
type unmarkedRun struct {
	t      *testing.T
	s      *mapStore
	r      *Record
	worker *history.WorkerState
}

func forOldRulesAndPlainSDK(t *testing.T, test func(*testing.T, unmarkedRun)) {
	for name, worker := range map[string]*history.WorkerState{"old rules": nil, "plain SDK": {}} {
		t.Run(name, func(t *testing.T) {
			started := &history.ExecutionStarted{Name: "order", ExecutionID: "x1"}
			u := unmarkedRun{t, newMapStore(), NewRecord(started, at(0)), worker}
			u.r.Listing = ToBeListed
			u.turn(started, &history.TaskScheduled{Name: "card"})
			if u.r.HasOldRules() != (worker == nil) || u.r.CleansUp() {
				t.Errorf("old rules: %t, cleans up: %t", u.r.HasOldRules(), u.r.CleansUp())
			}
			test(t, u)
		})
	}
}

func (u unmarkedRun) turn(arrived history.Body, decided ...history.Body) {
	u.t.Helper()
	turn := Turn{Began: at(float64(u.r.Episodes)), Messages: []*InboxMessage{{Event: event(arrived)}}, Episode: history.Episode{Worker: u.worker}}
	for i, b := range decided {
		turn.Episode.Decided = append(turn.Episode.Decided, history.Event{ID: u.r.LastID + 1 + int32(i), Body: b})
	}
	apply(u.t, u.s, u.r, turn)
}

func failedWith(f *history.Failure) history.Body {
	return &history.ExecutionCompleted{Status: history.Failed, Failure: f}
}

// The invoice has replaced the card, so the card must not be charged just like that.
func TestRewindWithoutChoicesRunsNoReplacedStep(t *testing.T) {
	forOldRulesAndPlainSDK(t, func(t *testing.T, u unmarkedRun) {
		declined := &history.Failure{Message: "declined"}
		u.turn(&history.TaskFailed{TaskID: 0, Failure: declined}, &history.TaskScheduled{Name: "invoice"})
		u.turn(&history.TaskCompleted{TaskID: 1}, failedWith(declined))
		fx, err := Rewind(u.s, anAddress, u.r, RewindOptions{}, at(9))
		if !errors.Is(err, history.ErrNotRewindable) || len(fx.Tasks) > 0 {
			t.Errorf("%d activities run; %v", len(fx.Tasks), err)
		}
	})
}

func TestRewindTakesACancellationBackOnlyIfAllowed(t *testing.T) {
	forOldRulesAndPlainSDK(t, func(t *testing.T, u unmarkedRun) {
		u.turn(&history.ExecutionCancelRequested{Reason: "unwanted"}, &history.TaskCanceled{TaskID: 0}, failedWith(&history.Failure{Message: "gave up"}))
		f, err := ForecastRewind(u.s, anAddress, u.r, RewindOptions{})
		if !errors.Is(err, history.ErrNotRewindable) || !f.Uncancels || !slices.Contains(f.Plan.Objections, history.ObjectionRepeats) {
			t.Errorf("the forecast is %+v, %v", f, err)
		}
		_, err = Rewind(u.s, anAddress, u.r, RewindOptions{Undone: history.Undone("").AllowRepeats()}, at(9))
		if err != nil || !u.r.CancelRequested.IsZero() {
			t.Errorf("with repeats: canceled at %v, %v", u.r.CancelRequested, err)
		}
	})
}

func TestRewindRepeatsAFailedCleanupAndStaysCanceled(t *testing.T) {
	forOldRulesAndPlainSDK(t, func(t *testing.T, u unmarkedRun) {
		down := &history.Failure{Message: "the bank is down"}
		u.turn(&history.ExecutionCancelRequested{Reason: "unwanted"}, &history.TaskCanceled{TaskID: 0}, &history.TaskScheduled{Name: "refund"})
		u.turn(&history.TaskFailed{TaskID: 2, Failure: down}, failedWith(down))
		fx, err := Rewind(u.s, anAddress, u.r, RewindOptions{}, at(9))
		if err != nil || u.r.CancelReason != "unwanted" || len(fx.Tasks) != 1 || fx.Tasks[0].ID != 2 {
			t.Errorf("canceled for %q, with the activities %+v; %v", u.r.CancelReason, fx.Tasks, err)
		}
	})
}

func TestForkOfAnOpenRunMustAllowRepeats(t *testing.T) {
	forOldRulesAndPlainSDK(t, func(t *testing.T, u unmarkedRun) {
		o := RewindOptions{Guard: &history.Guard{From: "100", Pick: history.PickEvent}}
		if f, err := ForecastAnew(u.s, anAddress, u.r, history.Fork, o); err == nil || !f.Plan.Has(history.ObjectionRepeats) {
			t.Errorf("without a choice: %+v, %v", f, err)
		}
		o.Undone = o.Undone.AllowRepeats()
		if f, err := ForecastAnew(u.s, anAddress, u.r, history.Fork, o); err != nil || f.Events != u.r.Events {
			t.Errorf("with repeats: %d events, %v", f.Events, err)
		}
	})
}

func TestARestartIsPossibleWithoutAPlan(t *testing.T) {
	forOldRulesAndPlainSDK(t, func(t *testing.T, u unmarkedRun) {
		u.r.Episodes++ // its history lacks one
		if f, err := ForecastAnew(u.s, anAddress, u.r, history.Restart, RewindOptions{}); err != nil || f.Plan != nil || f.Unread == "" {
			t.Errorf("%+v, %v", f, err)
		}
	})
}
