package access

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
)

// A session is in the cookies of a browser, and a sign-out deletes them. But other windows have requests open that
// began with those cookies, maybe on other nodes. So each node hears of the sign-out, and ends them.

// maxSignedOut is how many sign-outs a node remembers, for requests that were on their way.
const maxSignedOut = 1024

// signedOut has the IDs of the latest sessions that have ended early. It is safe for concurrent use.
type signedOut struct {
	mu  sync.Mutex // guards ids
	ids []string
}

func (s *signedOut) add(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.ids, id) {
		s.ids = append(s.ids[max(len(s.ids)+1-maxSignedOut, 0):], id)
	}
}

func (s *signedOut) has(id string) bool {
	if id == "" {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.ids, id)
}

func newSessionID() string { return rand.Text() }

// id returns what identifies a session in all its cookies.
func (s *session) id() string {
	return fmt.Sprintf("%.32s", cmp.Or(s.ID, fmt.Sprint(s.Began.UnixNano())))
}

// OnSignOut names the function that calls [Control.EndSession] on the other nodes. Call it before the first request.
func (c *Control) OnSignOut(tell func(ctx context.Context, session string) error) {
	c.tellSignOut = tell
}

// EndSession ends the open requests of a session on this node, and refuses further ones.
func (c *Control) EndSession(id string) {
	c.signedOut.add(id)
	c.mu.Lock()
	defer c.mu.Unlock()
	for a := range c.long {
		if a.call.session == id {
			a.recheck()
		}
	}
}

// endEverywhere ends a session on all nodes.
func (c *Control) endEverywhere(ctx context.Context, s session) error {
	if c.EndSession(s.id()); c.tellSignOut == nil {
		return nil
	}
	return c.tellSignOut(context.WithoutCancel(ctx), s.id()) // the person may close the window at once
}
