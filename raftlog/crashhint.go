package raftlog

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/peer"
)

// The crash hint makes failover faster. Raft's timers need one to two seconds to detect a
// dead leader. But the network often knows at once that a process is gone, because
// connections to it are refused or reset. A follower that gets this hint asks the other
// voters. If a majority has lost the process too, the follower starts an election, as if the
// leader had transferred leadership. The pause between two hints of a group doubles, so
// wrong hints cannot stop a group from working.

// crashHint limits how often a group follows a hint.
type crashHint struct {
	mu    sync.Mutex // guards the fields below
	busy  bool
	last  time.Time
	pause time.Duration
}

// hintStagger is the delay between the elections of two voters, so that they do not split the
// votes. The voter with the longest log starts first.
const hintStagger = 60 * time.Millisecond

// follow is called when the process of a node seems to be gone. It does not block.
func (h *crashHint) follow(g *Group, n peer.NodeID) {
	run := g.running()
	if run == nil || g.host.failed() {
		return
	}
	_, leader := run.raft.LeaderWithID()
	if leader == "" || ServerID(leader).Node() != n || n == g.host.cfg.Self || run.raft.State() != raft.Follower {
		return
	}
	ids := voters(run.raft.GetConfiguration().Configuration())
	if !slices.Contains(ids, g.log.server) || !h.begin(g.host.cfg.ElectionTimeout) {
		return
	}
	term := g.log.currentTerm()
	run.spawn(func() {
		defer h.end()
		rank, ok := run.awaitLost(ServerID(leader), term, ids)
		if !ok || !run.sleep(time.Duration(rank)*hintStagger) {
			return
		}
		_, now := run.raft.LeaderWithID()
		if run.raft.State() != raft.Follower || g.log.currentTerm() != term || now != "" && now != leader {
			return
		}
		g.host.cfg.Logger.Debug("started an election because the leader's process is gone", "group", g.id, "leader", leader)
		run.transport.take(&raft.TimeoutNowRequest{RPCHeader: header(g.log.server)}, func(raft.RPCResponse) {})
	})
}

// begin reports whether a hint may be followed now.
func (h *crashHint) begin(electionTimeout time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	if h.pause < electionTimeout || now.Sub(h.last) > 16*h.pause {
		h.pause = electionTimeout
	}
	if h.busy || !h.last.IsZero() && now.Sub(h.last) < h.pause {
		return false
	}
	if !h.last.IsZero() && now.Sub(h.last) <= 16*h.pause {
		h.pause *= 2
	}
	h.busy, h.last = true, now
	return true
}

func (h *crashHint) end() {
	h.mu.Lock()
	h.busy = false
	h.mu.Unlock()
}

// lostAnswer is the answer of a voter that was asked whether it has lost a process too.
type lostAnswer struct {
	agrees              bool
	lastTerm, lastIndex uint64 // of its log
}

// awaitLost repeats askLost for a moment, until a majority agrees. A dying process closes its connections one by
// one, so the first voter that notices it usually asks too early.
func (run *raftRun) awaitLost(leader ServerID, term uint64, ids []ServerID) (rank int, ok bool) {
	for pause := time.Millisecond; ; pause *= 2 {
		rank, ok = run.askLost(leader, term, ids)
		if ok || pause > hintStagger || !run.sleep(pause) || run.group.log.currentTerm() != term {
			return rank, ok
		}
	}
}

// askLost asks the other voters whether they have lost the leader's process too, and know no
// newer leader. ok means that a majority agrees, including this replica. rank is how many of
// them should start an election first, because they have a longer log.
func (run *raftRun) askLost(leader ServerID, term uint64, ids []ServerID) (rank int, ok bool) {
	g := run.group
	ctx, cancel := context.WithTimeout(run.ctx, g.host.cfg.ElectionTimeout/2)
	defer cancel()
	type answer struct {
		from ServerID
		lostAnswer
	}
	answers := make(chan answer, len(ids))
	waiting := 0
	for _, id := range ids {
		if id == g.log.server || id.Node() == leader.Node() {
			continue
		}
		waiting++
		b := frame{g.id, id, g.log.server}.begin(64)
		b = appendString(b, string(leader))
		b = binary.BigEndian.AppendUint64(b, term)
		g.host.cfg.Network.Request(ctx, id.Node(), methodLost, peer.Urgent, seal(b), func(body []byte, err error) {
			a := answer{from: id}
			if err == nil {
				a.lostAnswer = decodeLostAnswer(body)
			}
			answers <- a
		})
	}
	own := run.ownLost()
	agree := 1
	for ; waiting > 0; waiting-- {
		a := <-answers
		if !a.agrees {
			continue
		}
		agree++
		if betterLog(a.lostAnswer, own, a.from, g.log.server) {
			rank++
		}
	}
	return rank, agree > len(ids)/2
}

// betterLog reports whether a's log is longer than b's. If they are equal, the lower ID wins.
func betterLog(a, b lostAnswer, idA, idB ServerID) bool {
	c := logEnd{a.lastTerm, a.lastIndex}.compare(logEnd{b.lastTerm, b.lastIndex})
	return c > 0 || c == 0 && idA < idB
}

func (run *raftRun) ownLost() lostAnswer {
	a := lostAnswer{agrees: true, lastIndex: run.raft.LastIndex()}
	var l raft.Log
	if run.group.log.GetLog(a.lastIndex, &l) == nil {
		a.lastTerm = l.Term
	} else if list, _ := (snapshotStore{run.group}).List(); len(list) > 0 {
		a.lastTerm = list[0].Term
	}
	return a
}

func decodeLostAnswer(b []byte) lostAnswer {
	body, err := unseal(b)
	if err != nil {
		return lostAnswer{}
	}
	d := decoder{b: body}
	a := lostAnswer{d.bool(), d.uint64(), d.uint64()}
	if d.end() != nil {
		return lostAnswer{}
	}
	return a
}

func (h *Host) handleLost(from peer.NodeID, body []byte, answer reply) {
	g, _, d, err := h.accept(from, body)
	if err != nil {
		answer(nil, err)
		return
	}
	leader, term := ServerID(d.string(maxServerBytes)), d.uint64()
	if err := d.end(); err != nil {
		answer(nil, err)
		return
	}
	run := g.running()
	if run == nil {
		answer(nil, errFrameRefused)
		return
	}
	// It reads the log store, so it must not run on the network's goroutine, nor after the
	// run has ended.
	if !run.spawn(func() { answer(run.sayLost(leader, term), nil) }) {
		answer(nil, errFrameRefused)
	}
}

// sayLost returns the answer to askLost.
func (run *raftRun) sayLost(leader ServerID, term uint64) []byte {
	g := run.group
	a := run.ownLost()
	_, known := run.raft.LeaderWithID()
	a.agrees = !g.host.cfg.Network.Connected(leader.Node()) && g.log.currentTerm() <= term &&
		run.raft.State() != raft.Leader && (known == "" || ServerID(known) == leader)
	b := appendBool([]byte{wireVersion}, a.agrees)
	b = binary.BigEndian.AppendUint64(b, a.lastTerm)
	b = binary.BigEndian.AppendUint64(b, a.lastIndex)
	return seal(b)
}
