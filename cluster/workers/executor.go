package workers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// GoCode runs the code that Go programs bind, on any node.
type GoCode interface {
	leader.Executor
	leader.EntityExecutor
}

// Executor runs orchestrators and entities for all leaders on this node: in a Go program if one binds them, and
// otherwise on a worker. It is safe for concurrent use.
type Executor struct {
	cfg       *Config
	code      GoCode
	pool      *Pool
	directory *Directory
	kept      *keptExecutions
}

const (
	// firstPause is how long a worker does not get again what it has refused. The pause doubles each time.
	firstPause = 200 * time.Millisecond
	// askPatience is how long the executor asks workers again before it lets the instance be parked.
	askPatience = 2 * time.Second
)

// noWorkerError is the [leader.ErrUnbound] of an instance that waits for a worker.
type noWorkerError string

func (e noWorkerError) Error() string { return string(e) }
func (e noWorkerError) Unwrap() error { return leader.ErrUnbound }

// IsReason reports whether the reason of a parked instance is the text of a [noWorkerError].
func IsReason(reason string) bool {
	return strings.HasPrefix(reason, "worker ") || strings.HasPrefix(reason, "its worker") || strings.HasPrefix(reason, "no worker ")
}

// Query implements [leader.Executor].
func (e *Executor) Query(ctx context.Context, q leader.Inquiry) (leader.QueryAnswer, error) {
	if q.Execution.Worker != nil {
		return leader.QueryAnswer{}, fmt.Errorf("%w: it runs on a worker, and these have no queries; read its custom status", leader.ErrNoHandler)
	}
	return e.code.Query(ctx, q)
}

// Forget implements [leader.Executor].
func (e *Executor) Forget(key leader.ExecutionKey) {
	e.kept.take(key)
	e.code.Forget(key)
}

// ForgetEpoch implements [leader.Executor].
func (e *Executor) ForgetEpoch(partition uint32, epoch uint64) {
	e.kept.forgetEpoch(partition, epoch)
	e.code.ForgetEpoch(partition, epoch)
}

// fallsToWorkers reports whether workers get what Go programs have answered with err.
func (e *Executor) fallsToWorkers(work history.Work, err error) bool {
	return errors.Is(err, leader.ErrUnbound) && !errors.Is(err, leader.ErrNoLocal) && e.directory.Wants(work)
}

// run has a worker do an item. The reply has its answer, or a limit if the item is too large for all workers.
func (e *Executor) run(ctx context.Context, it *item, parked bool) (reply, error) {
	if it.bytes() > maxItemBytes {
		return reply{Limit: maxItemBytes}, nil
	}
	began := time.Now()
	for pause := firstPause; ; pause *= 2 {
		r, busy := e.askEach(ctx, it)
		switch {
		case r.answer != nil || ctx.Err() != nil:
			return r, ctx.Err()
		case !e.directory.Wants(it.Work):
			return r, noWorkerError(fmt.Sprintf("no worker is connected that runs %v", it.Work))
		case r.Limit > 0 && r.Refusal == "" && !busy:
			return r, nil
		case busy || parked || time.Since(began)+pause > askPatience:
			signal(e.directory.postponed)
			return r, noWorkerError(cmp.Or(r.Refusal, "its workers are busy, or do not answer"))
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// askEach asks one worker after the other until one answers. If none does, the reply has the last refusal and the
// highest limit, and busy says whether a worker was left out for lack of room.
func (e *Executor) askEach(ctx context.Context, it *item) (all reply, busy bool) {
	var asked []*candidate
	for ctx.Err() == nil {
		var c *candidate
		if c, busy = e.directory.choose(it, asked); c == nil {
			break
		}
		r := e.ask(ctx, c, it)
		e.directory.ended(c, it, r)
		if r.answer != nil {
			return r, false
		}
		asked, all = append(asked, c), reply{Refusal: cmp.Or(r.Refusal, all.Refusal), Limit: max(r.Limit, all.Limit)}
	}
	return all, busy
}

// ask gives an item to a worker on any node.
func (e *Executor) ask(ctx context.Context, c *candidate, it *item) reply {
	node, req := peer.NodeID(c.Node), runRequest{c.ID, it}
	if node == e.cfg.Self {
		return e.pool.run(ctx, req)
	}
	whileAlive, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.node, cancel)()
	r, err := call[reply](whileAlive, e.cfg, node, methodRun, req, placePatience+e.cfg.StepTimeout+callPatience)
	if err == nil && r.Refusal == "" && r.Limit == 0 {
		r.answer, err = decodeAnswer(it.Work.Kind, r.Encoded)
	}
	if m, ok := r.answer.(*durabletask.OrchestratorResponse); ok {
		if r.episode, err = it.Position.episode(m); err != nil { // a node of another version has accepted it
			return reply{Refusal: fmt.Sprintf("worker %s sent an invalid answer: %v", c.Name, err)}
		}
	}
	if err != nil && ctx.Err() == nil {
		return reply{Refusal: fmt.Sprintf("worker %s is out of reach: %v", c.Name, err)}
	}
	return r
}
