package route

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// The waits between two tries of a request that found no leader.
const (
	FirstRetry = 5 * time.Millisecond
	LastRetry  = 250 * time.Millisecond
)

// ErrNoLeader ends a search that [LimitSearch] has limited.
var ErrNoLeader = api.Errorf(api.CodeNoLeader, "%w: the partition has no leader, which needs a majority of its replicas", rpc.ErrUnavailable)

// searchLimit is the key of the limit in a context.
type searchLimit struct{}

// LimitSearch limits how long requests with the context look for the leader of a partition that
// has none. Then they fail with [ErrNoLeader]. Otherwise they look until the context is done.
func LimitSearch(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, searchLimit{}, d)
}

// reached is how long a try must last to prove that it has found a leader.
const reached = time.Second

// Router finds the leaders of partitions and brings requests to them. It is safe for
// concurrent use.
type Router struct {
	self     peer.NodeID
	ctx      context.Context // ends with the node
	rpc      *rpc.Endpoint
	layouts  *local.Layouts
	members  *local.Members
	replicas *local.Replicas
	changed  *local.Broadcast // a leader may have come

	// Refusals counts the requests that were refused under load.
	Refusals Refusals
	echoes   echoes
	// commonCut is a cut in which all partitions are known to have taken part.
	commonCut atomic.Uint64

	mu    sync.Mutex             // guards hints
	hints map[uint32]peer.NodeID // the nodes that are said to lead groups
}

// NewRouter returns the router of a node. ctx ends with the node. changed fires when a leader may have come.
func NewRouter(ctx context.Context, self peer.NodeID, endpoint *rpc.Endpoint, layouts *local.Layouts, members *local.Members, replicas *local.Replicas, changed *local.Broadcast) *Router {
	return &Router{
		self: self, ctx: ctx, rpc: endpoint, layouts: layouts, members: members, replicas: replicas,
		changed: changed, hints: make(map[uint32]peer.NodeID),
	}
}

// PartitionOf returns the partition of an instance; false until the layout is known.
func (r *Router) PartitionOf(ref api.InstanceRef) (uint32, bool) {
	p := r.layouts.PartitionOf(history.SlotOf(ref.Hub, ref.ID))
	return p, p != 0
}

// AwaitLayout returns when this node knows the layout, or fails as [Router.Do] would. Call it before a request looks at
// settings: to a node that has not joined yet, every cluster seems to be without limits.
func (r *Router) AwaitLayout(ctx context.Context) error {
	if r.layouts.Current() != nil {
		return nil
	}
	limit, limited := ctx.Value(searchLimit{}).(time.Duration)
	for began, wait := time.Now(), FirstRetry; r.layouts.Current() == nil; wait = min(2*wait, LastRetry) {
		if limited && time.Since(began) >= limit {
			return fmt.Errorf("%w: %w", ErrNoLeader, rpc.ErrNotReady)
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w: %w", rpc.ErrUnavailable, ctx.Err(), rpc.ErrNotReady)
		case <-r.ctx.Done():
			return fmt.Errorf("%w: node is stopping: %w", rpc.ErrUnavailable, rpc.ErrNotReady)
		}
	}
	return nil
}

// Here returns the leader of a partition and its epoch; nil if it is not on this node.
func (r *Router) Here(partition uint32) (*leader.Leader, uint64) { return r.replicas.Leader(partition) }

// AllHere returns all leaders on this node.
func (r *Router) AllHere() []*leader.Leader { return r.replicas.Leaders() }

