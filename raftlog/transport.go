package raftlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
)

// transport is the raft.Transport of one run. All groups of a node share the network below
// it. Short requests have a timeout. Log entries have none: on a slow link, a large entry takes
// as long as it takes, and a second copy would only make it slower. The network reports a lost
// connection.
type transport struct {
	run      *raftRun
	network  peer.Network
	consumer chan raft.RPC
	// Raft's main loop answers each request once, in order. So the first of responses belongs
	// to the first of waiting, and answer wakes up only once for a request.
	responses chan raft.RPCResponse
	waiting   chan func(raft.RPCResponse)

	sentValues sentValues

	mu     sync.Mutex // guards closed; nothing is added to waiting after it is set
	closed bool
}

const (
	// maxWaitingRequests is how many requests may wait for Raft's main loop. More are
	// refused, which Raft treats like lost messages.
	maxWaitingRequests = 64
	// unreachablePoll is how often replication checks whether a lost node is back, or whether a
	// full queue has room again.
	unreachablePoll = 25 * time.Millisecond
	// largeBytes is the size from which log entries travel as [peer.Bulk]. Entries of other
	// groups, and all other requests between two nodes, need not wait for them.
	largeBytes = 1 << 20
)

// classOf returns the class for log entries.
func classOf(entries []*raft.Log) peer.Class { return classOfBytes(sumDataBytes(entries)) }

func classOfBytes(bytes int) peer.Class {
	if bytes >= largeBytes {
		return peer.Bulk
	}
	return peer.Normal
}

func newTransport(run *raftRun) *transport {
	return &transport{
		run:       run,
		network:   run.group.host.cfg.Network,
		consumer:  make(chan raft.RPC, maxWaitingRequests),
		responses: make(chan raft.RPCResponse, maxWaitingRequests),
		waiting:   make(chan func(raft.RPCResponse), maxWaitingRequests),
	}
}

var (
	_ raft.Transport   = (*transport)(nil)
	_ raft.WithPreVote = (*transport)(nil)
)

// Consumer implements raft.Transport.
func (t *transport) Consumer() <-chan raft.RPC { return t.consumer }

// LocalAddr implements raft.Transport. The address of a server is its ID.
func (t *transport) LocalAddr() raft.ServerAddress {
	return raft.ServerAddress(t.run.group.log.server)
}

// EncodePeer implements raft.Transport.
func (t *transport) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte { return []byte(id) }

