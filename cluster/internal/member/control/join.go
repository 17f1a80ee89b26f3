package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// The requests about layouts between nodes. Their answers are for [layout.Decode].
var (
	methodJoin   = rpc.Declare[joinRequest, []byte]("cluster/join", rpc.JSON.AnsweredIn(rpc.Verbatim))
	methodLayout = rpc.Declare[layoutRequest, []byte]("cluster/layout", rpc.JSON.AnsweredIn(rpc.Verbatim))
)

// joinRequest asks for a place in the layout. The answer is the layout.
type joinRequest struct {
	Node layout.Node
	// Cluster is the ID of the node's cluster, empty if it has none.
	Cluster string
	// Forwarded is set if another node passed the request on.
	Forwarded bool
	// FormatLevel is the newest format level that the node knows.
	FormatLevel int    `json:",omitempty"`
	Zone        string `json:",omitempty"`
}

// layoutRequest asks for the newest layout.
type layoutRequest struct{ FormatLevel int }

// Joiner makes this node a member of a cluster, and learns newer layouts from the others.
type Joiner struct {
	self      peer.NodeID
	log       *slog.Logger
	known     int // the newest format level that this program knows
	data      *local.DataDir
	rpc       *rpc.Endpoint
	members   *local.Members
	layouts   *local.Layouts
	replicas  *local.Replicas
	router    *route.Router
	system    *System
	bootstrap *Bootstrap
	describe  func() gossip.Member
	neededBy  func(context.Context) ([]uint32, error)
	removed   bool // the log says that this node was removed
	// levelRefusal is why the format level did not rise when this node last asked. It does not ask before askAgain.
	levelRefusal error
	askAgain     time.Time
}

// Step does what this node can do now to belong to a cluster and to know its layout. settled
// is true if nothing is left to do until something changes.
func (j *Joiner) Step(ctx context.Context) (settled bool, err error) {
	if j.data.Record().Cluster == "" {
		return false, j.findCluster(ctx)
	}
	l := j.layouts.Newest()
	if l == nil {
		return false, nil // the record has the cluster; this process learns the layout next
	}
	// Some nodes may not know yet that the cluster exists. A dead one must not keep this node
	// from the rest.
	untold := j.bootstrap.tellRest(ctx)
	for _, m := range j.members.Others() {
		if m.Cluster == l.Cluster && m.Layout > l.Version {
			if err := j.FetchLayout(ctx, m.Name); err != nil {
				return false, err
			}
			l = j.layouts.Newest()
		}
	}
	if l.HasRemoved(j.self) {
		return false, j.leave(ctx)
	}
	if mine, ok := l.Node(j.self); !ok || mine != local.LayoutNode(j.describe()) {
		return false, j.joinCluster(ctx, l.Cluster)
	}
	if j.layouts.Current() == nil && l.FormatLevel < layout.OldestLevel {
		return false, errors.Join(untold, j.askForOldestLevel(ctx, l))
	}
	return untold == nil && j.members.AllInformed(), untold
}

// findCluster joins the cluster of another node, or helps to bootstrap one.
func (j *Joiner) findCluster(ctx context.Context) error {
	clusters := make(map[string]bool)
	for _, m := range j.members.Others() {
		if m.Cluster != "" {
			clusters[m.Cluster] = true
		}
	}
	switch len(clusters) {
	case 0:
		return j.bootstrap.step(ctx)
	case 1:
		for id := range clusters {
			if p := j.data.Record().Bootstrap; p != nil && p.Layout.Cluster == id {
				return j.bootstrap.catchUp(ctx, p)
			}
			return j.joinCluster(ctx, id)
		}
	}
	return errors.New("this node sees nodes of several clusters, and waits until one is left")
}

// joinCluster asks the nodes of a cluster, one after the other, for a place in it.
func (j *Joiner) joinCluster(ctx context.Context, cluster string) error {
	if j.layouts.Current() != nil && j.replicas.Leads(layout.SystemGroup) {
		return j.join(ctx, j.self)
	}
	err := errors.New("no node of the cluster is there")
	for _, m := range j.members.Others() {
		if m.Cluster != cluster {
			continue
		}
		if err = j.join(ctx, m.Name); err == nil {
			return nil
		}
	}
	return err
}

// join asks a node of a cluster for a place in its layout.
func (j *Joiner) join(ctx context.Context, by peer.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	answer, err := methodJoin.Call(ctx, j.rpc, by, joinRequest{Node: local.LayoutNode(j.describe()), Cluster: j.data.Record().Cluster, FormatLevel: j.known, Zone: j.describe().Zone})
	if err != nil {
		return fmt.Errorf("join by way of %s: %w", by, err)
	}
	l, err := layout.Decode(answer, j.known)
	if err != nil {
		return fmt.Errorf("join by way of %s: %w", by, err)
	}
	return j.enter(l)
}

