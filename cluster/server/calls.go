package server

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/internal/intake"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/internal/wiretext"
)

// callStreamAge is how long a stream takes new calls. Without a limit, it would outlive [connectionAge].
const callStreamAge = time.Minute

// unaryMethod is a registered method.
type unaryMethod struct {
	service any
	handle  grpc.MethodHandler
}

// streamedKey is the context key for a *[streamed].
type streamedKey struct{}

// streamed is a call that came on a stream.
type streamed struct {
	*reprisev1.StreamedCall
	cancel context.CancelCauseFunc // is set for all [waits]
}

// callService serves unary methods on a stream.
type callService struct {
	reprisev1.UnimplementedCallServiceServer
	server *Server
	log    *slog.Logger
}

// StreamCalls takes calls until the stream is old, the server stops, or the caller is not known any more.
// It returns when all calls that it has begun are answered.
func (c *callService) StreamCalls(stream reprisev1.CallService_StreamCallsServer) error {
	if err := stream.Send(&reprisev1.StreamCallsResponse{}); err != nil {
		return err
	}
	open, shut := context.WithTimeout(stream.Context(), callStreamAge)
	defer shut()
	alive, fail := context.WithCancel(withCredentials(context.WithoutCancel(stream.Context())))
	defer fail()
	serving, end := c.server.untilStop(alive)
	defer end(nil)
	s := &callStream{callService: c, open: open, alive: alive, serving: serving, idle: make(chan func()), cancels: map[uint64]func(){}}
	s.out = wire.NewBatcher(func(answers []*reprisev1.StreamedAnswer) {
		if err := stream.Send(&reprisev1.StreamCallsResponse{Answers: answers}); err != nil {
			fail() // gRPC has ended the stream with the error
		}
		size := 0
		for _, a := range answers {
			size += len(a.Body)
		}
		c.server.memory.Calls.Give(int64(size))
	})
	c.server.readers.Go(func() { // only the return of this method can interrupt Recv
		defer shut()
		defer fail()
		for m, err := stream.Recv(); err == nil; m, err = stream.Recv() { // gRPC reports errors to the client
			for _, call := range m.GetCalls() {
				if !s.take(call) {
					s.out.Queue(&reprisev1.StreamedAnswer{Id: call.GetId(), Declined: true})
				}
			}
		}
	})
	answered := make(chan struct{})
	context.AfterFunc(open, func() {
		s.mu.Lock()
		close(s.idle)
		s.mu.Unlock()
		s.workers.Wait()
		close(answered)
	})
	s.out.Run(answered)
	return alive.Err()
}

// callStream is the node's end of a stream of calls. It is safe for concurrent use.
type callStream struct {
	*callService
	open    context.Context // ends when the stream takes no more calls
	alive   context.Context // ends when the client has gone
	serving context.Context // also ends when the server stops
	out     *wire.Batcher[*reprisev1.StreamedAnswer]
	workers sync.WaitGroup

	mu      sync.Mutex        // guards the fields below
	idle    chan func()       // to goroutines that have done a call, and so have large stacks
	started int               // goroutines
	cancels map[uint64]func() // of the calls that run
}

// take begins or cancels a call. It returns false if it declines the call.
func (s *callStream) take(call *reprisev1.StreamedCall) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	cancel, runs := s.cancels[call.GetId()]
	if call.GetCancel() {
		if runs {
			cancel()
		}
		return true
	}
	// The limits leave room for metadata, and for goroutines that have answered but are not idle yet.
	if runs || s.open.Err() != nil || !wire.Streamed(call.GetMethod()) ||
		proto.Size(call) > 2*wire.MaxStreamedBytes || s.started >= 2*wire.MaxStreamedCalls {
		return false
	}
	ctx, cancel := s.contextOf(call)
	s.cancels[call.GetId()] = cancel
	work := func() {
		defer cancel()
		s.reply(ctx, s.invoke(ctx, call))
	}
	select {
	case s.idle <- work:
	default:
		s.started++
		s.workers.Go(func() {
			for next := work; next != nil; next = <-s.idle {
				next()
			}
		})
	}
	return true
}

