package activities

import (
	"context"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// A node may die, or lose its connection, while it runs attempts. The dispatcher finds out
// which of them are lost: a new leader surveys all nodes, and a node that may have restarted is
// audited.

const auditPause = 100 * time.Millisecond

type surveyRequest struct {
	Partition uint32
	Epoch     uint64
}

type surveyAnswer struct {
	Attempts []contract.AttemptID
	// Over is true if the node has seen a higher epoch.
	Over bool
	// Lent are those of the attempts that workers run.
	Lent []contract.AttemptID `msgpack:",omitempty"`
	// InGo are those that Go workers run. Gone are the Go workers that have left any node lately.
	InGo []contract.AttemptID `msgpack:",omitempty"`
	Gone []goneWorker         `msgpack:",omitempty"`
	// Witnessed are attempts on other nodes. Process is that of the node which answers.
	Witnessed []local.Witnessed `msgpack:",omitempty"`
	Process   uint64            `msgpack:",omitempty"`
	// Awaited and GraceLeft are those of [Config].AfterRestart.
	Awaited   []history.TaskHub `msgpack:",omitempty"`
	GraceLeft time.Duration     `msgpack:",omitempty"`
}

// Audit asks a node which attempts it still has; the others are lost. It is for a node whose
// connection was lost, or that has a new process. One audit of a node runs at a time. If
// another one is wanted meanwhile, it follows.
func (d *Dispatcher) Audit(node peer.NodeID) {
	if node == d.cfg.Self {
		return
	}
	d.mu.Lock()
	if _, runs := d.audits[node]; runs {
		d.audits[node] = true
		d.mu.Unlock()
		return
	}
	d.audits[node] = false
	d.mu.Unlock()
	for {
		d.auditOnce(node)
		chans.Sleep(d.cfg.Ctx, auditPause)
		d.mu.Lock()
		again := d.audits[node] && d.cfg.Ctx.Err() == nil
		if !again {
			delete(d.audits, node)
			d.mu.Unlock()
			return
		}
		d.audits[node] = false
		d.mu.Unlock()
	}
}

func (d *Dispatcher) auditOnce(node peer.NodeID) {
	d.mu.Lock()
	var ids []contract.AttemptID
	for id, a := range d.attempts {
		if a.to == node && a.taken {
			ids = append(ids, id)
		}
	}
	d.mu.Unlock()
	if len(ids) > 0 {
		d.auditSome(node, ids)
	}
}

// auditSome asks a node for some of its attempts. Those that it does not have are lost.
func (d *Dispatcher) auditSome(node peer.NodeID, ids []contract.AttemptID) {
	gone, err := d.askMissing(node, ids)
	if err != nil {
		gone = ids
	}
	d.mu.Lock()
	lost := gone[:0]
	for _, id := range gone {
		if a := d.attempts[id]; a != nil && a.to == node && d.lose(id, nil) { // no result has arrived meanwhile
			lost = append(lost, id)
		}
	}
	d.mu.Unlock()
	d.tellLost(node, lost)
}

// askMissing asks a node which of its attempts it no longer has.
func (d *Dispatcher) askMissing(node peer.NodeID, ids []contract.AttemptID) (gone []contract.AttemptID, err error) {
	if node == d.cfg.Self {
		return d.runner.missing(ids), nil
	}
	return methodMissing.Call(d.cfg.Ctx, rpc.CallerFunc(d.cfg.insist), node, ids)
}

// surveyNode asks one node until it answers, is gone, or ctx is done.
func (d *Dispatcher) surveyNode(ctx context.Context, node peer.NodeID, partition uint32, epoch uint64) surveyAnswer {
	if node == d.cfg.Self {
		return d.runner.answerSurvey(d.cfg.Self, partition, epoch)
	}
	for {
		if answer, err := methodSurvey.Call(ctx, d.cfg.RPC, node, surveyRequest{partition, epoch}); err == nil {
			d.cfg.Peers.Answered(node)
			return answer
		}
		if d.cfg.Peers.Gone(node) || ctx.Err() != nil {
			return surveyAnswer{}
		}
		if !chans.Sleep(ctx, workRetry) {
			return surveyAnswer{}
		}
	}
}

func (w *Runner) handleSurvey(_ context.Context, from peer.NodeID, req surveyRequest) (surveyAnswer, error) {
	return w.answerSurvey(from, req.Partition, req.Epoch), nil
}

func (w *Runner) handleMissing(_ context.Context, _ peer.NodeID, ids []contract.AttemptID) ([]contract.AttemptID, error) {
	return w.missing(ids), nil
}