// enter makes this node a member of the layout's cluster, for ever.
func (j *Joiner) enter(l *layout.Layout) error {
	record := j.data.Record()
	if record.Cluster == "" {
		if p := record.Bootstrap; p != nil && p.Layout.Cluster != l.Cluster {
			return fmt.Errorf("this node agreed to create cluster %s and cannot join cluster %s: %w; if cluster %[1]s does not exist, delete the data directory of this node, which holds nothing yet", p.Layout.Cluster, l.Cluster, layout.ErrOtherCluster)
		}
		err := j.data.Update(func(r *local.Record) { r.Cluster, r.Layout, r.Replaced = l.Cluster, l, l.Replace[j.self] })
		if err != nil {
			return err
		}
		j.log.Info("joined cluster", "cluster", l.Cluster)
	}
	j.layouts.Learn(l)
	return nil
}

// FetchLayout asks another node for a newer layout.
func (j *Joiner) FetchLayout(ctx context.Context, from peer.NodeID) error {
	l, err := AskLayout(ctx, j.rpc, from, j.data.Record().Cluster, j.known)
	if err == nil {
		j.layouts.Learn(l)
	}
	return err
}

// AskLayout returns the layout of another node of a cluster, for a program that knows the format levels up to known.
func AskLayout(ctx context.Context, r *rpc.Endpoint, from peer.NodeID, cluster string, known int) (*layout.Layout, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	answer, err := methodLayout.Call(ctx, r, from, layoutRequest{known})
	if err != nil {
		return nil, err
	}
	l, err := layout.Decode(answer, known)
	if err != nil {
		return nil, fmt.Errorf("layout of %s: %w", from, err)
	}
	if l.Cluster != cluster {
		return nil, fmt.Errorf("layout of %s: %w", from, layout.ErrOtherCluster)
	}
	return l, nil
}

// handleJoin adds a node to the layout, or passes the request on to the leader of the system
// group.
func (j *Joiner) handleJoin(ctx context.Context, _ peer.NodeID, req joinRequest) ([]byte, error) {
	l := j.layouts.Current()
	if l == nil {
		return nil, rpc.ErrNotReady
	}
	if req.Cluster != "" && req.Cluster != l.Cluster {
		return nil, fmt.Errorf("node %s with data of cluster %s cannot join cluster %s: %w", req.Node.Name, req.Cluster, l.Cluster, layout.ErrOtherCluster)
	}
	if err := checkCaller(l, req.FormatLevel); err != nil {
		return nil, err
	}
	if j.system.Leads() {
		l, err := j.system.Change(ctx, func(l *layout.Layout) *layout.Layout {
			if checkCaller(l, req.FormatLevel) != nil {
				return l // the level has just risen
			}
			if req.Cluster != "" && l.HasRemoved(req.Node.Name) {
				return l // the answer tells the node
			}
			if l.Revoked.Bans(string(req.Node.Name)) {
				return l // a node that does not know it yet has passed the request on
			}
			next := withJoined(l, req)
			if _, known := l.Node(req.Node.Name); !known {
				next = next.WithAway(j.system.away(next, awayAtJoin))
			}
			return next
		})
		if err == nil {
			err = checkCaller(l, req.FormatLevel)
		}
		if err == nil && l.Revoked.Bans(string(req.Node.Name)) {
			err = fmt.Errorf("node %s was removed and revoked; choose another name", req.Node.Name)
		}
		if err != nil {
			return nil, err
		}
		return l.Encode(), nil
	}
	if req.Forwarded {
		return nil, rpc.ErrNotHere
	}
	to, ok := j.router.Find(layout.SystemGroup)
	if !ok || to == j.self {
		return nil, rpc.ErrNotHere
	}
	req.Forwarded = true
	return methodJoin.Call(ctx, j.rpc, to, req)
}

func (j *Joiner) handleLayout(_ context.Context, _ peer.NodeID, req layoutRequest) ([]byte, error) {
	l := j.layouts.Current()
	if l == nil {
		return nil, rpc.ErrNotReady
	}
	if err := checkCaller(l, req.FormatLevel); err != nil {
		return nil, err
	}
	return l.Encode(), nil
}

// checkCaller returns an error if the program of another node does not know the format level of
// the layout. The error ends that node. Between nodes, it travels as an ErrOtherCluster.
func checkCaller(l *layout.Layout, known int) error {
	if err := l.CheckLevel(known); err != nil {
		return local.Mark(err, layout.ErrOtherCluster)
	}
	return nil
}
