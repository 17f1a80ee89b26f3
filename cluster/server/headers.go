package server

import (
	"context"
	"time"

	"google.golang.org/grpc"
)

// headersAfter is how long a call may wait before the node begins its answer.
const headersAfter = 200 * time.Millisecond

// beginAnswerSoon sends the headers of a unary call that waits. If a call times out without them, nginx
// takes the node for dead and sends it no calls for a while. Call stop before the answer.
//
// Only package client gets them: others may rely on gRPC's own retries, which end with the headers.
func beginAnswerSoon(ctx context.Context, method string) (stop func()) {
	if !waits[method] || !isOwnClient(ctx) {
		return func() {}
	}
	sent := make(chan struct{})
	timer := time.AfterFunc(headersAfter, func() {
		defer close(sent)
		_ = grpc.SendHeader(ctx, nil) // fails only if the call has ended
	})
	return func() {
		if !timer.Stop() {
			<-sent
		}
	}
}
