package workers

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batch"
	"github.com/reprise-run/reprise/internal/contract"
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
	surveys   *sync.Map   // surveyKey → *survey
	waiters   *batch.Pool // for a worker on another node, or for room at one on this node

	warnedOfTag atomic.Int64 // the minute in which it last did
}

// noWorkerError is the [contract.ErrUnbound] of an instance that waits for a worker.
type noWorkerError string

func (e noWorkerError) Error() string { return string(e) }
func (e noWorkerError) Unwrap() error { return contract.ErrUnbound }

// Query implements [leader.Executor].
func (e *Executor) Query(ctx context.Context, q contract.Inquiry) (api.QueryAnswer, error) {
	if q.Execution.Worker != nil {
		return api.QueryAnswer{}, fmt.Errorf("%w: it runs on a worker, and these have no queries; read its custom status", contract.ErrNoHandler)
	}
	return e.code.Query(ctx, q)
}

// Forget implements [leader.Executor].
func (e *Executor) Forget(key contract.ExecutionKey) {
	e.kept.take(key)
	e.code.Forget(key)
}

// ForgetEpoch implements [leader.Executor].
func (e *Executor) ForgetEpoch(partition uint32, epoch uint64) {
	e.forgetSurveys(partition, epoch)
	e.kept.forgetEpoch(partition, epoch)
	e.code.ForgetEpoch(partition, epoch)
}

// fallsToWorkers reports whether workers get what Go programs have answered with err.
func (e *Executor) fallsToWorkers(work history.Work, err error) bool {
	return errors.Is(err, contract.ErrUnbound) && !errors.Is(err, contract.ErrNoLocal) && e.directory.WantedBySDK(work)
}

// await calls start, and waits until it has called done, or until ctx is done.
func await[T any](ctx context.Context, start func(done func(T, error))) (T, error) {
	var value, none T
	ended := make(chan error, 1)
	start(func(v T, err error) {
		value = v
		ended <- err
	})
	select {
	case err := <-ended:
		return value, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