// contextOf returns the context of a call. For one of the [waits], it also ends when the server stops, and
// the access control can cancel it.
func (s *callStream) contextOf(call *reprisev1.StreamedCall) (context.Context, func()) {
	ctx, st, stopTimer := s.alive, &streamed{StreamedCall: call}, func() {}
	long := waits[call.GetMethod()]
	if long {
		ctx = s.serving
	}
	ctx = context.WithValue(ctx, streamedKey{}, st)
	if d := call.GetTimeoutNanos(); d != 0 {
		ctx, stopTimer = context.WithTimeout(ctx, time.Duration(d))
		if !long {
			return ctx, stopTimer
		}
	}
	ctx, st.cancel = context.WithCancelCause(ctx)
	return ctx, func() { st.cancel(nil); stopTimer() }
}

// reply sends an answer. A large one goes in pieces, so that others can pass between them. It ends
// early if the caller gives up, unless a stop or a revocation has ended ctx before.
func (s *callStream) reply(ctx context.Context, a *reprisev1.StreamedAnswer) {
	if size := int64(len(a.Body)); size > intake.LargeBytes {
		s.server.memory.Answers.Add(size)
		defer s.server.memory.Answers.Give(size)
	} else if size > wire.MaxStreamedBytes {
		s.server.memory.Calls.Add(size)
		defer s.server.memory.Calls.Give(size)
	}
	for len(a.Body) > wire.MaxStreamedBytes {
		if err := context.Cause(ctx); errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
			a = &reprisev1.StreamedAnswer{Id: a.Id, Code: uint32(status.FromContextError(err).Code())}
			break
		}
		s.out.Send(s.counted(&reprisev1.StreamedAnswer{Id: a.Id, Body: a.Body[:wire.MaxStreamedBytes], More: true}))
		if a.Body = a.Body[wire.MaxStreamedBytes:]; len(a.Body) <= wire.MaxStreamedBytes {
			a.Body = bytes.Clone(a.Body) // or the last piece would keep all of it in the queue
		}
	}
	s.mu.Lock()
	delete(s.cancels, a.Id)
	alone := len(s.cancels) == 0
	s.mu.Unlock()
	if !alone {
		s.out.Queue(s.counted(a))
		return
	}
	s.out.Send(s.counted(a))
}

// counted makes an answer count as a part of its call until it is sent.
func (s *callStream) counted(a *reprisev1.StreamedAnswer) *reprisev1.StreamedAnswer {
	s.server.memory.Calls.Add(int64(len(a.Body)))
	return a
}

// invoke does a call with the checks, records and metrics of a unary call.
func (c *callService) invoke(ctx context.Context, call *reprisev1.StreamedCall) *reprisev1.StreamedAnswer {
	read := func(req any) error {
		if err := wiretext.Unmarshal(call.GetRequest(), req.(proto.Message)); err != nil {
			return undecodable(err)
		}
		return nil
	}
	var trailer metadata.MD
	m := c.server.methods[call.GetMethod()]
	response, err := m.handle(m.service, ctx, read, func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (response any, err error) {
		response, trailer, err = c.server.doUnary(ctx, c.log, call.GetMethod(), req, handler)
		return response, err
	})
	a := &reprisev1.StreamedAnswer{Id: call.GetId()}
	if err == nil {
		if a.Body, err = wiretext.Append(nil, response.(proto.Message)); err == nil {
			return a
		}
		err = status.Errorf(codes.Internal, "encode the response: %v", err)
	}
	failure := status.Convert(err)
	a.Code, a.Body, a.Trailer = uint32(failure.Code()), []byte(failure.Message()), map[string]string{}
	for key, values := range trailer {
		a.Trailer[key] = values[0]
	}
	return a
}
