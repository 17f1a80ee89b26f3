package cluster

import (
	"context"
	"errors"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
)

// Alive returns nil while the node works and its disk accepts writes. Otherwise the error says
// what is wrong, and the node should be restarted.
func (n *Node) Alive() error {
	n.mu.Lock()
	failed := n.failed
	n.mu.Unlock()
	switch {
	case failed:
		return errors.New("the node cannot go on; see its log")
	case n.host.DiskLate():
		return errors.New("the disk is stalled: a write or an fsync does not return")
	}
	return nil
}

// Serving returns nil if the node belongs to a cluster, and has all replicas that it should have:
// their groups have leaders, and they have caught up and vote. With [Config].Preflight, its code must
// also fit the open instances. Otherwise the error says what the node waits for.
// It does not matter how other nodes are. A node that has had all its replicas goes on serving while it gets further
// ones, so ask [Admin.SafeToStop] before you stop another node.
func (n *Node) Serving(ctx context.Context) error {
	if err := n.Alive(); err != nil {
		return err
	}
	if n.isLeaving() {
		return errors.New("the node is stopping")
	}
	if own := n.secrets.TLS.Own(); own != nil {
		if err := n.revoked.check(own); err != nil {
			return err
		}
	}
	if n.host.FileProblem() != "" && len(n.host.Damaged()) > 0 {
		return errors.New("replicas of this node do not run, because it has damaged files")
	}
	if o := n.diagnosis.findHere(ctx); o.message != "" {
		return errors.New(o.String())
	}
	if withheld := n.code.DescribeWithheld(); len(withheld) > 0 {
		return errors.New(strings.Join(withheld, "\n"))
	}
	return nil
}

// warnings says what people should repair soon although the node serves, one a line.
func (n *Node) warnings() string {
	text := n.secrets.Warnings()
	for _, line := range n.gossip.Unresolved() {
		text += line + "\n"
	}
	text += n.skew.Warnings()
	if further := n.diagnosis.readiness.Look().Further; len(further) > 0 {
		text += "this node is getting further replicas (" + local.GroupNames(further) + "); ask /safe-to-stop before you stop a node\n"
	}
	switch d := n.space.State(); {
	case d.Full:
		text += "the disk is full: make space, or the node will end\n"
	case d.Low:
		text += "the disk is nearly full: make space\n"
	}
	return text
}

// Scrub reads the node's replicated data now, at full speed, as it does slowly once a day. Damage is no error:
// [NodeDescription].DamagedFiles has it.
func (n *Node) Scrub(ctx context.Context) error { return n.host.Scrub(ctx) }

// SafeToStop returns what the cluster would lose if a node stopped now. Two nodes must not be stopped with answers
// from the same moment. Errors: [ErrNoNode], [ErrUnavailable].
func (n *Node) SafeToStop(ctx context.Context, node string) (api.StopCost, error) {
	return n.rooms.Admin.SafeToStop(ctx, node)
}
