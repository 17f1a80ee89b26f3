package workerconn

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// Pipe returns the two ends of a stream within one process, for tests. It ends with ctx.
func Pipe(ctx context.Context) (a, b Stream) {
	there, back := make(chan *reprisev1.WorkFrames), make(chan *reprisev1.WorkFrames)
	return pipeEnd{ctx, there, back}, pipeEnd{ctx, back, there}
}

type pipeEnd struct {
	ctx     context.Context
	out, in chan *reprisev1.WorkFrames
}

func (p pipeEnd) Send(m *reprisev1.WorkFrames) error {
	select {
	case p.out <- m:
		return nil
	case <-p.ctx.Done():
		return context.Cause(p.ctx)
	}
}

func (p pipeEnd) Recv() (*reprisev1.WorkFrames, error) {
	select {
	case m := <-p.in:
		return m, nil
	case <-p.ctx.Done():
		return nil, context.Cause(p.ctx)
	}
}
