package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// Nodes that only join create a cluster on request. The request makes the waiting node with the lowest
// name store a proposal, or does nothing. So no node remembers a request that it could follow at a
// wrong time. From the proposal on, all goes as with bootstrap-expect.
var (
	methodCreate  = rpc.Declare[createRequest, rpc.None]("cluster/create", rpc.JSON)
	methodWaiting = rpc.Declare[createRequest, []peer.NodeID]("cluster/waiting", rpc.JSON)
)

// createRequest asks for a proposal with at least so many nodes.
type createRequest struct {
	Nodes    int
	Proposer peer.NodeID
}

// Existing returns the ID of the cluster of this node, or of a node that it sees; empty if there is none.
func (b *Bootstrap) Existing() string {
	id := b.data.Record().Cluster
	for _, m := range b.members.Others() {
		id = cmp.Or(id, m.Cluster)
	}
	return id
}

// Create has a cluster of all waiting nodes proposed, if there are at least so many. The error says why
// that cannot be done now.
func (b *Bootstrap) Create(ctx context.Context, atLeast int) error {
	nodes, err := b.waiting(atLeast)
	if p := b.data.Record().Bootstrap; err != nil && p != nil {
		return fmt.Errorf("%w; %w", err, errUnderWay(p))
	}
	if err != nil {
		return err
	}
	req := createRequest{atLeast, nodes[0].Name}
	if req.Proposer == b.self {
		return b.proposeOnRequest(ctx, req)
	}
	_, err = methodCreate.Call(ctx, b.rpc.Briefly(), req.Proposer, req)
	return err
}

// waiting returns the nodes that wait for a cluster, by name. It returns an error if they are too few, or if
// another cluster may exist or come about.
func (b *Bootstrap) waiting(atLeast int) ([]layout.Node, error) {
	if id := b.Existing(); id != "" {
		return nil, fmt.Errorf("%s knows cluster %s", b.self, id)
	}
	var nodes []layout.Node
	for _, m := range b.members.Members() {
		if m.Expect > 0 {
			return nil, fmt.Errorf("%s has bootstrap-expect %d, and creates the cluster by itself", m.Name, m.Expect)
		}
		if !m.Leaving {
			nodes = append(nodes, local.LayoutNode(m))
		}
	}
	slices.SortFunc(nodes, func(a, b layout.Node) int { return cmp.Compare(a.Name, b.Name) })
	var missing []string
	if len(nodes) < max(atLeast, 1) {
		missing = append(missing, fmt.Sprintf("%s sees %d of %d nodes: %v", b.self, len(nodes), atLeast, namesOf(nodes)))
	}
	if silent := slices.Concat(b.unanswered(), b.partlyAnswered()); len(silent) > 0 { // a cluster may be there
		missing = append(missing, fmt.Sprintf("addresses that %s joins have not answered: %s", b.self, strings.Join(silent, ", ")))
	}
	if len(missing) > 0 {
		return nil, errors.New(strings.Join(missing, "; "))
	}
	return nodes, nil
}

// proposeOnRequest stores a proposal if all waiting nodes see the same nodes, and are free to accept it.
func (b *Bootstrap) proposeOnRequest(ctx context.Context, req createRequest) error {
	if !b.requested.TryLock() {
		return b.errProposing()
	}
	defer b.requested.Unlock()
	if p := b.data.Record().Bootstrap; p != nil {
		return errUnderWay(p)
	}
	nodes, err := b.waiting(req.Nodes)
	if err != nil {
		return err
	}
	if nodes[0].Name != b.self {
		return fmt.Errorf("the nodes have not all met yet: %s sees %v", b.self, namesOf(nodes))
	}
	for _, other := range nodes[1:] {
		theirs, err := methodWaiting.Call(ctx, b.rpc.Briefly(), other.Name, req)
		if err != nil {
			return err
		}
		if !slices.Equal(theirs, namesOf(nodes)) {
			return fmt.Errorf("the nodes have not all met yet: %s sees %v, and %s sees %v", b.self, namesOf(nodes), other.Name, theirs)
		}
	}
	b.accepting.Lock()
	defer b.accepting.Unlock()
	if r := b.data.Record(); r.Cluster != "" || r.Bootstrap != nil {
		return fmt.Errorf("%s has just accepted another cluster", b.self)
	}
	proposed, err := b.storeProposal(nodes)
	if !proposed && err == nil {
		return errors.New("the nodes have not all met yet")
	}
	return err
}

func (b *Bootstrap) handleCreate(ctx context.Context, _ peer.NodeID, req createRequest) (rpc.None, error) {
	return nil, b.proposeOnRequest(ctx, req)
}

// handleWaiting returns the names of the waiting nodes, if this node would accept a proposal with them.
func (b *Bootstrap) handleWaiting(_ context.Context, _ peer.NodeID, req createRequest) ([]peer.NodeID, error) {
	if !b.requested.TryLock() {
		return nil, b.errProposing()
	}
	defer b.requested.Unlock()
	nodes, err := b.waiting(req.Nodes)
	if err != nil {
		return nil, err
	}
	// A proposer that has lost its disk may propose again, with the same nodes: see supersedes.
	if p := b.data.Record().Bootstrap; p != nil && (p.Proposer != req.Proposer || p.Decided() || !slices.Equal(p.Layout.Names(), namesOf(nodes))) {
		return nil, errUnderWay(p)
	}
	return namesOf(nodes), nil
}

func (b *Bootstrap) errProposing() error { return fmt.Errorf("%s is proposing a cluster", b.self) }

func errUnderWay(p *local.Proposal) error {
	return fmt.Errorf("%s has proposed a cluster of %v, which all of them must accept; start those that are down, "+
		"or, if one is gone for good and no node was ever ready, start the others again with empty data directories", p.Proposer, p.Layout.Names())
}

func namesOf(nodes []layout.Node) (names []peer.NodeID) {
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return names
}
