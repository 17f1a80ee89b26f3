package activities

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/gateway"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/quickpack"
	"github.com/reprise-run/reprise/partition/leader"
)

const (
	methodResults = peer.Method("activity/results")
	// resultBatch and resultBatchBytes bound one message with results.
	resultBatch      = 256
	resultBatchBytes = 1 << 20
	// resultMessages is how many messages with results for one partition may be on their way to another node.
	resultMessages = 8
	// largeResultBytes bounds the large results that are on their way from this node to others, apart from the
	// last message. So it also bounds what a leader's node gets from each other node.
	largeResultBytes = 4 << 20
	// resultPatience is how long a leader may take to record a message's results.
	resultPatience = 10 * time.Second
	// resultPause is how long results wait after no leader took them.
	resultPause = 100 * time.Millisecond
)

// resultsMessage sends results to a leader.
type resultsMessage struct {
	Partition uint32
	Results   []contract.ActivityResult
	Others    int // see runAnswer
}

// resultsAnswer says for each result whether it was recorded.
type resultsAnswer struct {
	Epoch uint64 // of the leader that answers
	Codes []rpc.Code
}

// deliver sends the results of a partition that wait to its leader.
func (w *Runner) deliver(partition uint32) {
	for {
		w.mu.Lock()
		p := w.partitions[partition]
		if p == nil || p.taking || !w.maySendResults(p) {
			w.mu.Unlock()
			return
		}
		p.taking = true
		w.mu.Unlock()
		l, epoch := w.cfg.Leaders.Here(partition)
		if l == nil {
			w.cfg.Tasks.Go(func() { w.deliverElsewhere(partition, p) })
			return
		}
		if batch, largeBytes, _ := w.takeResults(p); batch != nil {
			w.dispatcher.complete(l, resultsOf(batch), func(codes []rpc.Code) { w.delivered(partition, batch, epoch, codes) })
			// Do not wait for the answer: it comes after the commit, so later results would miss the open entry.
			w.sent(p, largeBytes)
		}
	}
}

// deliverElsewhere sends one message to a leader on another node. It takes the results only now, so that those which
// have come together share it.
func (w *Runner) deliverElsewhere(partition uint32, p *workPartition) {
	batch, largeBytes, owner := w.takeResults(p)
	if batch == nil {
		return
	}
	w.deliver(partition) // the rest
	answer, err := w.sendResults(partition, owner, batch)
	if err != nil {
		answer = resultsAnswer{}
	}
	w.sent(p, largeBytes)
	w.delivered(partition, batch, answer.Epoch, answer.Codes)
}

// maySendResults reports whether a message may leave. If large results have no room, they wait until another message
// has arrived. Call with mu held.
func (w *Runner) maySendResults(p *workPartition) bool {
	return p.sending < resultMessages && !p.resend && !w.stopped &&
		(len(p.waiting) > 0 || len(p.large) > 0 && w.sendingBytes < largeResultBytes)
}

// takeResults ends [workPartition].taking, and takes the results for a message. If there are any, call [Runner.sent]
// later.
func (w *Runner) takeResults(p *workPartition) (batch []*attempt, largeBytes int, owner peer.NodeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch p.taking = false; {
	case !w.maySendResults(p):
		return nil, 0, ""
	case len(p.waiting) > 0:
		batch, _ = takeBatch(&p.waiting)
	default:
		batch, largeBytes = takeBatch(&p.large)
	}
	p.sending++
	w.sendingBytes += largeBytes
	return batch, largeBytes, p.owner
}

// sent makes room for another message with results. largeBytes is the size of its large results.
func (w *Runner) sent(p *workPartition, largeBytes int) {
	var waiting []uint32
	w.mu.Lock()
	p.sending--
	if w.sendingBytes >= largeResultBytes && w.sendingBytes-largeBytes < largeResultBytes {
		for id, other := range w.partitions {
			if len(other.large) > 0 && other != p { // the others have their turn first
				waiting = append(waiting, id)
			}
		}
	}
	w.sendingBytes -= largeBytes
	w.mu.Unlock()
	for _, id := range waiting {
		w.deliver(id)
	}
}

// add adds a result to those that wait to be sent.
func (p *workPartition) add(a *attempt) {
	if resultBytes(a.result) > smallBytes {
		p.large = append(p.large, a)
	} else {
		p.waiting = append(p.waiting, a)
	}
}

// takeBatch takes waiting results for one message.
func takeBatch(waiting *[]*attempt) (batch []*attempt, bytes int) {
	all, count := *waiting, 0
	for count < len(all) && count < resultBatch && bytes < resultBatchBytes {
		bytes += resultBytes(all[count].result)
		count++
	}
	if count == len(all) {
		*waiting = nil
		return all, bytes
	}
	batch, *waiting = slices.Clone(all[:count]), all[count:]
	clear(all[:count]) // the rest must not keep them in memory
	return batch, bytes
}

