package partition

import (
	"math"
	"time"

	"github.com/reprise-run/reprise/history"
)

// A grace is a timer with a [history.AwaitedStep]. The step is the value of the timer's row, so a new leader finds it
// when it loads its timers.

// startTimer carries out a TimerCreated. The grace of an activity that never began ends at once.
func startTimer(s Store, a Address, r *Record, id int32, b *history.TimerCreated, t Turn, fx *Effects) {
	if b.Step != nil && t.NotBegun[b.Step.TaskID] {
		fired := &history.TimerFired{TimerID: id, FireAt: t.Began, NotBegun: true}
		fx.Returned = append(fx.Returned, &InboxMessage{Event: arrivedEvent(t.Began, fired)})
		return
	}
	createTimer(s, a, r, id, withJitter(a, r, id, b, t.Episode.Jitter), fx)
}

// searchedEpisodes bounds the episodes in which [DecidedAfter] looks for a decision.
const searchedEpisodes = 256

// DecidedAfter returns an ID from which on all decisions of an instance were made after a time.
func DecidedAfter(s Reader, a Address, t time.Time) (int32, error) {
	r, err := ReadRecord(s, a)
	if err != nil || r == nil || r.Created.After(t) {
		return 0, err
	}
	h := HistoryReader{Address: a, Execution: r.StoredAs(), Omit: func(history.Event) bool { return true }}
	from := int64(0)
	for to := r.Episodes; from < to; {
		middle := (from + to) / 2
		events, err := h.Episode(s, middle)
		if err != nil {
			return 0, err
		}
		if len(events) > 0 && events[0].Time.After(t) {
			to = middle
		} else {
			from = middle + 1
		}
	}
	for episode := from; episode < min(r.Episodes, from+searchedEpisodes); episode++ {
		events, err := h.Episode(s, episode)
		if err != nil {
			return 0, err
		}
		for _, e := range events {
			if e.ID != history.NoID {
				return e.ID, nil
			}
		}
	}
	return math.MaxInt32, nil
}
