package workers

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// deadline is the time limit of an execution. The protocol has none, so the server adds a timer that workers do not see.
type deadline struct {
	at time.Time // zero: there is no limit
	serverTimer
}

// serverTimer is a timer that workers do not see.
type serverTimer struct {
	id           int32
	armed, fired bool
}

func (t *serverTimer) is(b *history.TimerFired) bool { return t.armed && t.id == b.TimerID }

func (t *serverTimer) follow(b *history.TimerFired) { t.fired = t.fired || t.is(b) }

// hasPassed reports whether the execution must end. Once there is a timer, only that counts: a rewind moves it.
func (d deadline) hasPassed(now time.Time) bool {
	return d.fired || !d.armed && !d.at.IsZero() && !now.Before(d.at)
}

// armDeadline adds the timer to an episode, if the execution needs one.
func (x *execution) armDeadline(episode *history.Episode) error {
	if x.deadline.at.IsZero() || x.deadline.armed || x.cleanup.failure != nil {
		return nil
	}
	return x.arm(episode, &history.TimerCreated{FireAt: x.deadline.at}, nil)
}

// arm adds a timer that workers do not see, unless the episode is the last one. note may be nil.
func (x *execution) arm(episode *history.Episode, timer *history.TimerCreated, note []byte) error {
	if episode.Completion() != nil {
		return nil
	}
	hidden, err := proto.Marshal(&durabletask.ActionNote{Id: proto.Int32(history.NoID)})
	if err != nil {
		return fmt.Errorf("encode a timer of the server: %w", err)
	}
	x.insert(episode, timer, append(note, hidden...))
	return nil
}

// insert adds a decision of the server behind those of the code, but before their end.
func (x *execution) insert(episode *history.Episode, body history.Body, extra []byte) {
	at, id := len(episode.Decided), x.position.LastID+1
	if episode.Completion() != nil {
		at--
		episode.Decided[at].ID++
	}
	if at > 0 {
		id = episode.Decided[at-1].ID + 1
	}
	episode.Decided = slices.Insert(episode.Decided, at, history.Event{ID: id, Body: body, Extra: extra})
}

const deadlineReason = "the orchestration's deadline has passed"

// deadlineFailure returns the same failure as Go code.
func deadlineFailure() *history.Failure {
	return canceledFailure(deadlineReason, &history.Failure{Type: history.FailureTimeout, Code: reprise.ErrTimeout.ErrorCode(), Message: reprise.ErrTimeout.Error()})
}
