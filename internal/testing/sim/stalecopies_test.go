//go:build long

package sim

import (
	"context"
	"sync"

	"github.com/vmihailenco/msgpack/v5"
	"google.golang.org/grpc"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/steps"
)

// staleCopies makes a Go worker continue the execution that it has in memory, although the leader sends the history.
// So it goes on from a turn that the leader has discarded, or misses the turns of another worker.
type staleCopies struct {
	mu     sync.Mutex // guards copies, and the calls of all streams
	copies map[contract.ExecutionKey]keptCopy
}

// keptCopy is where an execution in the worker's memory stands.
type keptCopy struct {
	mark     steps.Mark
	episodes int64
}

func plantStaleCopies() grpc.StreamClientInterceptor {
	bug := &staleCopies{copies: map[contract.ExecutionKey]keptCopy{}}
	return func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
		stream, err := open(ctx, d, conn, method, opts...)
		if err != nil {
			return nil, err
		}
		return &staleStream{stream, bug, map[uint64]steps.Request{}}, nil
	}
}

type staleStream struct {
	grpc.ClientStream
	*staleCopies
	calls map[uint64]steps.Request // episodes without an answer
}

func (s *staleStream) RecvMsg(m any) error {
	if err := s.ClientStream.RecvMsg(m); err != nil {
		return err
	}
	return s.each(m, s.received)
}

func (s *staleStream) SendMsg(m any) error {
	if err := s.each(m, s.sent); err != nil {
		return err
	}
	return s.ClientStream.SendMsg(m)
}

func (s *staleStream) each(m any, visit func(*reprisev1.WorkFrame) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	frames, _ := m.(*reprisev1.WorkFrames) // other messages have none
	for _, f := range frames.GetFrames() {
		if err := visit(f); err != nil {
			return err
		}
	}
	return nil
}

func (s *staleStream) received(f *reprisev1.WorkFrame) (err error) {
	if f.Kind != reprisev1.WorkFrame_CALL || f.Method != steps.MethodEpisode {
		return nil
	}
	var r steps.Request
	if err := msgpack.Unmarshal(f.Body, &r); err != nil {
		return err
	}
	r.Key.Epoch = 1 // so the copy outlives its leader
	if kept, ok := s.copies[r.Key]; ok && r.Past != nil && !r.Rewound {
		r.Mark, r.Episodes, r.Past = kept.mark, kept.episodes, nil
	}
	delete(s.copies, r.Key)
	s.calls[f.Call] = r
	f.Body, err = msgpack.Marshal(&r)
	return err
}

func (s *staleStream) sent(f *reprisev1.WorkFrame) error {
	r, ok := s.calls[f.Call]
	if !ok || f.Kind != reprisev1.WorkFrame_ANSWER {
		return nil
	}
	delete(s.calls, f.Call)
	body, err := steps.Open(func(context.Context, string, []byte) ([]byte, error) { return f.Body, nil })(s.Context(), f.Method, nil)
	var a steps.Answer
	if err == nil && msgpack.Unmarshal(body, &a) == nil && a.Mark != 0 { // otherwise the worker has no copy
		s.copies[r.Key] = keptCopy{a.Mark, r.Episodes + 1}
	}
	return nil
}
