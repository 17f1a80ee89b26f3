package partition

import (
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

const (
	// longOutside is how long an activity without a time limit may wait for its completion from outside, before that
	// counts as trouble.
	longOutside = 10 * time.Minute
	// manyInterruptions is how often an activity is interrupted before that counts as trouble.
	manyInterruptions = 2
)

// IdleAttempt says that a running attempt shows no sign of life, or follows one that has shown none.
type IdleAttempt struct {
	Code reason.Code // empty: neither
	Text string
}

// ReadUnlimited returns a pending activity if it is still wanted and mayHang is true for it, and otherwise nil.
func ReadUnlimited(r Reader, a Address, rec *Record, taskID int32, mayHang func(string, time.Duration, *history.TaskOptions) bool) (*Activity, error) {
	x, err := ReadActivity(r, a, taskID)
	if err != nil || x == nil || x.Canceled || !mayHang(x.Name, 0, x.Options) {
		return nil, err
	}
	tasks, _, err := ReadTasks(r, a, rec.StoredAs(), x.Episode) // only the event has the timeout
	if task := tasks[taskID]; err != nil || task == nil || !mayHang(x.Name, task.Timeout, x.Options) {
		return nil, err
	}
	return x, nil
}

// noteIdle completes and notes t if an activity with its name has no time limit, and takes long. It reports whether it has.
func (f *finder) noteIdle(a Address, rec *Record, taskID int32, x *Activity, t history.Trouble) bool {
	var idle IdleAttempt
	switch {
	case x.Name != t.Name || x.Canceled:
	case !x.Outside.IsZero():
		idle = f.longOutside(x)
	case f.Idle != nil:
		idle = f.Idle(a, rec, taskID)
	}
	if idle.Code == "" || idle.Code == reason.Interrupted && x.Interruptions < manyInterruptions {
		return false
	}
	t.Kind, t.Title = history.TroubleActivity, idle.Code.Title(fmt.Sprintf("activity %q", x.Name))
	t.Code, t.Detail, t.Oldest = string(idle.Code), idle.Text, x.First
	f.found.note(t)
	return true
}

func (f *finder) longOutside(x *Activity) IdleAttempt {
	_, _, began := x.OutsideAttempt()
	for _, earliest := range []time.Time{x.First, x.NextAttempt} {
		if began.Before(earliest) {
			began = earliest
		}
	}
	if !x.OutsideDeadline.IsZero() || !x.CloseBy.IsZero() || f.Now.Sub(began) < longOutside || strings.HasPrefix(x.Name, "reprise.") {
		return IdleAttempt{}
	}
	return IdleAttempt{reason.NotCompleted, "it has no time limit, and has waited for another system since " + began.UTC().Format(time.RFC3339)}
}
