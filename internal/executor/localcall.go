package executor

import (
	"context"
	"runtime"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// maxKeyWait is how long a function waits for its key. It may hold a lock or a connection meanwhile, and the next
// episode may never come, or come to another process.
const maxKeyWait = 5 * time.Second

// localCall is a running attempt of a local activity. If the function asks for a key that is not committed, the call
// outlives its episode, and the function waits for the next one. That happens only until the process has learned that
// the activity uses its key: later calls begin after the commit.
type localCall struct {
	attempt  *attempt
	asked    chan struct{} // unbuffered; the function waits for its key
	released chan struct{} // closed when it may have it
	expiry   timer         // set while the call is between two episodes
}

// startLocal calls the function of a local activity on a goroutine of its own, so that a panic or a timeout becomes
// an outcome. If gated is set, the function gets its key only after [localCall.release].
func (a *Activities) startLocal(ctx context.Context, task contract.ActivityTask, gated bool) *localCall {
	if contract.MayHang(task.Name, task.Timeout, nil) && !a.options.Dev.Load() {
		task.IdleLimit = contract.FirstIdleLimit
	}
	c := &localCall{attempt: a.newAttempt(task)}
	c.attempt.local = true
	ctx = context.WithoutCancel(ctx)
	if gated {
		c.asked, c.released = make(chan struct{}), make(chan struct{})
		ctx = internalapi.WithKeyWait(ctx, c.awaitKey)
	}
	c.attempt.start(ctx, func(history.Payload) {}) // progress is useless, because nothing is recorded before the outcome
	return c
}

// awaitKey runs in the function. If the attempt is given up, it ends the goroutine: there is no safe key to return,
// and a function that ignores its context would use any.
func (c *localCall) awaitKey() {
	t := c.attempt
	for !chans.IsClosed(c.released) && !chans.IsClosed(t.returned) {
		if t.ctx.Err() != nil && !chans.IsClosed(t.returned) {
			runtime.Goexit()
		}
		select {
		case c.asked <- struct{}{}:
		case <-c.released:
		case <-t.returned:
		case <-t.ctx.Done():
		}
	}
}

// await waits for the outcome, or until the function asks for its key. The end of ctx ends the attempt.
func (c *localCall) await(ctx context.Context) (_ contract.ActivityResult, asks bool) {
	t, asked := c.attempt, c.asked
	if chans.IsClosed(c.released) {
		asked = nil
	}
	select {
	case <-asked:
		c.expiry = t.activities.options.afterFunc(maxKeyWait, c.end)
		return contract.ActivityResult{}, true
	case <-ctx.Done():
		t.cancel()
	case <-t.ctx.Done():
	case <-t.returned:
	}
	result, _ := t.await()
	return result, false
}

// release lets the function have its key. It returns false if the call has waited too long, and is over.
func (c *localCall) release() bool {
	if c.attempt.ctx.Err() != nil || !c.expiry.Stop() {
		c.drop()
		return false
	}
	close(c.released)
	return true
}

// drop ends a call that waits for its key.
func (c *localCall) drop() {
	if c.expiry.Stop() {
		c.end()
	}
}

func (c *localCall) end() {
	c.attempt.cancel()
	c.attempt.await()
}
