package activities

import (
	"context"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/streambuf"
	"github.com/reprise-run/reprise/partition/leader"
)

// A runner brings what attempts write to streams to their leaders. It keeps the items of its own attempts until they
// are committed. Those of Go workers it only passes on, because the worker keeps them.

var methodWrites = rpc.Declare[writesMessage, writesAnswer]("activity/writes", rpc.Msgpack)

// writesMessage sends items of streams to a leader.
type writesMessage struct {
	Partition uint32
	All       []contract.Writes
}

// writesAnswer has a verdict for each of them.
type writesAnswer struct {
	Epoch    uint64 // of the leader that answers
	Verdicts []contract.WriteVerdict
}

// sendBatches sends items of the node's own attempts. It does not block.
func (w *Runner) sendBatches(batches []streambuf.Batch) {
	all := make([]contract.Writes, len(batches))
	for i, b := range batches {
		all[i] = b.Writes
	}
	w.WriteStreams(all, func(verdicts []contract.WriteVerdict) {
		for i, verdict := range verdicts {
			if verdict == contract.WriteUnwanted {
				w.cancelAttempt(all[i].Attempt, "")
			}
			batches[i].Settle(verdict)
		}
	})
}

// WriteStreams implements the Write of a gateway. The attempts must be of one partition, and must have been here.
func (w *Runner) WriteStreams(all []contract.Writes, done func([]contract.WriteVerdict)) {
	w.mu.Lock()
	stopped := w.stopped
	if !stopped { // under mu, so that it comes before the node waits for its tasks
		w.cfg.Tasks.Go(func() { done(w.verdicts(all[0].Attempt.Partition, all)) })
	}
	w.mu.Unlock()
	if stopped {
		done(make([]contract.WriteVerdict, len(all)))
	}
}

// verdicts sends writes to a leader. Without its answer, each verdict is [contract.WriteAgain].
func (w *Runner) verdicts(partition uint32, all []contract.Writes) []contract.WriteVerdict {
	answer, err := w.askWrites(partition, all)
	if err != nil || len(answer.Verdicts) != len(all) {
		w.cfg.Log.Debug("no leader took the items of streams; they are sent again", "partition", partition, "error", err)
		return make([]contract.WriteVerdict, len(all))
	}
	w.mu.Lock()
	deposed := answer.Epoch < w.partitions[partition].epoch
	w.mu.Unlock()
	for i, verdict := range answer.Verdicts {
		if deposed && verdict != contract.WriteStored { // only a commit is true whoever reports it
			answer.Verdicts[i] = contract.WriteAgain
		}
	}
	return answer.Verdicts
}

func (w *Runner) askWrites(partition uint32, all []contract.Writes) (answer writesAnswer, err error) {
	ctx, cancel := context.WithTimeout(w.cfg.Ctx, resultPatience)
	defer cancel()
	w.mu.Lock()
	owner := w.partitions[partition].owner
	w.mu.Unlock()
	if l, epoch := w.cfg.Leaders.Here(partition); l != nil {
		return writeHere(ctx, l, epoch, all)
	}
	to, known := w.cfg.Leaders.Find(partition)
	if !known || to == w.cfg.Self {
		to = owner
	}
	if to == w.cfg.Self {
		return answer, rpc.ErrNotHere
	}
	return methodWrites.Call(ctx, w.leaderCaller(partition), to, writesMessage{partition, all})
}

// writeHere passes writes to a leader on this node and waits for its answer.
func writeHere(ctx context.Context, l *leader.Leader, epoch uint64, all []contract.Writes) (writesAnswer, error) {
	type said struct {
		verdicts []contract.WriteVerdict
		err      error
	}
	answered := make(chan said, 1)
	l.WriteStreams(all, func(verdicts []contract.WriteVerdict, err error) { answered <- said{verdicts, err} })
	select {
	case s := <-answered:
		return writesAnswer{epoch, s.verdicts}, s.err
	case <-ctx.Done():
		return writesAnswer{}, ctx.Err()
	}
}

// handleWrites takes writes from another node.
func (d *Dispatcher) handleWrites(ctx context.Context, _ peer.NodeID, message writesMessage) (writesAnswer, error) {
	l, epoch := d.cfg.Leaders.Here(message.Partition)
	if l == nil {
		return writesAnswer{}, d.cfg.Leaders.NotHere(message.Partition)
	}
	return writeHere(ctx, l, epoch, message.All)
}
