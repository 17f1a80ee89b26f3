package host

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/engine"
)

// Only a turn can park a run, and a worker gets one only for a message. So the host sends a broken run an update that no
// code handles. That waits in the inbox of the parked run. Repaired code refuses it, which leaves nothing in the history.

var wakeUpdate = reprise.NewUpdate[reprise.None, reprise.None]("reprise.broken")

// wakePatience bounds the wait for a reply, which a parked run does not give. The update stays.
const wakePatience = 10 * time.Second

// breaker returns the function that gets the frame "broken" of a run. That runs beside the engine.
func (g *guest) breaker(code *engine.Guest, id reprise.InstanceID) func(frame) {
	var first atomic.Pointer[engine.GuestBug]
	code.Watch(first.Load)
	return func(f frame) {
		bug := cmp.Or(f.Err, &failure{Message: "its code cannot go on"})
		if first.CompareAndSwap(nil, &engine.GuestBug{Source: engine.Source{At: f.At, Stack: bug.Stack}, Message: bug.Message}) && g.wake != nil {
			go g.wake(id, f.At)
		}
	}
}

// wake gives a run a turn. A token with only the role "work" may not do that.
func (s *session) wake(id reprise.InstanceID, at string) {
	ctx, cancel := context.WithTimeout(context.Background(), wakePatience)
	defer cancel()
	c, err := s.backend.client()
	if err == nil {
		_, err = client.Update(ctx, c, id, wakeUpdate, reprise.None{})
	}
	if errors.Is(err, client.ErrDenied) {
		s.log.Error("found a bug in a run, but may not send it a message; its next turn parks it, and reprise stack shows the bug",
			"instance", id, "at", at)
	}
}
