package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/cluster/gossip"
	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// TestRefusalAsTooOld: a node passes the partition's clock on only where none of
// its own tries can have been executed.
func TestRefusalAsTooOld(t *testing.T) {
	expired := &leader.ExpiredError{Clock: time.Unix(5, 0)}
	for _, c := range []struct {
		name  string
		tries []error
		sure  bool
	}{
		{"at once", []error{expired}, true},
		{"after others that do not lead", []error{rpc.ErrNotHere, &rpc.RedirectError{To: "c"}, expired}, true},
		{"after one that is busy", []error{fmt.Errorf("ask b: %w", peer.ErrBusy), expired}, true},
		{"after a lost connection", []error{fmt.Errorf("ask b: %w", peer.ErrUnreachable), rpc.ErrNotHere, expired}, false},
		{"after a lost leader", []error{leader.ErrNotLeading, expired}, false},
		{"by another node that is not sure", []error{leader.ErrRequestExpired}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := testRouter(t, map[uint32]peer.NodeID{})
			tries := c.tries
			ctx, cancel := context.WithCancel(t.Context())
			err := r.route(ctx, func() (uint32, bool) { r.hints[1] = "b"; return 1, true }, nil, func(context.Context, peer.NodeID) error {
				err := tries[0]
				if tries = tries[1:]; len(tries) == 0 {
					cancel() // the caller leaves just now, and must get the same answer
				}
				return err
			})
			if sure := errors.As(err, new(*leader.ExpiredError)); sure != c.sure || !errors.Is(err, leader.ErrRequestExpired) {
				t.Errorf("%s: %v, with the clock: %v", c.name, err, sure)
			}
		})
	}
	// An answer that took long may follow another one that was lost.
	synctest.Test(t, func(t *testing.T) {
		r := testRouter(t, map[uint32]peer.NodeID{1: "b"})
		err := r.route(t.Context(), func() (uint32, bool) { return 1, true }, nil, func(context.Context, peer.NodeID) error {
			time.Sleep(leader.AnswerGrace + 1)
			return expired
		})
		if errors.As(err, new(*leader.ExpiredError)) || !errors.Is(err, leader.ErrRequestExpired) {
			t.Errorf("after a long time: %v", err)
		}
	})
}

// testRouter returns the router of a node without replicas.
func testRouter(t *testing.T, hints map[uint32]peer.NodeID) *router {
	var alive fixedMembers
	for _, node := range hints {
		alive.all = append(alive.all, gossip.Member{Name: node})
	}
	all := local.NewMembers("a", alive)
	all.Observe()
	return &router{self: "a", ctx: t.Context(), members: all, replicas: &local.Replicas{}, changed: &local.Broadcast{}, hints: hints}
}

// TestSearchEnds: when a majority of the nodes is gone, requests of callers that want it fail, also
// those that may wait for long.
func TestSearchEnds(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 3)
		w.start("b", 3)
		w.start("c", 3)
		w.ready()
		w.run(a, a, startOf("chain", "i", 1))
		w.crash("b")
		w.crash("c")
		ref := leader.InstanceRef{Hub: "default", ID: "i"}
		ctx := LimitSearch(w.within(time.Hour), 4*time.Second)
		_, queried := a.Query(ctx, leader.QueryRequest{Instance: ref, Name: "q"})
		_, waited := a.Wait(ctx, leader.WaitRequest{Instance: ref, Ended: true})
		_, started := a.StartInstance(ctx, startOf("chain", "j", 1))
		for _, err := range []error{queried, waited, started} {
			if !errors.Is(err, ErrNoLeader) || !errors.Is(err, ErrUnavailable) {
				t.Errorf("%v", err)
			}
		}
	})
}

// TestHangingLeader: a process hangs and keeps its connections. Requests that wait for its answer go to
// the next leader.
func TestHangingLeader(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 3)
		w.start("b", 3)
		w.start("c", 3)
		w.ready()
		w.eventually(a, "leaders are spread", spreadAsPreferred)
		w.network.Pause("b")
		var all sync.WaitGroup
		for i := range 12 {
			all.Go(func() {
				if in, err := a.Execute(w.within(20*time.Second), startOf("chain", fmt.Sprint("i", i), 1)); err != nil || in.Status != history.Completed {
					t.Errorf("instance %d: %v, %v", i, in.Status, err)
				}
			})
		}
		all.Wait()
		w.network.Resume("b")
	})
}

// fixedMembers is a membership that only lists its members.
type fixedMembers struct {
	local.Membership
	all []gossip.Member
}

func (m fixedMembers) Members() []gossip.Member { return m.all }
