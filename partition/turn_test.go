package partition

import (
	"cmp"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// running returns a store with one instance that waits for an activity, a retry and a timer, and has
// a stored message.
func running(t *testing.T) (*mapStore, *Record) {
	t.Helper()
	s := newMapStore()
	started := &history.ExecutionStarted{Name: "order.fulfil", ExecutionID: "x1"}
	r := NewRecord(started, at(0))
	apply(t, s, r, Turn{Began: at(0), Messages: []*InboxMessage{{Event: event(started)}}, Episode: history.Episode{
		CustomStatus: history.Payload(`"busy"`),
		Decided: []history.Event{
			{ID: 0, Body: &history.TaskScheduled{Name: "a", Retry: policy}},
			{ID: 1, Body: &history.TaskScheduled{Name: "b"}},
			{ID: 2, Body: &history.TimerCreated{FireAt: at(10)}},
			{ID: 3, Body: &history.TaskScheduled{Name: "c"}},
		}}})
	activity, err := DecodeActivity(s.rows[string(anAddress.ActivityKey(0))])
	if err != nil {
		t.Fatal(err)
	}
	ScheduleRetry(s, anAddress, 0, activity, at(5), &history.Failure{Message: "no"}, history.Fence{Epoch: 1, N: 1})
	if err := StoreMessages(s, anAddress, r, []*InboxMessage{{Event: event(&history.TaskCompleted{TaskID: 3})}}); err != nil {
		t.Fatal(err)
	}
	return s, r
}

func apply(t *testing.T, s Store, r *Record, turn Turn) Effects {
	t.Helper()
	if err := Validate(r, turn.Episode); err != nil {
		t.Fatal(err)
	}
	turn.Ended = cmp.Or(turn.Ended, turn.Began)
	fx, err := ApplyTurn(s, anAddress, r, turn)
	if err != nil {
		t.Fatal(err)
	}
	return fx
}

// TestEndLeavesNothing ends an instance that has activities, timers and messages pending.
func TestEndLeavesNothing(t *testing.T) {
	s, r := running(t)
	messages, err := ReadInbox(s, anAddress)
	if err != nil {
		t.Fatal(err)
	}
	fx := apply(t, s, r, Turn{Began: at(20), ByServer: true, Waiting: messages, Episode: history.Episode{Decided: []history.Event{
		{ID: 4, Body: &history.ExecutionCompleted{Status: history.Terminated}},
	}}})
	if !fx.Ended || len(fx.Dropped) != 1 {
		t.Errorf("effects: %+v", fx)
	}
	if v, err := Check(s, 7); err != nil || len(v) > 0 {
		t.Errorf("%v %v", v, err)
	}
	for k := range s.rows {
		switch table := Table(k[rows.TableHeader-1]); table {
		case TableInstances, TableHistory, TableCustomStatus:
		case TableKept:
			if got := Describe([]byte(k), s.rows[k]); !strings.HasSuffix(got, "TaskCompleted of=#3") {
				t.Errorf("kept besides the result that a rewind needs: %s", got)
			}
		default:
			t.Errorf("left over: %s", Describe([]byte(k), s.rows[k]))
		}
	}
	if err := DeleteInstance(s, anAddress, r); err != nil {
		t.Fatal(err)
	}
	for k := range s.rows {
		t.Errorf("left over after removal: %s", Describe([]byte(k), s.rows[k]))
	}
}

// TestCancelDropsMessages cancels activities and a timer whose outcomes have arrived since the episode
// began.
func TestCancelDropsMessages(t *testing.T) {
	s, r := running(t)
	stored, err := ReadInbox(s, anAddress)
	if err != nil {
		t.Fatal(err)
	}
	waiting := append(stored, // the result of activity 3
		&InboxMessage{Event: event(&history.TaskFailed{TaskID: 1})},
		&InboxMessage{Event: event(&history.TaskCompleted{TaskID: 0})},
		&InboxMessage{Event: event(&history.TimerFired{TimerID: 2, FireAt: at(10)})})
	fx := apply(t, s, r, Turn{Began: at(11), Waiting: waiting, Episode: history.Episode{Decided: []history.Event{
		{ID: 4, Body: &history.TaskCanceled{TaskID: 3}},
		{ID: 5, Body: &history.TaskCanceled{TaskID: 1}},
		{ID: 6, Body: &history.TimerCanceled{TimerID: 2}},
		{ID: 7, Body: &history.TaskScheduled{Name: "d"}},
		{ID: 8, Body: &history.TaskCanceled{TaskID: 7}},
	}}})
	if got := len(fx.Dropped); got != 3 {
		t.Errorf("dropped %v", fx.Dropped)
	}
	if len(fx.Tasks) != 0 {
		t.Errorf("an activity that was canceled at once is to run: %+v", fx.Tasks)
	}
	if v, err := Check(s, 7); err != nil || len(v) > 0 {
		t.Errorf("%v %v", v, err)
	}
	if r.Activities != 1 || r.Timers != 0 || r.Stored != 0 || r.Ready {
		t.Errorf("record: %s", r)
	}
}
