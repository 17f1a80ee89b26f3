package raftlog

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/peer"
)

// reply sends the answer to a request of another host.
type reply = func([]byte, error)

// handle registers the handlers of all methods.
func (h *Host) handle() {
	n := h.cfg.Network
	n.Handle(methodAppend, h.guard(h.handleAppend))
	n.Handle(methodValues, h.guard(h.handleValues))
	n.Handle(methodFetch, h.guard(h.repairs.handleFetch))
	n.Handle(methodVote, h.guard(h.handleVote))
	n.Handle(methodPreVote, h.guard(h.handlePreVote))
	n.Handle(methodTimeout, h.guard(h.handleTimeout))
	n.Handle(methodBegin, h.guard(h.handleBegin))
	n.Handle(methodBlock, h.guard(h.blockHandler(methodBlock)))
	n.Handle(methodS2Block, h.guard(h.blockHandler(methodS2Block)))
	n.Handle(methodFinish, h.guard(h.handleFinish))
	n.Handle(methodTerms, h.guard(h.handleTerms))
	n.Handle(methodLost, h.guard(h.handleLost))
	n.Handle(methodHashes, h.guard(h.handleHashes))
	n.Handle(methodAges, h.guard(h.handleAges))
}

// guard keeps a failed host mute. The host accepts no request, and its answers to earlier
// requests become ErrClosed.
func (h *Host) guard(handle func(peer.NodeID, []byte, reply)) peer.Handler {
	return func(from peer.NodeID, body []byte, answer func([]byte, error)) {
		if h.failed() {
			answer(nil, ErrClosed)
			return
		}
		handle(from, body, func(body []byte, err error) {
			if h.failed() {
				body, err = nil, ErrClosed
			}
			answer(body, err)
		})
	}
}

// accept returns the running replica that a frame is addressed to.
func (h *Host) accept(from peer.NodeID, body []byte) (*Group, frame, decoder, error) {
	f, d, err := openFrame(body)
	if err != nil {
		return nil, f, d, err
	}
	g := h.group(f.group)
	if g == nil || g.log.server != f.target || f.source.Node() != from || f.source.Lineage() != f.target.Lineage() {
		return nil, f, d, fmt.Errorf("group %d, server %s: %w", f.group, f.target, errFrameRefused)
	}
	return g, f, d, nil
}

// toRaft decodes a frame, gives the request to Raft and sends Raft's answer.
func (h *Host) toRaft(from peer.NodeID, body []byte, answer reply, decode func(*raftRun, frame, decoder) (any, error), encode func(any) []byte) {
	g, f, d, err := h.accept(from, body)
	if err != nil {
		answer(nil, err)
		return
	}
	run := g.running()
	if run == nil {
		answer(nil, fmt.Errorf("group %d: %w", f.group, errFrameRefused))
		return
	}
	command, err := decode(run, f, d)
	if err != nil {
		answer(nil, err)
		return
	}
	run.transport.take(command, func(r raft.RPCResponse) {
		if r.Error != nil {
			answer(nil, r.Error)
			return
		}
		answer(encode(r.Response), nil)
	})
}

func (h *Host) handleAppend(from peer.NodeID, body []byte, answer reply) {
	var (
		group     *Group
		committed uint64 // by the leader
		held      pins
	)
	h.toRaft(from, body,
		func(body []byte, err error) {
			held.release()
			answer(body, err)
		},
		func(run *raftRun, f frame, d decoder) (any, error) {
			request, index, err := decodeAppend(f, d)
			group, committed = run.group, index
			if err != nil {
				return nil, err
			}
			group.log.skipSnapshot(request)
			if held, err = group.pinValues(request.Entries); err != nil {
				return nil, err
			}
			if run.applyPause.holds(request.Entries) {
				request.LeaderCommitIndex = 0
			}
			return request, nil
		},
		func(r any) []byte {
			answer := r.(*raft.AppendEntriesResponse)
			if answer.Success && committed > 0 { // it is 0 in heartbeats
				group.heard.note(group.machine.record().applied, committed)
			}
			return encodeAppendAnswer(answer)
		})
}

// skipSnapshot removes from a request what this replica has only in its snapshot.
//
// hashicorp/raft looks for the entry before a request in the log. If only the snapshot has that entry, Raft refuses
// the request, and then all earlier ones that the leader tries. So the replica would never catch up. But no
// comparison is needed. The entries of a snapshot were committed in this replica's term or before. So every leader
// whose term Raft accepts has the same ones.
func (l *groupLog) skipSnapshot(r *raft.AppendEntriesRequest) {
	l.mu.RLock()
	snapshot, inLog := l.snapshotIndex(), l.first > 0 && l.first <= r.PrevLogEntry
	l.mu.RUnlock()
	if snapshot == 0 || r.PrevLogEntry > snapshot || inLog {
		return
	}
	r.Entries = r.Entries[min(snapshot-r.PrevLogEntry, uint64(len(r.Entries))):]
	r.PrevLogEntry, r.PrevLogTerm = 0, 0
}

// candidate returns the header of a request for a vote.
//
// hashicorp/raft refuses a candidate that is no voter in this replica's newest
// configuration. The Raft paper does not, because this replica may be behind. Example: a
// group adds a voter, and only the leader and the new voter store that change. Then the
// leader dies. Now the new voter has the longest log, but the others would refuse it for
// ever.
//
// Terms, logs and the candidate's own configuration are enough to decide an election. So
// an unknown candidate gets the ID of a known voter here. For a vote, Raft only looks up
// this ID in the configuration. It remembers votes and leaders by the address, which is
// still the candidate's own.
func (run *raftRun) candidate(source ServerID) raft.RPCHeader {
	h := header(source)
	known := voters(run.raft.GetConfiguration().Configuration())
	if len(known) > 0 && !slices.Contains(known, source) {
		h.ID = []byte(known[0])
	}
	return h
}

func (h *Host) handleVote(from peer.NodeID, body []byte, answer reply) {
	h.toRaft(from, body, answer,
		func(run *raftRun, f frame, d decoder) (any, error) {
			if !h.ages.mayVote(run.group, f.source.Node()) {
				return nil, errMayNotVote
			}
			v, err := decodeBallot(d)
			return &raft.RequestVoteRequest{
				RPCHeader: run.candidate(f.source), Term: v.term,
				LastLogIndex: v.lastIndex, LastLogTerm: v.lastTerm, LeadershipTransfer: v.transfer,
			}, err
		},
		func(r any) []byte {
			v := r.(*raft.RequestVoteResponse)
			return encodeVoteAnswer(v.Term, v.Granted)
		})
}

func (h *Host) handlePreVote(from peer.NodeID, body []byte, answer reply) {
	h.toRaft(from, body, answer,
		func(run *raftRun, f frame, d decoder) (any, error) {
			if !h.ages.mayVote(run.group, f.source.Node()) {
				return nil, errMayNotVote
			}
			v, err := decodeBallot(d)
			return &raft.RequestPreVoteRequest{
				RPCHeader: run.candidate(f.source), Term: v.term, LastLogIndex: v.lastIndex, LastLogTerm: v.lastTerm,
			}, err
		},
		func(r any) []byte {
			v := r.(*raft.RequestPreVoteResponse)
			return encodeVoteAnswer(v.Term, v.Granted)
		})
}

func (h *Host) handleTimeout(from peer.NodeID, body []byte, answer reply) {
	h.toRaft(from, body, answer,
		func(_ *raftRun, f frame, d decoder) (any, error) {
			return &raft.TimeoutNowRequest{RPCHeader: header(f.source)}, d.end()
		},
		func(any) []byte { return nil })
}
