package control

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// Revocations are part of the layout, which each node stores, and reads before it opens a port. The answer
// says why a revocation is refused; it is empty if it is not.
var methodRevoke = rpc.Declare[revokeRequest, string]("cluster/revoke", rpc.JSON.AnsweredIn(rpc.Verbatim))

// ErrRevocationRefused says that the revocations are as they were.
var ErrRevocationRefused = api.Errorf(api.CodeRefused, "revocation refused")

// Revocation revokes a removed node, or else a certificate.
type Revocation struct {
	Node        string       `json:",omitempty"`
	Certificate certs.Target `json:",omitzero"`
	Undo        bool         `json:",omitempty"` // accept the certificate
}

// revokeRequest asks the leader of the system group to commit a revocation. The answer is why it refuses; empty if not.
type revokeRequest struct {
	Cluster string
	Change  Revocation `json:",omitzero"`
	// Done is the node that has committed it. If it is set, the receiver only fetches the layout from there.
	Done peer.NodeID `json:",omitempty"`
}

// Revoke commits a revocation by way of the leader of the system group. When it returns, that is in force on all
// nodes but the untold ones, which learn it by gossip. Errors: [ErrRevocationRefused], [rpc.ErrUnavailable].
func (c *Control) Revoke(ctx context.Context, leader peer.NodeID, r Revocation) (untold []string, err error) {
	if err := c.checkUnused(ctx, r); err != nil {
		return nil, err
	}
	ctx = context.WithoutCancel(ctx) // callers who revoke their own certificate lose their connection; each request has a limit
	l := c.cfg.Layouts.Current()
	refusal, err := c.askAboutRevocation(ctx, leader, revokeRequest{Cluster: l.Cluster, Change: r})
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: revoke by way of %s: %w", rpc.ErrUnavailable, leader, err)
	case refusal != "":
		return nil, fmt.Errorf("%w: %s", ErrRevocationRefused, refusal)
	}
	untold = make([]string, len(l.Nodes))
	var told sync.WaitGroup
	for i, name := range l.Names() {
		told.Go(func() {
			if _, err := c.askAboutRevocation(ctx, name, revokeRequest{Cluster: l.Cluster, Done: leader}); err != nil {
				c.cfg.Log.Warn("could not tell a node of a revocation; it learns that by gossip", "peer", name, "error", err)
				untold[i] = string(name)
			}
		})
	}
	told.Wait()
	return slices.DeleteFunc(untold, func(name string) bool { return name == "" }), nil
}

// askAboutRevocation repeats a request whose connection is lost. The revocation of a node's former key closes the
// connections on which it travels.
func (c *Control) askAboutRevocation(ctx context.Context, to peer.NodeID, req revokeRequest) (refusal string, err error) {
	for range 3 {
		refusal, err = methodRevoke.Call(ctx, c.cfg.RPC.Briefly(), to, req)
		if !errors.Is(err, peer.ErrUnreachable) || c.cfg.Members.Gone(to) {
			break
		}
	}
	return refusal, err
}

// checkUnused returns an error if a revocation may cut off a running node. Nobody could undo that without a majority.
func (c *Control) checkUnused(ctx context.Context, r Revocation) error {
	l := c.cfg.Layouts.Current()
	if _, done := l.Revoked.Keys[r.Certificate.Key]; done || r.Undo || r.Node != "" {
		return nil
	}
	told := c.cfg.AskAll(ctx)
	onlyKey := r.Certificate.From.IsZero() // so it may be that of any node
	for _, name := range c.cfg.Members.Names() {
		_, member := l.Node(name)
		switch info := told[name]; {
		case info == nil && member && (onlyKey || r.Certificate.Node == string(name)):
			return fmt.Errorf("%w: node %s does not say whether it uses this key", rpc.ErrUnavailable, name)
		case info != nil && info.Key != "" && info.Key == r.Certificate.Key && (member || len(info.Replicas) > 0):
			return fmt.Errorf(`%w: node %s uses the key of this certificate; first give it a new key, or run "reprise cluster remove"`, ErrRevocationRefused, name)
		}
	}
	return nil
}

func (c *Control) handleRevoke(ctx context.Context, _ peer.NodeID, req revokeRequest) (string, error) {
	if req.Cluster != c.cfg.Data.Record().Cluster {
		return "", fmt.Errorf("this node %w", layout.ErrOtherCluster)
	}
	if req.Done != "" {
		if err := c.Joiner.FetchLayout(ctx, req.Done); err != nil {
			return "", err
		}
		c.cfg.FollowRevocations() // another goroutine may have got the layout first, and still be storing it
		return "", nil
	}
	var refusal string // read only if the change has ended
	_, err := c.System.Change(ctx, func(l *layout.Layout) *layout.Layout {
		revoked, err := c.revokedAfter(l, req.Change)
		if err != nil {
			refusal = err.Error()
			return l
		}
		return l.WithRevoked(revoked)
	})
	if err != nil {
		return "", err
	}
	return refusal, nil
}

func (c *Control) revokedAfter(l *layout.Layout, r Revocation) (certs.Revoked, error) {
	switch _, member := l.Node(peer.NodeID(r.Node)); {
	case member:
		return l.Revoked, fmt.Errorf("node %s has joined again", r.Node)
	case r.Node != "":
		return l.Revoked.WithNode(r.Node, c.cfg.Clock())
	case r.Undo:
		t := r.Certificate
		next := l.Revoked.Without(t)
		if _, old := l.Revoked.Keys[t.Key]; old && !maps.Equal(next.Nodes, l.Revoked.Nodes) {
			return l.Revoked, fmt.Errorf("this would also accept all later certificates of the revoked node %s; to undo only the revocation of the key, give %s", t.Node, t.Key)
		}
		return next, nil
	}
	return l.Revoked.With(r.Certificate, c.cfg.Clock())
}
