package leader

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// backlogged returns a run that has continued as new, has enough unread events, and waits for one activity.
func backlogged() *partition.Record {
	return &partition.Record{
		Execution: "second", Lineage: partition.Lineage{FirstExecution: "first"}, Status: history.Running, Rules: partition.Rules{Edition: 2, RanksOvertaken: true}, HistoryUse: partition.HistoryUse{Episodes: 1}, OpenWork: partition.OpenWork{Activities: 1}, Messages: partition.Messages{Buffered: aheadEvents, Untaken: make([]history.Untaken, aheadEvents)},
	}
}

// An outcome overtakes events for which no code waits, and no other message ever does.
func TestWhatOvertakesABacklog(t *testing.T) {
	result := []history.Body{&history.TaskCompleted{}}
	var manyNames []history.Body
	for i := range history.MaxUntaken {
		manyNames = append(manyNames, &history.EventRaised{Name: fmt.Sprint(i)})
	}
	for name, c := range map[string]struct {
		change    func(*partition.Record)
		behind    []history.Body
		overtakes bool
	}{
		"the one step":           {behind: result, overtakes: true},
		"a second step":          {behind: []history.Body{result[0], result[0]}, overtakes: true},
		"a deadline":             {behind: []history.Body{&history.TimerFired{}}, change: func(r *partition.Record) { r.Timers++ }, overtakes: true},
		"another awaited event":  {behind: result, change: func(r *partition.Record) { r.Awaits = []string{"stop"} }, overtakes: true},
		"awaited events":         {behind: result, change: func(r *partition.Record) { r.Awaits = []string{"MAIL"} }},
		"an awaited event":       {behind: []history.Body{&history.EventRaised{Name: "stop"}}, change: func(r *partition.Record) { r.Awaits = []string{"stop"} }},
		"too many names":         {behind: append(manyNames, result...), change: func(r *partition.Record) { r.Events = 100 }},
		"few unread events":      {behind: result, change: func(r *partition.Record) { r.Buffered = 1 }},
		"more than an end keeps": {behind: result, change: func(r *partition.Record) { r.StoredBytes = 1 << 30 }},
		"a first execution":      {behind: result, change: func(r *partition.Record) { r.FirstExecution = "" }},
		"older code":             {behind: result, change: func(r *partition.Record) { r.RanksOvertaken = false }},
		"an update":              {behind: []history.Body{&history.UpdateRequested{}}},
		"a cancellation":         {behind: []history.Body{&history.ExecutionCancelRequested{}}},
		"behind an update":       {behind: []history.Body{&history.UpdateRequested{}, result[0]}},
	} {
		in := &loadedInstance{record: backlogged()}
		if c.change != nil {
			c.change(in.record)
		}
		for _, b := range append([]history.Body{&history.EventRaised{Name: "mail"}, &history.EventRaised{Name: "Mail"}}, c.behind...) {
			in.messages = append(in.messages, newMessage(time.Time{}, b))
		}
		want, counts := len(in.messages), []history.EventCount(nil)
		if c.overtakes {
			want, counts = 1, []history.EventCount{{Name: "mail", Count: 2}}
		}
		if in.onlyDeferred() || in.overtakesUnstored() != c.overtakes {
			t.Errorf("%s: all is deferred: %v; events must be stored: %v", name, in.onlyDeferred(), in.overtakesUnstored())
		}
		for range 2 { // a turn that is not recorded runs again
			n, note := in.nextMessages(time.Time{})
			if n != want || in.messages[0].isNoEvent() != c.overtakes || !slices.Equal(note.Overtaken, counts) {
				t.Errorf("%s: the turn takes %d messages, and %v first, which has overtaken %v", name, n, in.messages[0].Event.Body.Kind(), note.Overtaken)
			}
		}
	}
}

func TestDeferredEventsLockOutNoOtherName(t *testing.T) {
	r, limits := backlogged(), Limits{Events: 100, FullEvents: 1000}
	for i := range r.Untaken {
		r.Untaken[i].Name = "mail"
	}
	if mail, stop := limits.refuseCount(r, 100, history.Untaken{Name: "mail"}), limits.refuseCount(r, 100, history.Untaken{Name: "stop"}); !errors.Is(mail, api.ErrFull) || stop != nil {
		t.Errorf("a full inbox answers %v for its name, and %v for another", mail, stop)
	}
}
