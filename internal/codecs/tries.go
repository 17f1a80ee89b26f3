package codecs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/internal/guard"
)

// TransientCode is the code of reprise.ErrTransient.
const TransientCode = "reprise.transient"

// IsTransient reports whether a codec of this process has marked the error.
func IsTransient(err error) bool { return err != nil && !guard.Endless(err) && isMarked(err) }

func isMarked(err error) bool {
	coded, ok := err.(interface{ ErrorCode() string })
	return ok && coded.ErrorCode() == TransientCode || slices.ContainsFunc(guard.Unwrap(err), isMarked)
}

// tries is how often a call must fail in a row before that counts.
const tries = 3

// try repeats a call that fails or panics. If no try succeeds and one error was transient, it returns that one.
// Otherwise the caller gets the error or the panic of the last try.
func try(call func() error) error {
	var transient error
	for n := 1; n < tries || n == tries && transient != nil; n++ {
		if returned, err := survive(call); returned && err == nil {
			return nil
		} else if IsTransient(err) {
			transient = err
		}
	}
	if transient != nil {
		return transient
	}
	return call()
}

func survive(call func() error) (returned bool, err error) {
	defer func() { _ = recover() }() // a panic that lasts comes again in the last try
	return true, call()
}

// The pauses of [Wait] double within these bounds.
const firstPause, longestPause = 50 * time.Millisecond, time.Second

// Wait repeats a call after pauses as long as its error is transient, until ctx is done.
func Wait(ctx context.Context, call func() error) error { return wait(ctx, 0, nil, call) }

// wait is like [Wait], and also repeats the call for some unmarked errors. See [Scope] for onPause.
func wait(ctx context.Context, unmarked int, onPause func(context.Context, int, error), call func() error) error {
	paused := false
	defer func() {
		if paused {
			onPause(ctx, 0, nil)
		}
	}()
	for n, pause := 0, firstPause; ; n, pause = n+1, min(2*pause, longestPause) {
		err := call()
		if !IsTransient(err) {
			if unmarked--; err == nil || unmarked < 0 {
				return err
			}
		}
		if onPause != nil {
			onPause(ctx, n, err)
			paused = true
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("%w; stopped waiting: %w", err, ctx.Err())
		}
	}
}