// DecodePeer implements raft.Transport.
func (t *transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements raft.Transport. It does nothing: if heartbeats are handled
// outside Raft's main loop, logs can diverge (raft#695).
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {}

func (t *transport) frame(target raft.ServerID) frame {
	return frame{group: t.run.group.id, target: ServerID(target), source: t.run.group.log.server}
}

// call sends a short request to a server and waits for the answer.
func (t *transport) call(target raft.ServerID, m peer.Method, class peer.Class, body []byte, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(t.run.ctx, timeout)
	defer cancel()
	return t.callUntil(ctx, target, m, class, body)
}

func (t *transport) callUntil(ctx context.Context, target raft.ServerID, m peer.Method, class peer.Class, body []byte) ([]byte, error) {
	if t.run.group.host.failed() {
		return nil, ErrClosed
	}
	return peer.Call(ctx, t.network, ServerID(target).Node(), m, class, body)
}

// AppendEntries implements raft.Transport, for heartbeats and for entries.
func (t *transport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	send := t.sendEntries
	if isHeartbeat(args) {
		send = t.sendHeartbeat
	}
	full := t.limitEntries(args)
	answer, err := send(id, args)
	if err != nil {
		return err
	}
	if err := decodeAppendAnswer(answer, resp); err != nil {
		return err
	}
	t.run.group.note(ServerID(id), args, resp)
	if full && resp.Success && endOf(args).index < t.run.raft.LastIndex() {
		t.sendRest(id, args)
	}
	return nil
}

func (t *transport) sendHeartbeat(id raft.ServerID, args *raft.AppendEntriesRequest) ([]byte, error) {
	cfg := t.run.group.host.cfg
	if !t.run.group.host.heartbeats.wait(t.run.ctx) {
		return nil, ErrClosed
	}
	if !t.leadsIn(args.Term) {
		return nil, raft.ErrNotLeader // a late heartbeat would delay the election
	}
	chans.Signal(t.run.beat)
	if offer := cfg.Faults.OfferSnapshot; offer != nil && offer(t.run.group.id) {
		t.run.spawn(func() { t.offerUnasked(id, args.Term) })
	}
	sent := time.Now()
	answer, err := t.call(id, methodAppend, peer.Urgent, encodeAppend(t.frame(id), args), cfg.HeartbeatTimeout/2)
	if err == nil {
		t.run.group.roundTrip.Note(sent, time.Now())
	}
	if err == nil && !t.leadsIn(args.Term) {
		return nil, raft.ErrNotLeader // Raft would step down for a refusal, even if it leads again in a later term
	}
	return answer, err
}

func (t *transport) leadsIn(term uint64) bool {
	return t.run.raft.State() == raft.Leader && t.run.group.log.currentTerm() == term
}

// checkLeads returns an error unless this replica leads in a term, and a server is in its group.
func (t *transport) checkLeads(id ServerID, term uint64) error {
	switch {
	case t.run.group.host.failed():
		return ErrClosed
	case !t.leadsIn(term) || !contains(t.run.raft.GetConfiguration().Configuration(), id):
		return raft.ErrNotLeader
	}
	return nil
}

func (t *transport) sendEntries(id raft.ServerID, args *raft.AppendEntriesRequest) ([]byte, error) {
	t.run.group.log.limitCommit(args)
	for {
		if err := t.awaitReachable(ServerID(id), args.Term); err != nil {
			return nil, err
		}
		body, answered, err := t.encodeEntries(t.run.ctx, id, args, classOf(args.Entries))
		var answer []byte
		if err == nil {
			answer, err = t.callUntil(t.run.ctx, id, methodAppend, classOf(args.Entries), body)
			answered(err)
		}
		if !errors.Is(err, peer.ErrBusy) {
			return answer, err
		}
		if !t.run.sleep(unreachablePoll) {
			return nil, ErrClosed
		}
	}
}

// awaitReachable waits until there is a connection to a server that may get entries. It returns an error when this
// replica no longer leads in the term, or the server is no longer in the group.
//
// Without it, each failed request would double Raft's pause before the next one, up to 10 s,
// and a node that is back would stay behind for so long.
func (t *transport) awaitReachable(id ServerID, term uint64) error {
	for !t.network.Connected(id.Node()) || !t.run.group.host.ages.maySend(t.run.group, id.Node()) {
		if err := t.checkLeads(id, term); err != nil {
			return err
		}
		if !t.run.sleep(unreachablePoll) {
			return ErrClosed
		}
	}
	return nil
}

// limitEntries removes entries from a request that is too large for a message. Raft expects
// that: it continues after the last entry that is left. If the request is full, the follower may lack more.
func (t *transport) limitEntries(args *raft.AppendEntriesRequest) (full bool) {
	size, limit := 0, t.run.group.log.store.transit.ofMessage()
	for i, e := range args.Entries {
		size += sentBytes(e)
		if size > limit && i > 0 {
			clear(args.Entries[i:])
			args.Entries = args.Entries[:i]
			return true
		}
	}
	return len(args.Entries) >= t.run.group.host.cfg.MaxAppendEntries
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(id raft.ServerID, _ raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) (err error) {
	v := ballot{args.Term, args.LastLogIndex, args.LastLogTerm, args.LeadershipTransfer}
	resp.Term, resp.Granted, err = t.ballot(id, methodVote, v)
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) (err error) {
	v := ballot{term: args.Term, lastIndex: args.LastLogIndex, lastTerm: args.LastLogTerm}
	resp.Term, resp.Granted, err = t.ballot(id, methodPreVote, v)
	return err
}

func (t *transport) ballot(id raft.ServerID, m peer.Method, v ballot) (uint64, bool, error) {
	if !t.run.group.host.ages.mayVote(t.run.group, ServerID(id).Node()) {
		return 0, false, errMayNotVote
	}
	answer, err := t.call(id, m, peer.Urgent, encodeBallot(t.frame(id), v), t.run.currentElectionTimeout())
	if err != nil {
		return 0, false, err
	}
	return decodeVoteAnswer(answer)
}

// TimeoutNow implements raft.Transport.
func (t *transport) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, _ *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	_, err := t.call(id, methodTimeout, peer.Urgent, seal(t.frame(id).begin(0)), t.run.group.host.cfg.ElectionTimeout)
	return err
}

// InstallSnapshot implements raft.Transport. It ignores the reader, which is empty
// ([snapshotStore.Open]).
func (t *transport) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, _ io.Reader) error {
	if err := t.awaitReachable(ServerID(id), args.Term); err != nil {
		return err
	}
	// Raft also asks for a snapshot if it has missed answers, or if only the follower's own last entry is deleted.
	if m := t.run.group.progress.get(ServerID(id)); m.term == args.Term && m.index > 0 && t.run.group.log.continues(m.index) {
		if _, err := t.sendBacklog(id, args.Term, logEnd{m.indexTerm, m.index}); !errors.Is(err, errEntriesRefused) {
			resp.Term, resp.Success = args.Term, err == nil
			return err
		}
	}
	return t.sendSnapshot(id, args, resp)
}

// take gives a request of another replica to Raft's main loop. It does not block.
func (t *transport) take(command any, reply func(raft.RPCResponse)) {
	if err := t.enqueue(command, reply); err != nil {
		reply(raft.RPCResponse{Error: err})
	}
}

func (t *transport) enqueue(command any, reply func(raft.RPCResponse)) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return errFrameRefused
	}
	select {
	case t.waiting <- reply:
		// This cannot block: all requests in consumer or responses are in waiting too.
		t.consumer <- raft.RPC{Command: command, RespChan: t.responses}
		return nil
	default:
		return fmt.Errorf("group %d: %w", t.run.group.id, peer.ErrBusy)
	}
}

// answer sends Raft's answers.
func (t *transport) answer() {
	for {
		select {
		case <-t.run.stopped:
			t.refuseRest()
			return
		case r := <-t.responses:
			reply := <-t.waiting
			reply(r)
		}
	}
}

func (t *transport) refuseRest() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	for {
		select {
		case reply := <-t.waiting:
			reply(raft.RPCResponse{Error: errFrameRefused})
		default:
			return
		}
	}
}