// Find returns the node that leads a group, as far as this node knows: from its own replica,
// or from the last answer of another node.
func (r *Router) Find(g uint32) (peer.NodeID, bool) {
	if node := r.replicas.LeaderOf(g); node != "" {
		return node, true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	node, ok := r.hints[g]
	return node, ok
}

// guess returns another node to ask for a group: the leader if it is known, or else one of
// the replicas, a different one in each try.
func (r *Router) guess(g uint32, try int) (peer.NodeID, bool) {
	if to, ok := r.Find(g); ok && to != r.self {
		return to, true
	}
	l := r.layouts.Current()
	if l == nil {
		return "", false
	}
	p, _ := l.Group(g)
	var alive []peer.NodeID
	for _, name := range append([]peer.NodeID{p.Preferred}, p.Replicas...) {
		if _, ok := r.members.Get(name); ok && name != r.self && !slices.Contains(alive, name) {
			alive = append(alive, name)
		}
	}
	if len(alive) == 0 {
		return "", false
	}
	return alive[try%len(alive)], true
}

// learn remembers what an answer, or the lack of one, says about the leader of a group.
func (r *Router) learn(g uint32, asked peer.NodeID, err error) {
	var redirect *rpc.RedirectError
	switch {
	case err == nil:
		r.Hint(g, asked)
	case errors.As(err, &redirect) && redirect.To != asked:
		r.Hint(g, redirect.To)
	case rpc.Retryable(err):
		r.Hint(g, "")
	}
}

// Hint remembers that a node is said to lead a group; "" forgets it.
func (r *Router) Hint(g uint32, to peer.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if to == "" {
		delete(r.hints, g)
	} else {
		r.hints[g] = to
	}
}

// NotHere is the answer to a request for a partition that this node does not lead.
func (r *Router) NotHere(p uint32) error {
	if to, ok := r.Find(p); ok && to != r.self {
		return &rpc.RedirectError{To: to}
	}
	return rpc.ErrNotHere
}

// Do brings a request for a partition to its leader. It calls here if the leader is on
// this node, and there with the node to forward to otherwise. It tries until ctx is done, also
// after a try whose outcome is unknown, so the request must be safe to repeat.
// [api.ErrRequestExpired] carries the partition's clock only if certainly no try was executed, and only
// then an error is a [api.OverloadError]. A refusal under load is not repeated.
func (r *Router) Do(ctx context.Context, find func() (uint32, bool),
	here func(context.Context, *leader.Leader) error, there func(context.Context, peer.NodeID) error) error {
	wait := FirstRetry
	unsure := false // whether a try may have been executed
	limit, limited := ctx.Value(searchLimit{}).(time.Duration)
	since := time.Now() // no leader was found
	for try := 0; ; try++ {
		changed := r.changed.Wait()
		began := time.Now()
		err := r.routeOnce(ctx, try, find, here, there)
		unsure = unsure || err != nil && !rpc.NothingDone(err) && rpc.Retryable(err)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, api.ErrRequestExpired) && (unsure || time.Since(began) > api.AnswerGrace):
			return api.ErrRequestExpired // without the clock, so that the caller does not send it with a new time
		case unsure && errors.Is(err, api.ErrOverloaded):
			return rpc.AfterUnknownOutcome(err)
		case ctx.Err() != nil:
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		case !rpc.Retryable(err):
			return err
		}
		if time.Since(began) >= reached {
			since = time.Now()
		}
		if limited && time.Since(since) >= limit {
			return fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
		select {
		case <-time.After(wait):
		case <-changed:
			// The new leader may be the one. The pause keeps this loop slow when there are
			// many changes.
			chans.Sleep(ctx, FirstRetry)
		case <-ctx.Done():
		case <-r.ctx.Done():
			return fmt.Errorf("%w: node is stopping: %w", rpc.ErrUnavailable, err)
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %w: %w", rpc.ErrUnavailable, ctx.Err(), err)
		}
		wait = min(2*wait, LastRetry)
	}
}

func (r *Router) routeOnce(ctx context.Context, try int, find func() (uint32, bool),
	here func(context.Context, *leader.Leader) error, there func(context.Context, peer.NodeID) error) error {
	p, ok := find()
	if !ok {
		return rpc.ErrNotReady
	}
	if l, _ := r.Here(p); l != nil {
		return here(ctx, l)
	}
	to, ok := r.guess(p, try)
	if !ok {
		return fmt.Errorf("partition %d: %w", p, rpc.ErrNotHere)
	}
	err := r.forward(ctx, p, to, there)
	r.learn(p, to, err)
	return err
}

// leaderCheck is how often a forwarded request checks whether the other node still leads.
const leaderCheck = 500 * time.Millisecond

// forward sends a request to a node, and gives up when that node no longer leads the partition. A
// process that hangs keeps its connections, so its answer would never come.
func (r *Router) forward(ctx context.Context, p uint32, to peer.NodeID, there func(context.Context, peer.NodeID) error) error {
	once, cancel := context.WithCancel(ctx)
	defer cancel()
	var moved atomic.Bool
	check := time.AfterFunc(leaderCheck, func() {
		for r.mayLead(p, to) {
			if !chans.Sleep(once, leaderCheck) {
				return
			}
		}
		moved.Store(true)
		cancel()
	})
	defer check.Stop()
	err := there(once, to)
	if err != nil && moved.Load() && ctx.Err() == nil {
		return fmt.Errorf("%w: %s no longer leads partition %d", peer.ErrUnreachable, to, p)
	}
	return err
}

// mayLead reports whether a node may lead a partition, as far as this node knows.
func (r *Router) mayLead(p uint32, node peer.NodeID) bool {
	if known := r.replicas.LeaderOf(p); known != "" && known != node {
		return false
	}
	_, alive := r.members.Get(node)
	return alive
}
