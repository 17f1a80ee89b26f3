package cluster

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/leader"
)

// For the leaders on other nodes, a drained node binds no orchestrator and no entity. A drained node that has to
// lead still runs the code of its own partitions.

// bindingOrchestration returns the other nodes that may run an orchestrator, and bindingEntity those for an entity.
func (n *Node) bindingOrchestration(name string) []peer.NodeID {
	return slices.DeleteFunc(n.members.BindingOrchestration(name), n.drains.has)
}

func (n *Node) bindingEntity(name string) []peer.NodeID {
	return slices.DeleteFunc(n.members.BindingEntity(name), n.drains.has)
}

// drainedCode returns the drained nodes that bind the name of some work with code that no other node has.
func (n *Node) drainedCode(work history.Work) (nodes []string) {
	if len(n.drains.all()) == 0 {
		return nil
	}
	bound, binding := n.code.Orchestrations(), n.members.BindingOrchestration
	if work.Kind == history.EntityWork {
		bound, binding = n.code.Entities(), n.members.BindingEntity
	}
	codes := make(map[peer.NodeID]string)
	for _, node := range binding(work.Name) {
		codes[node] = n.members.CodeOf(node)
	}
	if slices.Contains(bound, work.Name) {
		codes[n.self] = local.CodeID(n.code.build, n.code.hash())
	}
	available := make(map[string]bool)
	for node, code := range codes {
		available[code] = available[code] || !n.drains.has(node)
	}
	for _, node := range n.drains.all() {
		if code, binds := codes[node]; binds && !available[code] {
			nodes = append(nodes, string(node))
		}
	}
	return nodes
}

// entityExecutor keeps an operation from failing for lack of code while a drained node may have that code.
type entityExecutor struct{ node *Node }

// Operations implements [leader.EntityExecutor].
func (e entityExecutor) Operations(ctx context.Context, req leader.EntityRequest) (history.Batch, error) {
	batch, err := e.node.executor.Operations(ctx, req)
	if unfit, ok := errors.AsType[*history.UnfitError](err); ok && unfit.Kind != history.UnfitState { // which never fails
		untried := slices.DeleteFunc(e.node.drainedCode(history.Work{Kind: history.EntityWork, Name: req.Name}),
			func(node string) bool { return node == string(e.node.self) })
		if len(untried) > 0 {
			return history.Batch{}, leader.ErrUnbound
		}
	}
	return batch, err
}

// causesWithDrains returns a copy of the causes of an instance that says if it waits for the code of drained nodes.
// That is not stored with a parked instance, because it changes without a turn.
func (n *Node) causesWithDrains(work history.Work, causes []history.Cause) []history.Cause {
	if len(n.drains.all()) == 0 {
		return causes
	}
	causes = slices.Clone(causes)
	for i := range causes {
		c := &causes[i]
		if n.blameSentAwayWorkers(work, c) || c.Kind != history.WaitsForCode || c.More > 0 || c.Withheld() {
			continue
		}
		nodes := n.drainedCode(work)
		if c.OnWorker || c.OnGoWorker {
			nodes = n.directory.OnlyOnDrained(work)
		}
		switch {
		case len(nodes) == 0:
		case c.State == history.CodeUnbound && (c.OnWorker || c.OnGoWorker):
			setReason(c, "", reason.WorkersDrained, nodes...)
		case c.State == history.CodeUnbound:
			setReason(c, "no node that takes work can run it; ", reason.Drained, nodes...)
		case c.State == history.CodeMismatch, c.State == history.CodeStateMismatch, c.State == history.CodeLacksLocal, c.State == history.CodePanicked:
			setReason(c, c.Reason+"; ", reason.Drained, nodes...)
		}
	}
	return causes
}

// blameSentAwayWorkers reports whether a cause lacks a worker, while drained nodes send the workers of its task hub
// away. Then it says so in the cause.
func (n *Node) blameSentAwayWorkers(work history.Work, c *history.Cause) bool {
	switch {
	case c.More > 0:
		return false
	case c.Kind == history.WaitsForActivity && c.State == history.ActivityUnbound:
		work = history.Work{Hub: work.Hub, Kind: history.ActivityWork, Name: c.Target}
	case c.Kind != history.WaitsForCode || c.State != history.CodeUnbound || c.Withheld():
		return false
	}
	nodes := n.directory.SentAwayBy(work.Hub)
	if len(nodes) == 0 || n.nodesBind(work) {
		return false
	}
	c.OnWorker = !c.OnGoWorker
	setReason(c, "", reason.WorkersSentAway, nodes...)
	return true
}
