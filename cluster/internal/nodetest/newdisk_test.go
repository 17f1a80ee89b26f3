//go:build long

package nodetest

import (
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/peer"
)

// TestDiskLostTwice: a node loses its disk, and once more before its new replica has a vote. The leader
// must not give a vote to the replica that is gone. Otherwise two of four voters would be missing,
// and the group would stay down.
func TestDiskLostTwice(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		for _, name := range []string{"a", "b", "c"} {
			w.start(name, 3)
		}
		w.ready()
		replaceDisk := func() {
			w.crash("c")
			delete(w.disks, "c")
			w.start("c", 3)
		}
		replaceDisk()
		for deadline := time.Now().Add(time.Minute); !newFollower(w, "c"); time.Sleep(time.Millisecond) { // simulated; polls until c follows
			if time.Now().After(deadline) {
				t.Fatal("the new replicas of c never follow without a vote")
			}
		}
		replaceDisk()
		w.network.Crash("c")    // the others know its new process, and get no answer from it
		time.Sleep(time.Second) // until they have asked it
		w.crash("c")
		w.start("c", 3)
		w.eventually(w.nodes["a"], "c has replicas with a vote again", everyGroup(func(p api.Partition) bool {
			return p.Leader != "" && len(p.Replicas) == 3 &&
				!slices.ContainsFunc(p.Replicas, func(r api.Replica) bool { return !r.Voter || !r.Reachable })
		}))
	})
}

// newFollower reports whether a leader has a replica on a node that is caught up, while another one that
// the node has lost still has the vote.
func newFollower(w *testCluster, name peer.NodeID) bool {
	for _, n := range w.nodes {
		for _, r := range n.Replicas.All() {
			follows, votes := false, false
			for _, s := range r.Group.Configuration() {
				if s.ID.Node() == name {
					follows = follows || !s.Voter && r.Group.CaughtUp(s.ID)
					votes = votes || s.Voter
				}
			}
			if follows && votes {
				return true
			}
		}
	}
	return false
}
