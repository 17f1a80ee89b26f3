package server

import (
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/memory"
)

// New returns a server for a node.
func New(node *cluster.Node, c Config) *Server {
	if c.Access == nil {
		c.Access = node.Access() // so that nobody opens a port to everybody by mistake
	}
	c.NoKeepalive = c.NoKeepalive || node.Dev()
	return NewFor(rooms{node, node.Runs(), node.Repairs(), node.Hubs(), node.Admin(), node.Backups(), node.Hosts()}, c)
}

// rooms is the [Backend] of a node: each call goes to the room that has it.
type rooms struct {
	node *cluster.Node
	runCalls
	repairCalls
	hubCalls
	adminCalls
	backupCalls
	workerCalls
}

func (r rooms) MemoryBudget() memory.Budget { return r.node.MemoryBudget() }
func (r rooms) Operations() api.Handlers    { return r.node.Operations() }
