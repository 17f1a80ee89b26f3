package workerconn

import (
	"context"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// A stream outlasts the token with which it was opened, because a new stream would cut off the steps that run.
const (
	// RenewsHeader is the gRPC header with which a node says that it takes new tokens. Workers of release 0.6 look for it.
	RenewsHeader = "reprise-renews"
	// noteToken has the new token of a worker. It is alone in its message.
	noteToken = Method("token")
	// maxTokenBytes is more than the headers of a call may have.
	maxTokenBytes = 64 << 10
	// The pause between two checks of a stream's new token grows with each refusal, which the node records.
	renewPause, longestRenewPause = 250 * time.Millisecond, 10 * time.Second
)

// NewToken returns the message with which a worker shows a new token.
func NewToken(token string) *reprisev1.WorkFrames {
	return &reprisev1.WorkFrames{Frames: []*reprisev1.WorkFrame{{Method: string(noteToken), Body: []byte(token)}}}
}

// TakeTokens returns a node's end of a stream without the messages of [NewToken]. Until stop is called, it gives the
// newest token to renew. It repeats that after an error, because the token may reach the worker before the node.
func TakeTokens(ctx context.Context, stream Stream, renew func(context.Context, string) error) (_ Stream, stop func()) {
	s := tokenTaker{stream, make(chan string, 1)}
	ctx, cancel := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		token, next := "", renewPause
		var pause <-chan time.Time
		for {
			select {
			case token = <-s.newest:
			case <-pause:
				pause = nil
			case <-ctx.Done():
				return
			}
			if token != "" && pause == nil {
				if renew(ctx, token) == nil {
					token, next = "", renewPause
				}
				pause, next = time.After(next), min(2*next, longestRenewPause)
			}
		}
	})
	return s, func() { cancel(); renewing.Wait() }
}

type tokenTaker struct {
	Stream
	newest chan string // capacity 1
}

func (s tokenTaker) Recv() (*reprisev1.WorkFrames, error) {
	for {
		m, err := s.Stream.Recv()
		f := m.GetFrames()
		if len(f) != 1 || Method(f[0].GetMethod()) != noteToken || len(f[0].GetBody()) > maxTokenBytes {
			return m, err
		}
		select {
		case <-s.newest:
		default:
		}
		s.newest <- string(f[0].GetBody()) // there is room, because this is the only sender
	}
}
