package suspects

import (
	"maps"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// A trial needs free room on its node while it gets its place and its commit. Other attempts take room at once, so
// a backlog would keep a suspect waiting for as long as it lasts. Therefore a suspect that finds no room claims the
// next that becomes free: no warden sends other attempts of its activity and task hub to that node.

// claimLife is how long a claim lasts after the suspect has last found no room.
const claimLife = 2 * time.Second

// claim is the room of a node for an activity.
type claim struct {
	Node     peer.NodeID
	Hub      history.TaskHub
	Activity string
}

// toldClaim is a claim in [news].
type toldClaim struct {
	Claim claim
	For   time.Duration
}

// claimRoom makes or renews a claim of this node.
func (w *Warden) claimRoom(id peer.NodeID, work history.Work) {
	c, now := claim{id, work.Hub, work.Name}, time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	self := w.nodes[w.cfg.Self]
	self.dropOldClaims(now)
	until, known := self.claims[c]
	if until.Sub(now) > claimLife*3/4 || !known && len(self.claims) >= maxAsks {
		return
	}
	w.addClaim(self, c, now.Add(claimLife))
	w.tellNews()
}

// addClaim notes a claim that a node has made. Call with mu held.
func (w *Warden) addClaim(by *node, c claim, until time.Time) {
	if by.claims == nil {
		by.claims = make(map[claim]time.Time)
	}
	by.claims[c] = until
	w.anyClaims.Store(true)
}

func (n *node) dropOldClaims(now time.Time) {
	maps.DeleteFunc(n.claims, func(_ claim, until time.Time) bool { return !now.Before(until) })
}

// claimedNodes returns the nodes whose room for an activity is kept for suspects.
func (w *Warden) claimedNodes(work history.Work) (claimed []peer.NodeID) {
	if !w.anyClaims.Load() {
		return nil
	}
	now, left := time.Now(), 0
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.nodes {
		n.dropOldClaims(now)
		left += len(n.claims)
		for c := range n.claims {
			if c.Hub == work.Hub && c.Activity == work.Name {
				claimed = append(claimed, c.Node)
			}
		}
	}
	w.anyClaims.Store(left > 0)
	return claimed
}
