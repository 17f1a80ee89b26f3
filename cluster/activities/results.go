package activities

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/cluster/rpc"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

const (
	methodResults = peer.Method("activity/results")
	// resultBatch and resultBatchBytes bound one message with results.
	resultBatch      = 256
	resultBatchBytes = 1 << 20
	// resultMessages is how many messages with results for one partition may be on their way to another node.
	resultMessages = 8
	// resultPatience is how long a leader may take to record a message's results.
	resultPatience = 10 * time.Second
	// resultPause is how long results wait after no leader took them.
	resultPause = 100 * time.Millisecond
)

// resultsMessage sends results to a leader.
type resultsMessage struct {
	Partition uint32
	Results   []leader.ActivityResult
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
		if p == nil || len(p.waiting) == 0 || p.sending >= resultMessages || p.resend || w.stopped {
			w.mu.Unlock()
			return
		}
		batch := takeBatch(p)
		owner := p.owner
		p.sending++
		w.mu.Unlock()
		if l, epoch := w.cfg.Leaders.Here(partition); l != nil {
			w.dispatcher.complete(l, resultsOf(batch), func(codes []rpc.Code) { w.delivered(partition, batch, epoch, codes) })
			// Do not wait for the answer: it comes after the commit, so later results would miss the open entry.
			w.sent(p)
			continue
		}
		w.cfg.Tasks.Go(func() {
			answer, err := w.sendResults(partition, owner, batch)
			if err != nil {
				answer = resultsAnswer{}
			}
			w.sent(p)
			w.delivered(partition, batch, answer.Epoch, answer.Codes)
		})
	}
}

// sent makes room for another message with results.
func (w *Runner) sent(p *workPartition) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.sending--
}

// takeBatch takes waiting results for one message.
func takeBatch(p *workPartition) []*attempt {
	bytes, count := 0, 0
	for count < len(p.waiting) && count < resultBatch && bytes < resultBatchBytes {
		result := p.waiting[count].result
		bytes += len(result.Result) + result.Failure.Bytes() + len(result.Progress)
		count++
	}
	batch := p.waiting[:count:count]
	p.waiting = p.waiting[count:]
	if len(p.waiting) == 0 {
		p.waiting = nil
	}
	return batch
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
	body, err := msgpack.Marshal(message)
	if err != nil {
		return resultsAnswer{}, fmt.Errorf("encode results: %w", err)
	}
	ctx, cancel := context.WithTimeout(w.cfg.Ctx, rpc.Patience(resultPatience, len(body)))
	defer cancel()
	b, err := w.cfg.RPC.Call(ctx, to, methodResults, body)
	var redirect *rpc.RedirectError
	if errors.As(err, &redirect) {
		w.cfg.Leaders.Hint(partition, redirect.To)
	}
	if err != nil {
		return resultsAnswer{}, err
	}
	var answer resultsAnswer
	if err := msgpack.Unmarshal(b, &answer); err != nil {
		return resultsAnswer{}, fmt.Errorf("decode answer: %w", err)
	}
	return answer, nil
}

// delivered forgets results that were recorded or are not wanted, and keeps the others for
// another try.
func (w *Runner) delivered(partition uint32, batch []*attempt, epoch uint64, codes []rpc.Code) {
	stale := rpc.CodeOf(leader.ErrStale)
	again := 0
	w.mu.Lock()
	p := w.partitions[partition]
	// Only the answer of the newest leader counts. If its survey has found an attempt, it waits for the result.
	counts := len(codes) == len(batch) && epoch >= p.epoch
	for i, a := range batch {
		if counts && (codes[i] == rpc.CodeOK || codes[i] == stale) {
			w.forget(a)
		} else {
			p.waiting = append(p.waiting, a)
			again++
		}
	}
	pause := again > 0 && !p.resend
	if pause {
		p.resend = true
	}
	w.mu.Unlock()
	if pause {
		w.cfg.Tasks.Go(func() {
			select {
			case <-time.After(resultPause):
			case <-w.cfg.Ctx.Done():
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

func resultsOf(batch []*attempt) []leader.ActivityResult {
	results := make([]leader.ActivityResult, len(batch))
	for i, a := range batch {
		results[i] = *a.result
	}
	return results
}

// complete passes results to a leader on this node. It calls done once, with a code for each
// result, after the leader has answered to all.
func (d *Dispatcher) complete(l *leader.Leader, results []leader.ActivityResult, done func([]rpc.Code)) {
	var mu sync.Mutex
	codes, left := make([]rpc.Code, len(results)), len(results)
	for i, r := range results {
		d.finished(r.Attempt, r.Ran)
		l.Complete(r, func(err error) {
			if err == nil || errors.Is(err, leader.ErrStale) {
				d.recorded(r.Attempt)
			}
			mu.Lock()
			codes[i] = rpc.CodeOf(err)
			left--
			last := left == 0
			mu.Unlock()
			if last {
				done(codes)
			}
		})
	}
}

// handleResults takes results from another node.
func (d *Dispatcher) handleResults(ctx context.Context, from peer.NodeID, body []byte) ([]byte, error) {
	var message resultsMessage
	if err := msgpack.Unmarshal(body, &message); err != nil {
		return nil, fmt.Errorf("decode results: %w", err)
	}
	d.heard(from, message.Others)
	l, epoch := d.cfg.Leaders.Here(message.Partition)
	if l == nil {
		return nil, d.cfg.Leaders.NotHere(message.Partition)
	}
	answered := make(chan []rpc.Code, 1)
	d.complete(l, message.Results, func(codes []rpc.Code) { answered <- codes })
	select {
	case codes := <-answered:
		return msgpack.Marshal(resultsAnswer{Epoch: epoch, Codes: codes})
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
