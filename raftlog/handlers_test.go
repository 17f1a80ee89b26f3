package raftlog

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/peer"
)

// requestAfter returns a request with three entries.
func requestAfter(previous, term uint64) *raft.AppendEntriesRequest {
	r := &raft.AppendEntriesRequest{Term: term, PrevLogEntry: previous, PrevLogTerm: term}
	for i := range uint64(3) {
		r.Entries = append(r.Entries, &raft.Log{Index: previous + 1 + i, Term: term, Type: raft.LogCommand, Data: encodeBarrier()})
	}
	return r
}

// The snapshot ends at 10.
func TestSkipSnapshot(t *testing.T) {
	for name, tc := range map[string]struct {
		first, previous uint64
		wantPrevious    uint64
		wantEntries     []uint64
	}{
		"after the snapshot":       {11, 11, 11, []uint64{12, 13, 14}},
		"in the snapshot, and log": {5, 8, 8, []uint64{9, 10, 11}},
		"at its end":               {11, 10, 0, []uint64{11, 12, 13}},
		"across its end":           {11, 8, 0, []uint64{11}},
		"without a log":            {0, 8, 0, []uint64{11}},
		"all in the snapshot":      {11, 2, 0, nil},
		"a gap":                    {0, 11, 11, []uint64{12, 13, 14}},
	} {
		r := requestAfter(tc.previous, 2)
		(&groupLog{first: tc.first, snapshot: &raft.SnapshotMeta{Index: 10}}).skipSnapshot(r)
		var entries []uint64
		for _, e := range r.Entries {
			entries = append(entries, e.Index)
		}
		if r.PrevLogEntry != tc.wantPrevious || !slices.Equal(entries, tc.wantEntries) {
			t.Errorf("%s: entries %v after %d, want %v after %d", name, entries, r.PrevLogEntry, tc.wantEntries, tc.wantPrevious)
		}
	}
}

// cutOff cuts all links of a node.
func (c *testCluster) cutOff(n *testNode) {
	c.net.Isolate([]peer.NodeID{n.id}, slices.DeleteFunc(slices.Clone(c.order), func(id peer.NodeID) bool { return id == n.id }))
}

// A snapshot may be the first that a follower hears of a new leader. The old one has other entries at these indexes.
func TestSnapshotOfNewLeaderShutsOldOneOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a", "b", "c")
		c.bootstrap(1)
		old, follower := c.put(1, "k", "v"), c.nodes["a"]
		if follower == old {
			follower = c.nodes["b"]
		}
		time.Sleep(time.Second) // of simulated time, until the follower has everything
		c.cutOff(follower)
		g := follower.group[1]
		term, last := g.log.currentTerm(), g.log.newest()
		configuration := raft.EncodeConfiguration(g.running().raft.GetConfiguration().Configuration())
		if _, err := g.install(offer{term: term + 1, index: last + 2, indexTerm: term + 1, configurationIndex: 1, configuration: configuration}, nil, 0); err != nil {
			t.Fatal(err)
		}
		request := encodeAppend(frame{group: 1, target: g.log.server, source: old.group[1].log.server}, requestAfter(last, term))
		answered := make(chan []byte, 1)
		follower.host.handleAppend(old.id, request, func(b []byte, _ error) { answered <- b })
		var answer raft.AppendEntriesResponse
		if err := decodeAppendAnswer(<-answered, &answer); err != nil || answer.Success {
			t.Errorf("the old leader gets %+v, %v; want a refusal", answer, err)
		}
	})
}
