package intake

import (
	"context"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/memory"
)

const (
	// LargeBytes is the size above which a request needs [Large]. A sender gets about so far before the node reads.
	LargeBytes = 64 << 10
	// callBytes is about the memory of a call without its request. Most of it is a stack.
	callBytes = 16 << 10
	// tinyBytes is the size of a request that has no payload to speak of.
	tinyBytes = 4 << 10
	// A request exists in several forms while it is handled, and in fewer while its call only waits.
	handledCopies, waitingCopies = 4, 2
	// roomTimeout is how long a large request waits for room.
	roomTimeout = 2 * time.Second
	// handlingTime is the time after which a call that may wait is taken to do so.
	handlingTime = time.Second
	// retryAfter is when a refused caller should try again.
	retryAfter = 500 * time.Millisecond
)

// Kind says how a call is admitted.
type Kind uint8

// The kinds of calls.
const (
	// Brief calls end soon by themselves.
	Brief Kind = iota
	// Waiting calls may last for ever. They never fill a share that the calls need for which they wait.
	Waiting
	// Finishing calls bring the outcome of work. They are never refused, because few workers would send it again.
	Finishing
	// Adding calls are brief and bring new work. They never fill the share that people need to end an overload.
	Adding
)

// KindOf returns how an operation is admitted.
func KindOf(op *api.Operation) Kind {
	switch {
	case op.Adds:
		return Adding
	case op.Waits:
		return Waiting
	}
	return Brief
}

// Call admits a call whose request of so many bytes has been read. Give the bytes that it returns back to b.Calls
// when the call has ended. Error: [api.OverloadError].
func Call(b *memory.Budget, kind Kind, requestBytes int) (taken int64, err error) {
	taken = callBytes
	if requestBytes <= LargeBytes {
		taken += waitingCopies * int64(requestBytes)
	}
	return taken, count(b.Calls, kind, taken)
}

// count takes bytes for a call. The last quarter of the pool is for brief calls with tiny requests, so that
// people can look at a busy cluster and steer it. The last eighth is not for new work.
func count(calls *memory.Pool, kind Kind, bytes int64) error {
	limit := calls.Size()
	if kind == Waiting || bytes > callBytes+waitingCopies*tinyBytes {
		limit -= limit / 4
	} else if kind == Adding {
		limit -= limit / 8
	}
	if kind != Finishing && calls.Used()+bytes > limit {
		return Refusal("more calls")
	}
	calls.Add(bytes)
	return nil
}

// Large waits for room for a request of more than [LargeBytes]. Then read the request, and call begin. Call end
// when the call has ended. Errors: [api.OverloadError], and that of ctx.
func Large(ctx context.Context, b *memory.Budget, kind Kind, requestBytes int) (begin, end func(), err error) {
	const queuedBytes = callBytes + LargeBytes
	if err := count(b.Calls, kind, queuedBytes); err != nil {
		return nil, nil, err
	}
	defer b.Calls.Give(queuedBytes)
	limited := ctx
	if kind != Finishing {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, roomTimeout)
		defer cancel()
	}
	handled, kept := handledCopies*int64(requestBytes), int64(0)
	if kind == Waiting {
		kept = waitingCopies * int64(requestBytes)
	}
	if err = b.Waits.Take(limited, kept); err == nil {
		if err = b.Requests.Take(limited, handled); err != nil {
			b.Waits.Give(kept)
		}
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, nil, ctx.Err()
	case err != nil:
		return nil, nil, Refusal("more large requests")
	}
	release, stop := sync.OnceFunc(func() { b.Requests.Give(handled) }), func() bool { return false }
	begin = func() {
		if kind == Waiting {
			stop = time.AfterFunc(handlingTime, release).Stop
		}
	}
	end = func() {
		stop()
		release()
		b.Waits.Give(kept)
	}
	return begin, end, nil
}

// Answer refuses the large answer to a read if too many wait to be sent. Leaders wait for room before they read a payload.
// But those on other nodes do not see how much this one has yet to send. It asks for the size only then.
func Answer(b *memory.Budget, sizeBytes func() int) error {
	if b.Answers.Used() > b.Answers.Size()+history.MaxPayloadBytes && sizeBytes() > LargeBytes {
		return Refusal("more large answers")
	}
	return nil
}

// Refusal returns the error for a call that the node has no memory for.
func Refusal(what string) error {
	return &api.OverloadError{Reason: "the node has no memory for " + what, RetryAfter: retryAfter}
}
