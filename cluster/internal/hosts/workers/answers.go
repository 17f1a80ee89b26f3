package workers

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/hosts/oversized"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/wire"
)

// Answer is what a worker says about a work item.
type Answer struct {
	From  Caller
	Kind  history.WorkKind
	Token string
	// Message is the response for the kind. Nil: the worker abandons the item.
	Message proto.Message `msgpack:"-"`
}

// forwardedAnswer is an answer that has come to another node than that of its item.
type forwardedAnswer struct {
	Answer   Answer
	Abandons bool
	Encoded  []byte
	// Bearer is the access token of the answer. Only the node of the item gets it, and checks it again.
	Bearer string `msgpack:",omitempty"`
}

// Answer takes the answer to an item of any node. It does not wait until the outcome is recorded: if that fails,
// a worker gets the item again. An answer that comes twice, or after another one has counted, is ignored. One
// that makes no sense is a [api.ErrInvalid].
func (p *Pool) Answer(ctx context.Context, a Answer) error {
	bearer := access.TokenOf(ctx)
	if found, err := p.take(a, bearer); found {
		return err
	}
	nodes := p.nodesFor(a)
	hasWitnesses := a.Token != "" && (a.Kind == history.EntityWork || a.Kind == history.ActivityWork && p.HasWitnesses())
	if len(nodes) == 0 && !hasWitnesses {
		return nil
	}
	encoded, err := proto.Marshal(a.Message)
	if err != nil {
		return fmt.Errorf("encode the answer: %w", err)
	}
	f := forwardedAnswer{Answer: a, Abandons: a.Message == nil, Encoded: encoded}
	if a.Token != "" {
		f.Bearer = bearer
	}
	var unreached error
	for _, node := range nodes {
		found, err := methodAnswer.Call(ctx, p.cfg.RPC.Within(callPatience), node, f)
		if found || errors.Is(err, api.ErrInvalid) {
			return err
		}
		if err != nil {
			unreached = fmt.Errorf("%w: pass the answer on: %w", rpc.ErrUnavailable, err)
		}
	}
	if !hasWitnesses || !p.witness.tellAll(ctx, f, nodes) {
		return unreached
	}
	if !p.witness.passOnLater(f) && a.Kind == history.EntityWork { // the result of an activity reaches its leader without that
		return fmt.Errorf("%w: too many answers wait to be passed on", rpc.ErrUnavailable)
	}
	return nil
}

// AnswerRefused tells the node of an item that its answer came with an expired access token. SDKs do not send it
// again, so a worker whose own stream has expired is not awaited for that item. Nothing else changes.
func (p *Pool) AnswerRefused(ctx context.Context, a Answer, refusal error) (err error) {
	if a.Token == "" {
		p.refusedWithoutToken(a, refusal)
		return nil
	}
	if found, _ := p.handleRefused(ctx, p.cfg.Self, a); found {
		return nil
	}
	for _, node := range p.nodesFor(a) { // at most one
		_, err = methodRefused.Call(ctx, p.cfg.RPC.Within(callPatience), node, a)
	}
	return err
}

