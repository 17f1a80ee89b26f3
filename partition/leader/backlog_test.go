package leader

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// backlogged returns a run that has continued as new, has enough unread events, and waits for one activity.
func backlogged() *partition.Record {
	return &partition.Record{
		Execution: "second", FirstExecution: "first", Status: history.Running, Edition: 2, Episodes: 1, Activities: 1,
		Buffered: aheadEvents, Untaken: make([]history.Untaken, aheadEvents),
	}
}

// A result overtakes events only where the code cannot race them, and no other message ever does.
func TestWhatOvertakesABacklog(t *testing.T) {
	result := []history.Body{&history.TaskCompleted{}}
	for name, c := range map[string]struct {
		change    func(*partition.Record)
		behind    []history.Body
		overtakes bool
	}{
		"the one step":           {behind: result, overtakes: true},
		"a second step":          {behind: result, change: func(r *partition.Record) { r.Activities++ }},
		"a deadline":             {behind: result, change: func(r *partition.Record) { r.Timers++ }},
		"an awaited event":       {behind: result, change: func(r *partition.Record) { r.Awaits = []string{"stop"} }},
		"few unread events":      {behind: result, change: func(r *partition.Record) { r.Buffered = 1 }},
		"more than an end keeps": {behind: result, change: func(r *partition.Record) { r.StoredBytes = 1 << 30 }},
		"a first execution":      {behind: result, change: func(r *partition.Record) { r.FirstExecution = "" }},
		"the old rules":          {behind: result, change: func(r *partition.Record) { r.Edition = 0 }},
		"an update":              {behind: []history.Body{&history.UpdateRequested{}}},
		"a cancellation":         {behind: []history.Body{&history.ExecutionCancelRequested{}}},
		"behind an update":       {behind: []history.Body{&history.UpdateRequested{}, result[0]}},
	} {
		in := &loadedInstance{record: backlogged()}
		if c.change != nil {
			c.change(in.record)
		}
		for _, b := range append([]history.Body{&history.EventRaised{}, &history.EventRaised{}}, c.behind...) {
			in.messages = append(in.messages, newMessage(time.Time{}, b))
		}
		want := len(in.messages)
		if c.overtakes {
			want = 1
		}
		if n, _ := in.nextMessages(time.Time{}); n != want || in.messages[0].isNoEvent() != c.overtakes || in.onlyDeferred() {
			t.Errorf("%s: the turn takes %d messages, and %v first", name, n, in.messages[0].Event.Body.Kind())
		}
	}
}

func TestDeferredEventsLockOutNoOtherName(t *testing.T) {
	r, limits := backlogged(), Limits{Events: 100, FullEvents: 1000}
	for i := range r.Untaken {
		r.Untaken[i].Name = "mail"
	}
	if mail, stop := limits.refuseCount(r, 100, history.Untaken{Name: "mail"}), limits.refuseCount(r, 100, history.Untaken{Name: "stop"}); !errors.Is(mail, ErrFull) || stop != nil {
		t.Errorf("a full inbox answers %v for its name, and %v for another", mail, stop)
	}
}