// sendResults sends results to the partition's leader. If that is not known, it sends them to
// the node that asked for them last.
func (w *Runner) sendResults(partition uint32, owner peer.NodeID, batch []*attempt) (resultsAnswer, error) {
	to, known := w.cfg.Leaders.Find(partition)
	if !known || to == w.cfg.Self {
		to = owner
	}
	if to == w.cfg.Self {
		return resultsAnswer{}, rpc.ErrNotHere
	}
	message := resultsMessage{Partition: partition, Results: resultsOf(batch), Others: w.othersLoad(to)}
	body, err := quickpack.Marshal(message)
	if err != nil {
		return resultsAnswer{}, fmt.Errorf("encode results: %w", err)
	}
	ctx, cancel := context.WithTimeout(w.cfg.Ctx, rpc.Patience(resultPatience, len(body)))
	defer cancel()
	b, err := w.callLeader(ctx, partition, to, methodResults, body)
	if err != nil {
		return resultsAnswer{}, err
	}
	var answer resultsAnswer
	if err := quickpack.Unmarshal(b, &answer); err != nil {
		return resultsAnswer{}, fmt.Errorf("decode answer: %w", err)
	}
	return answer, nil
}

// callLeader calls the node that is said to lead a partition. If that fails, the next call goes elsewhere. A node
// without a replica of the partition may have no other way to learn that the old leader is dead.
func (w *Runner) callLeader(ctx context.Context, partition uint32, to peer.NodeID, method peer.Method, body []byte) ([]byte, error) {
	answer, err := w.cfg.RPC.Call(ctx, to, method, body)
	var redirect *rpc.RedirectError
	if errors.As(err, &redirect) {
		w.cfg.Leaders.Hint(partition, redirect.To)
	} else if err != nil {
		w.cfg.Leaders.Hint(partition, "")
	}
	return answer, err
}

// delivered forgets results that were recorded or are not wanted, and keeps the others for
// another try.
func (w *Runner) delivered(partition uint32, batch []*attempt, epoch uint64, codes []rpc.Code) {
	stale := rpc.CodeOf(api.ErrStale)
	again := 0
	var leases []*gateway.Lease
	w.mu.Lock()
	p := w.partitions[partition]
	// Only the answer of the newest leader counts. If its survey has found an attempt, it waits for the result.
	counts := len(codes) == len(batch) && epoch >= p.epoch
	for i, a := range batch {
		if counts && (codes[i] == rpc.CodeOK || codes[i] == stale || a.isFalseClaim(epoch)) {
			if w.forget(a); a.lease != nil {
				leases = append(leases, a.lease)
			}
		} else {
			p.add(a)
			again++
		}
	}
	pause := again > 0 && !p.resend
	if pause {
		p.resend = true
	}
	crowded := len(w.crowdedOut) > 0
	w.mu.Unlock()
	if leases != nil {
		w.cfg.Gateway.Forget(leases)
	}
	if crowded {
		w.tellCrowdedOut()
	}
	if pause {
		w.cfg.Tasks.Go(func() {
			if !chans.Sleep(w.cfg.Ctx, resultPause) {
				return
			}
			w.mu.Lock()
			p.resend = false
			w.mu.Unlock()
			w.deliver(partition)
		})
		return
	}
	if again == 0 {
		w.deliver(partition)
	}
}

func resultsOf(batch []*attempt) []contract.ActivityResult {
	results := make([]contract.ActivityResult, len(batch))
	for i, a := range batch {
		results[i] = *a.result
	}
	return results
}

// complete passes results to a leader on this node. It calls done once, with a code for each
// result, after the leader has answered to all.
func (d *Dispatcher) complete(l *leader.Leader, results []contract.ActivityResult, done func([]rpc.Code)) {
	var mu sync.Mutex
	codes, left := make([]rpc.Code, len(results)), len(results)
	for i, r := range results {
		answer := func(err error) {
			mu.Lock()
			codes[i] = rpc.CodeOf(err)
			left--
			last := left == 0
			mu.Unlock()
			if last {
				done(codes)
			}
		}
		if r.Unclaimed {
			d.takeUnclaimed(r)
			answer(nil)
			continue
		}
		d.finished(r.Attempt, r.Ran)
		l.Complete(r, func(err error) {
			if err == nil || errors.Is(err, api.ErrStale) {
				d.recorded(r.Attempt)
			}
			answer(err)
		})
	}
}

// leaderCaller is callLeader for declared methods.
func (w *Runner) leaderCaller(partition uint32) rpc.CallerFunc {
	return func(ctx context.Context, to peer.NodeID, method peer.Method, body []byte) ([]byte, error) {
		return w.callLeader(ctx, partition, to, method, body)
	}
}

// handleResults takes results from another node.
func (d *Dispatcher) handleResults(ctx context.Context, from peer.NodeID, body []byte) ([]byte, error) {
	var message resultsMessage
	if err := quickpack.Unmarshal(body, &message); err != nil {
		return nil, fmt.Errorf("decode results: %w", err)
	}
	d.heard(from, message.Others)
	l, epoch := d.cfg.Leaders.Here(message.Partition)
	if l == nil {
		return nil, d.cfg.Leaders.NotHere(message.Partition)
	}
	answered := make(chan []rpc.Code, 1)
	bytes := int64(len(body))
	d.cfg.Memory.Attempts.Add(bytes) // the results wait in the leader until they are recorded
	d.complete(l, message.Results, func(codes []rpc.Code) {
		d.cfg.Memory.Attempts.Give(bytes)
		if bytes > smallBytes {
			d.runner.tellCrowdedOut()
		}
		answered <- codes
	})
	select {
	case codes := <-answered:
		return quickpack.Marshal(resultsAnswer{Epoch: epoch, Codes: codes})
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