// refusedWithoutToken is for the Go SDK. Others can guess an instance and a task, so the caller must be that of the stream.
// A retry is never meant for certain: the answer may be the late one of a replica that had an earlier attempt.
func (p *Pool) refusedWithoutToken(a Answer, refusal error) {
	m, ok := a.Message.(*durabletask.ActivityResponse)
	if !ok {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	key := itemKey{Hub: a.From.Hub, Kind: history.ActivityWork, Instance: history.InstanceID(m.GetInstanceId()), TaskID: m.GetTaskId()}
	if le := p.onlyLease(a.From, key); le != nil && le.activity != nil && le.activity.Number <= 1 && access.RefusesCallerOf(le.link.ctx, refusal) {
		le.refused = true
	}
}

func (p *Pool) handleRefused(_ context.Context, _ peer.NodeID, a Answer) (found bool, _ error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	le := p.byToken[a.Token]
	if found = le != nil && le.key.Hub == a.From.Hub; found {
		le.refused = true
	}
	return found, nil
}

// nodesFor returns the other nodes that may have the item of an answer.
func (p *Pool) nodesFor(a Answer) []peer.NodeID {
	if a.Token == "" {
		p.mu.Lock()
		known := p.hadStream(a.From)
		p.mu.Unlock()
		if known {
			return nil
		}
		return p.directory.otherNodes(a.From.Hub)
	}
	if node := nodeOfToken(a.Token); node != p.cfg.Self && p.cfg.Processes()[node] != 0 {
		return []peer.NodeID{node}
	}
	return nil
}

func newToken(node peer.NodeID) string { return rand.Text() + "@" + string(node) }

// nodeOfToken returns the node that has made a completion token.
func nodeOfToken(token string) peer.NodeID {
	_, name, _ := strings.Cut(token, "@")
	return peer.NodeID(name)
}

func (p *Pool) handleAnswer(_ context.Context, _ peer.NodeID, f forwardedAnswer) (found bool, err error) {
	if !f.Abandons {
		if f.Answer.Message, err = decodeAnswer(f.Answer.Kind, f.Encoded); err != nil {
			return false, err
		}
	}
	if f.Answer.Kind == history.ActivityWork && f.Answer.Token != "" && p.leavesToWitnesses() {
		return false, nil
	}
	found, err = p.take(f.Answer, f.Bearer)
	return found || p.witness.take(f.Answer), err
}

// take ends the lease that an answer is for, if this node has it.
func (p *Pool) take(a Answer, bearer string) (found bool, err error) {
	if p.takeStop(a) {
		return true, nil
	}
	le, err := p.leaseOf(a)
	if le == nil {
		return err != nil, err
	}
	if a.Token != "" || a.From == le.link.caller { // so it comes from the reader of the stream
		access.RenewBy(le.link.ctx, bearer)
	}
	r, err := p.read(le, a.Message)
	switch {
	case errors.Is(err, errPartial), errors.Is(err, errRepeated) && a.Token == "": // the latter answers an earlier item
		return true, nil
	case err != nil:
		p.end(le, le.link.refusal("sent an invalid answer: "+err.Error()))
		return true, fmt.Errorf("%w: answer for instance %q: %w", api.ErrInvalid, le.Position.Instance, err)
	}
	p.end(le, r)
	return true, nil
}

// leaseOf returns the lease that an answer is for; nil if there is none here.
func (p *Pool) leaseOf(a Answer) (*lease, error) {
	key := itemKey{Hub: a.From.Hub, Kind: a.Kind}
	switch m := a.Message.(type) {
	case *durabletask.OrchestratorResponse:
		key.Instance = history.InstanceID(m.GetInstanceId())
	case *durabletask.ActivityResponse:
		key.Instance, key.TaskID = history.InstanceID(m.GetInstanceId()), m.GetTaskId()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if a.Token == "" {
		return p.leaseWithoutToken(a.From, key), nil
	}
	le := p.byToken[a.Token]
	if le == nil || !le.link.disconnected.IsZero() {
		p.noteEarlierAnswer(a.From)
	}
	if le == nil {
		return nil, nil
	}
	if le.key.Hub != key.Hub || le.key.Kind != key.Kind || key.Instance != "" && le.key != key {
		return nil, fmt.Errorf("%w: the completion token belongs to another work item or task hub", api.ErrInvalid)
	}
	le.link.sendsTokens = true
	p.noteAnswer(le)
	return le, nil
}

// noteAnswer notes what an answer shows about its worker. Call with mu held.
func (p *Pool) noteAnswer(le *lease) {
	l, now := le.link, time.Now()
	if le.activity != nil {
		l.resize(le, now)
		p.awaitSilence(l)
	}
	l.backlog.answered(le, now)
	l.answered = now
	s := &l.silence[le.Work.Kind]
	s.answered, s.lasts = now, false
}

// noteEarlierAnswer learns from an answer with a token whose item was given up, or came on an earlier stream: the
// worker sends tokens, and its queue moves. Call with mu held.
func (p *Pool) noteEarlierAnswer(from Caller) {
	for _, l := range p.links[from.Hub] {
		if l.caller == from && !l.omitsTokens {
			l.sendsTokens, l.backlog.moved = true, time.Now()
			chans.Signal(l.wake) // its items are not confusable
		}
	}
}

// leaseWithoutToken returns the lease for an answer of the Go SDK, which sends no tokens. Call with mu held.
func (p *Pool) leaseWithoutToken(from Caller, key itemKey) *lease {
	found := p.onlyLease(from, key)
	if found == nil {
		return nil
	}
	if l := found.link; !l.omitsTokens {
		l.omitsTokens, l.window.pace = true, paceOf(l.caller.Agent, true)
	}
	p.noteAnswer(found)
	return found
}

// onlyLease returns the only lease with a key that the caller may have, or nil. Call with mu held.
func (p *Pool) onlyLease(from Caller, key itemKey) (found *lease) {
	for _, le := range p.byKey[key] {
		// Nodes replace old connections. The stream then stays on the old one, and answers come on the new one.
		if l := le.link; l.caller != from && (l.sendsTokens || !l.caller.resembles(from) || p.hadStream(from)) {
			continue
		}
		if found != nil {
			return nil
		}
		found = le
	}
	return found
}

// resembles reports whether two connections may come from the same program.
func (c Caller) resembles(other Caller) bool {
	host := func(address string) string { return address[:strings.LastIndex(address, ":")+1] }
	return c.Agent == other.Agent && host(c.Connection) == host(other.Connection)
}

// hadStream reports whether a connection is or was that of a worker's stream. Call with mu held.
func (p *Pool) hadStream(c Caller) bool {
	return slices.Contains(p.former, c.Connection) || slices.ContainsFunc(p.links[c.Hub], func(l *link) bool { return l.caller == c })
}

// read returns what a message means for its item. It checks the message here, so that the worker hears what is wrong.
func (p *Pool) read(le *lease, message proto.Message) (_ reply, err error) {
	switch m := message.(type) {
	case nil:
		return le.link.refusal("has abandoned it; it may run another version"), nil
	case *durabletask.OrchestratorResponse:
		if m.GetRequiresHistory() {
			return le.link.refusal("has asked for the history again"), nil
		}
		if m, err = p.join(le, m); err != nil {
			return reply{}, err
		}
		episode, err := le.Position.episode(m)
		return reply{answer: m, episode: episode}, err
	case *durabletask.EntityBatchResult:
		if m.GetRequiresState() {
			return le.link.refusal("has asked for the state again"), nil
		}
		if f := wire.Failure(m.GetFailureDetails()); f != nil && !oversized.Operations(m) {
			return le.link.refusal("could not run the operations: " + f.Message), nil
		}
		_, err = le.batch(m)
	}
	return reply{answer: message}, err
}
