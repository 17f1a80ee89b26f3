package server

import (
	"context"
	"errors"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/chans"
)

// Programs with the Durable Task SDKs wait for instances that are not started yet: a child with a known ID, or what
// an entity starts. Some SDKs throw if the instance does not exist.
const (
	// lateStartTimeout is how long their waits look for an instance.
	lateStartTimeout = 3 * time.Second
	// The pause between two looks doubles, from the first to the longest.
	firstLateStartPause   = 10 * time.Millisecond
	longestLateStartPause = 200 * time.Millisecond
)

// waitAllowingLateStart is [Backend.Wait] for an instance that may not exist yet. It gives up early enough that a
// caller with a deadline still hears [api.ErrNotFound].
func waitAllowingLateStart(ctx context.Context, b Backend, req api.WaitRequest) (api.Instance, error) {
	timeout := lateStartTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/4*3)
	}
	if req.Run != "" { // its caller has seen it start
		timeout = 0
	}
	last := time.Now().Add(timeout)
	for pause := firstLateStartPause; ; pause = min(2*pause, longestLateStartPause) {
		in, err := b.Wait(ctx, req)
		left := time.Until(last)
		if !errors.Is(err, api.ErrNotFound) || left <= 0 {
			return in, err
		}
		if !chans.Sleep(ctx, min(pause, left)) {
			return in, ctx.Err()
		}
	}
}
