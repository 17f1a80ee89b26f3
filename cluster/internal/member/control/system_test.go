package control

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// TestAway: b has been dead for an hour when this node begins to lead. It may be alive, and
// not be seen yet.
func TestAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members, see := testMembersOf("a")
		a, b := gossip.Member{Name: "a"}, gossip.Member{Name: "b"}
		see(a, b)
		see(a)
		l := layout.New("c", []layout.Node{{Name: "a"}, {Name: "b"}}, 1)
		time.Sleep(time.Hour)
		s := &System{members: members, began: time.Now()}
		want := func(what string, names ...peer.NodeID) {
			t.Helper()
			if got := s.away(l, awayAfter); !slices.Equal(got, names) {
				t.Errorf("%s: %v are away, want %v", what, got, names)
			}
			l = l.WithAway(names)
		}
		want("a new leader")
		time.Sleep(awayAfter)
		want("dead for long", "b")
		see(a, b)
		want("just back", "b")
		time.Sleep(backAfter)
		want("back")
		see(a)
		want("just dead")
	})
}

// listedMembers is a membership that only lists its members.
type listedMembers struct {
	local.Membership
	all []gossip.Member
}

func (m *listedMembers) Members() []gossip.Member { return m.all }

// testMembersOf returns what a node knows of the members, and a function that sets who is alive.
func testMembersOf(self peer.NodeID) (members *local.Members, see func(...gossip.Member)) {
	listed := &listedMembers{}
	members = local.NewMembers(self, listed)
	return members, func(alive ...gossip.Member) {
		listed.all = alive
		members.Observe()
	}
}
