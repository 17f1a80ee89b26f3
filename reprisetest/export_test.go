package reprisetest

import (
	"context"
	"net"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
)

// Plain makes a node that binds no code.
func Plain() Option { return func(o *options) { o.plain = true } }

// MayPark lets the test go on if an instance is parked.
func MayPark() Option { return func(o *options) { o.mayPark = true } }

// Dial connects to the current process of the node.
func (n *Node) Dial(ctx context.Context) (net.Conn, error) { return n.dial(ctx, n.hosts[0].address) }

// GivenLabels returns what [Labels] has set.
func (n *Node) GivenLabels() map[string]string { return n.options.labels }

// Process returns the current process of the node.
func (n *Node) Process() *cluster.Node { return n.processOf(n.hosts[0]).node }

// SaltedCodec encodes a value differently each time.
var SaltedCodec = saltedCodec{}

// Deploy gives other code to the processes that start from now on.
func (n *Node) Deploy(r *reprise.Registry) { n.registry = n.faked(r).WrapActivities(n.withClient) }
