//go:build long

package sim

import (
	"context"
	"time"

	"github.com/reprise-run/reprise/api"
)

// followers is the number of clients that watch orchestrations.
const followers = 4

// followNewest watches the newest orchestration until it ends, then the next one.
func (c *client) followNewest(ctx context.Context) {
	for pause(ctx, time.Duration(c.rng.IntN(1000))*time.Millisecond) {
		c.mu.Lock()
		var newest *acked
		if n := len(c.acked); n > 0 {
			newest = c.acked[n-1]
		}
		c.mu.Unlock()
		if newest != nil {
			c.follow(newest.ref)
		}
	}
}

// follow watches an orchestration through random nodes until it ends or the client gives up. The
// status must never go back, even if the leader changes (G10).
func (c *client) follow(ref api.InstanceRef) {
	var last api.WatchAnswer
	for !last.Instance.Status.Ended() {
		var a api.WatchAnswer
		err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
			a, err = node.Watch(ctx, api.WatchRequest{Instance: ref, Seen: last.Seen})
			return err
		})
		if err != nil {
			return
		}
		was, is := last.Instance, a.Instance
		switch {
		case is.HistoryEvents < was.HistoryEvents, is.Updated.Before(was.Updated), was.Execution != "" && is.Execution != was.Execution:
			c.complain("G10: a watch of %s went back from %v with %d events at %v to %v with %d at %v",
				ref.ID, was.Status, was.HistoryEvents, was.Updated, is.Status, is.HistoryEvents, is.Updated)
		case a.Seen.Sum == last.Seen.Sum:
			c.complain("G10: a watch of %s returned the same status twice: %v with %d events", ref.ID, is.Status, is.HistoryEvents)
		}
		last = a
	}
	c.followed.Add(1)
}
