package workers

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// deadline is the time limit of an execution. The protocol has none, so the server adds a timer that workers do not see.
type deadline struct {
	at           time.Time // zero: there is no limit
	armed, fired bool
}

// hasPassed reports whether the execution must end. Once there is a timer, only that counts: a rewind moves it.
func (d deadline) hasPassed(now time.Time) bool {
	return d.fired || !d.armed && !d.at.IsZero() && !now.Before(d.at)
}

// armDeadline adds the timer to an episode, if the execution needs one.
func (x *execution) armDeadline(episode *history.Episode) error {
	if x.deadline.at.IsZero() || x.deadline.armed || episode.Completion() != nil {
		return nil
	}
	last := x.position.LastID
	for _, e := range episode.Decided {
		last = max(last, e.ID)
	}
	note, err := proto.Marshal(&durabletask.ActionNote{Id: proto.Int32(history.NoID)})
	if err != nil {
		return fmt.Errorf("encode the timer for the deadline: %w", err)
	}
	episode.Decided = append(episode.Decided, history.Event{ID: last + 1, Body: &history.TimerCreated{FireAt: x.deadline.at}, Extra: note})
	return nil
}

// timeOut ends an execution after its deadline, with the same failure as Go code.
func (x *execution) timeOut() history.Episode {
	timeout := &history.Failure{Type: history.FailureTimeout, Code: reprise.ErrTimeout.ErrorCode(), Message: reprise.ErrTimeout.Error()}
	return x.cancel("the orchestration's deadline has passed", timeout)
}
