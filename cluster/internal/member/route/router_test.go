package route

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/peer"
)

// TestRefusalAsTooOld: a node passes the partition's clock on only where none of
// its own tries can have been executed.
func TestRefusalAsTooOld(t *testing.T) {
	expired := &api.ExpiredError{Clock: time.Unix(5, 0)}
	for _, c := range []struct {
		name  string
		tries []error
		sure  bool
	}{
		{"at once", []error{expired}, true},
		{"after others that do not lead", []error{rpc.ErrNotHere, &rpc.RedirectError{To: "c"}, expired}, true},
		{"after one that is busy", []error{fmt.Errorf("ask b: %w", peer.ErrBusy), expired}, true},
		{"after a lost connection", []error{fmt.Errorf("ask b: %w", peer.ErrUnreachable), rpc.ErrNotHere, expired}, false},
		{"after a lost leader", []error{api.ErrNotLeading, expired}, false},
		{"by another node that is not sure", []error{api.ErrRequestExpired}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := testRouter(t, map[uint32]peer.NodeID{})
			tries := c.tries
			ctx, cancel := context.WithCancel(t.Context())
			err := r.Do(ctx, func() (uint32, bool) { r.hints[1] = "b"; return 1, true }, nil, func(context.Context, peer.NodeID) error {
				err := tries[0]
				if tries = tries[1:]; len(tries) == 0 {
					cancel() // the caller leaves just now, and must get the same answer
				}
				return err
			})
			if sure := errors.As(err, new(*api.ExpiredError)); sure != c.sure || !errors.Is(err, api.ErrRequestExpired) {
				t.Errorf("%s: %v, with the clock: %v", c.name, err, sure)
			}
		})
	}
	// An answer that took long may follow another one that was lost.
	synctest.Test(t, func(t *testing.T) {
		r := testRouter(t, map[uint32]peer.NodeID{1: "b"})
		err := r.Do(t.Context(), func() (uint32, bool) { return 1, true }, nil, func(context.Context, peer.NodeID) error {
			time.Sleep(api.AnswerGrace + 1) // simulated; the grace for answers passes
			return expired
		})
		if errors.As(err, new(*api.ExpiredError)) || !errors.Is(err, api.ErrRequestExpired) {
			t.Errorf("after a long time: %v", err)
		}
	})
}

// testRouter returns the router of a node without replicas.
func testRouter(t *testing.T, hints map[uint32]peer.NodeID) *Router {
	var alive fixedMembers
	for _, node := range hints {
		alive.all = append(alive.all, gossip.Member{Name: node})
	}
	all := local.NewMembers("a", alive)
	all.Observe()
	return &Router{self: "a", ctx: t.Context(), members: all, replicas: &local.Replicas{}, changed: &local.Broadcast{}, hints: hints}
}

// fixedMembers is a membership that only lists its members.
type fixedMembers struct {
	local.Membership
	all []gossip.Member
}

func (m fixedMembers) Members() []gossip.Member { return m.all }
