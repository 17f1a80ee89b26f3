package executor

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/streambuf"
)

var errSilent = errors.New("no heartbeat for too long")

// pulse checks the heartbeats of an attempt, and takes its writes to streams.
type pulse struct {
	forward func(history.Payload)
	silent  timer // ends the attempt; nil if heartbeats are optional
	limit   time.Duration
	cancel  context.CancelCauseFunc // set together with silent
	attempt *contract.AttemptID
	buffers *streambuf.Table // nil: the result carries all items
	// codecWaits is that of the [Activities].
	codecWaits *sync.Map

	mu     sync.Mutex // guards the fields below
	newest history.Payload
	spent  *int64            // see [reprise.Spent]; it stays as it is after the end
	buffer *streambuf.Buffer // nil until the first write
	ended  bool
	// idle interrupts the function after idleLimit without a sign of life; nil: nothing does.
	idle      timer
	idleLimit time.Duration
}

// feel returns the context with which the function of an attempt sends heartbeats. The
// context ends if there is none for too long.
func (a *Activities) feel(ctx context.Context, task *contract.ActivityTask, beat func(history.Payload)) (context.Context, *pulse) {
	p := &pulse{forward: beat, attempt: &task.Attempt, buffers: streambuf.FromContext(ctx), codecWaits: &a.codecWaits}
	if task.Options != nil && task.Options.HeartbeatTimeout > 0 {
		ctx, p.cancel = context.WithCancelCause(ctx)
		p.limit = task.Options.HeartbeatTimeout
		p.silent = a.options.afterFunc(p.limit, func() { p.cancel(errSilent) })
	}
	felt := reprise.Pulse{Codec: a.registry.Codec(), Saved: task.Progress, Beat: p.beat, Write: p.write, Flush: p.flush, Waits: p}
	if task.Options != nil && task.Options.Limiter != nil {
		felt.Spent = p.spend
	}
	return reprise.ContextWithPulse(ctx, felt), p
}

// watch replaces the timer that each sign of life starts again.
func (p *pulse) watch(limit time.Duration, idle timer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle != nil {
		p.idle.Stop()
	}
	p.idle, p.idleLimit = idle, limit
}

// noteSignOfLife needs mu.
func (p *pulse) noteSignOfLife() {
	if p.idle != nil {
		p.idle.Reset(p.idleLimit)
	}
}

// moved notes that a piece of a blob was written or read.
func (p *pulse) moved() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.ended {
		p.noteSignOfLife()
	}
}

// dropItems forgets what a local activity has written, before its function runs again.
func (p *pulse) dropItems() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.buffer != nil && !p.ended {
		p.buffer.End()
		p.buffer = nil
	}
}

// spend records the units that the attempt has used, unless it has ended.
func (p *pulse) spend(units int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.ended {
		p.spent = &units
	}
}

// write implements [reprise.Pulse].Write.
func (p *pulse) write(ctx context.Context, stream string, item history.Payload, keeps bool) error {
	p.mu.Lock()
	p.noteSignOfLife()
	switch {
	case p.buffer != nil || p.ended:
	case p.buffers != nil:
		p.buffer = p.buffers.Open(*p.attempt)
	default:
		p.buffer = streambuf.NewHeld()
	}
	buffer := p.buffer
	p.mu.Unlock()
	if buffer == nil {
		return streambuf.ErrEnded
	}
	return buffer.Write(ctx, stream, item, keeps)
}

// flush implements [reprise.Pulse].Flush.
func (p *pulse) flush(ctx context.Context) error {
	p.mu.Lock()
	buffer := p.buffer
	p.mu.Unlock()
	if buffer == nil {
		return nil
	}
	return buffer.Flush(ctx)
}

// beat records a heartbeat and passes it on, unless the attempt has ended. It holds mu meanwhile, so that no
// heartbeat comes after the outcome.
func (p *pulse) beat(progress history.Payload) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended {
		return
	}
	if progress != nil && p.buffer != nil && p.buffer.Checkpoint(progress) {
		p.newest, progress = nil, nil
	} else if progress != nil {
		p.newest = progress
	}
	if p.silent != nil {
		p.silent.Reset(p.limit)
	}
	p.noteSignOfLife()
	p.forward(progress)
}

// end ends the heartbeats and the writes. It returns the newest progress, and the unconfirmed items.
func (p *pulse) end() (progress history.Payload, written history.Written) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = true
	if p.silent != nil {
		p.silent.Stop()
		p.cancel(nil)
	}
	if p.buffer != nil {
		written = p.buffer.End()
	}
	return p.newest, written
}
