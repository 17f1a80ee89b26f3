package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/wire"
)

const (
	// streamAfter is how many unary calls a node gets before a stream is worth opening.
	streamAfter = 16
	// streamPause is the time between attempts to open a stream to a node. It also limits each of them.
	streamPause = 10 * time.Second
)

// stampKey is the context key for the metadata of a call, as keys and values in turn.
type stampKey struct{}

// streamer moves the small calls of one connection to a stream. No call waits for that stream: without
// one, calls are unary. It is safe for concurrent use.
type streamer struct {
	nodes *nodes
	link  *link

	mu      sync.Mutex // guards the fields below, and the state of all streams
	current *callStream
	missed  int       // calls without a stream
	tried   time.Time // to open one
	lastID  uint64
}

// callStream is the client's end of a stream of calls.
type callStream struct {
	out   *wire.Batcher[*reprisev1.StreamedCall]
	token string
	node  peer.Peer
	end   func()
	// answers counts the answers that have come.
	answers uint64
	// open has the calls without an answer, also canceled ones. Each channel has room for the answer.
	open map[uint64]chan *reprisev1.StreamedAnswer
}

// intercept is a [grpc.UnaryClientInterceptor].
func (s *streamer) intercept(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, unary grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if wire.Streamed(method) && ctx.Err() == nil && proto.Size(req.(proto.Message)) <= wire.MaxStreamedBytes {
		if a, node := s.call(ctx, conn, method, req.(proto.Message)); a != nil && !a.GetDeclined() {
			return unpackAnswer(a, node, reply.(proto.Message), opts)
		}
	}
	return unary(ctx, method, req, reply, conn, opts...)
}

// call makes a call on the stream. It returns nil if it has sent nothing.
func (s *streamer) call(ctx context.Context, conn *grpc.ClientConn, method string, req proto.Message) (*reprisev1.StreamedAnswer, *peer.Peer) {
	body, badRequest := proto.Marshal(req)
	token, badToken := s.nodes.token.get()
	if badRequest != nil || badToken != nil {
		return nil, nil // the unary call reports the error
	}
	call := &reprisev1.StreamedCall{Method: method, Request: body}
	call.Metadata, _ = ctx.Value(stampKey{}).([]string)
	if deadline, ok := ctx.Deadline(); ok {
		call.TimeoutNanos = max(1, int64(time.Until(deadline)))
	}
	answered := make(chan *reprisev1.StreamedAnswer, 1)

	s.mu.Lock()
	stream := s.streamLocked(conn, token)
	if stream == nil || len(stream.open) >= wire.MaxStreamedCalls {
		s.mu.Unlock()
		return nil, nil
	}
	s.lastID++
	answers := stream.answers
	call.Id = s.lastID
	stream.open[call.Id] = answered
	if len(stream.open) == 1 {
		// This cannot block: the node has read all earlier calls, and the lock keeps later ones out.
		stream.out.Send(call)
		s.mu.Unlock()
	} else {
		s.mu.Unlock()
		stream.out.Queue(call)
	}

	select {
	case a := <-answered:
		return a, &stream.node
	case <-ctx.Done():
		stream.out.Queue(&reprisev1.StreamedCall{Id: call.Id, Cancel: true})
		if errors.Is(context.Cause(ctx), errNoAnswer) {
			s.endIfSilent(stream, answers)
		}
		return failedAnswer(status.FromContextError(ctx.Err()).Code(), ctx.Err()), &stream.node
	}
}

// endIfSilent ends a stream that still has the given number of answers. Behind a load balancer, the
// stream leads to one node, and other calls may reach one that works.
func (s *streamer) endIfSilent(stream *callStream, answers uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if stream.answers != answers {
		return
	}
	if s.current == stream {
		s.current = nil
	}
	stream.end()
}

// streamLocked returns the stream for new calls. If there is none, it may open one in the background.
func (s *streamer) streamLocked(conn *grpc.ClientConn, token string) *callStream {
	if old := s.current; old != nil {
		if old.token == token {
			return old
		}
		s.current = nil
		if len(old.open) == 0 {
			old.end()
		}
	}
	if s.missed++; s.missed >= streamAfter && time.Since(s.tried) > streamPause {
		s.missed, s.tried = 0, time.Now()
		s.nodes.background(func() { s.run(conn, token) })
	}
	return nil
}

// run opens a stream and reads it to its end. If the node or a proxy refuses the stream, calls stay
// unary, and report what is wrong with the connection or the token.
func (s *streamer) run(conn *grpc.ClientConn, token string) {
	var writer sync.WaitGroup
	defer writer.Wait()
	ctx, end := context.WithCancel(s.nodes.ctx)
	defer end()
	patience := time.AfterFunc(streamPause, end)
	rpc, err := reprisev1.NewCallServiceClient(conn).StreamCalls(ctx)
	if err == nil {
		_, err = rpc.Recv()
	}
	if !patience.Stop() || err != nil {
		return
	}
	node, ok := peer.FromContext(rpc.Context())
	if !ok {
		return
	}
	stream := &callStream{token: token, node: *node, end: end, open: map[uint64]chan *reprisev1.StreamedAnswer{}}
	stream.out = wire.NewBatcher(func(calls []*reprisev1.StreamedCall) {
		_ = rpc.Send(&reprisev1.StreamCallsRequest{Calls: calls}) // an error ends the stream, and Recv reports it
	})
	writer.Go(func() { stream.out.Run(ctx.Done()) })
	s.mu.Lock()
	s.current = stream
	s.mu.Unlock()

	err = s.read(stream, rpc)
	// Whatever broke the stream, the outcome of its calls is unknown, and they can be repeated.
	last := failedAnswer(codes.Unavailable, err)
	last.Declined = errors.Is(err, io.EOF)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == stream {
		s.current = nil
	}
	for _, answered := range stream.open {
		answered <- last
	}
}

// read delivers answers until the stream ends.
func (s *streamer) read(stream *callStream, rpc reprisev1.CallService_StreamCallsClient) error {
	pieces := map[uint64][]byte{}
	defer func() { s.link.transfers.Add(-int64(len(pieces))) }()
	for {
		m, err := rpc.Recv()
		if err != nil {
			return err
		}
		for _, a := range m.GetAnswers() {
			before, continued := pieces[a.Id]
			if continued {
				a.Body = append(before, a.Body...)
			}
			switch {
			case len(a.Body) > maxAnswerBytes || len(pieces) > wire.MaxStreamedCalls:
				return fmt.Errorf("the node sent more than %d answers at a time, or one of more than %d bytes", wire.MaxStreamedCalls, maxAnswerBytes)
			case a.More:
				pieces[a.Id] = a.Body
				if !continued {
					s.link.transfers.Add(1)
				}
			default:
				if continued {
					delete(pieces, a.Id)
					s.link.transfers.Add(-1)
				}
				s.deliver(stream, a)
			}
		}
	}
}

func (s *streamer) deliver(stream *callStream, a *reprisev1.StreamedAnswer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	stream.answers++
	if answered, ok := stream.open[a.Id]; ok {
		delete(stream.open, a.Id)
		answered <- a
	}
	if a.Declined && s.current == stream {
		s.current = nil
	}
	if s.current != stream && len(stream.open) == 0 {
		stream.end()
	}
}

func failedAnswer(code codes.Code, err error) *reprisev1.StreamedAnswer {
	return &reprisev1.StreamedAnswer{Code: uint32(code), Body: []byte(status.Convert(err).Message())}
}

// unpackAnswer gives the caller what a unary call would give.
func unpackAnswer(a *reprisev1.StreamedAnswer, node *peer.Peer, reply proto.Message, opts []grpc.CallOption) error {
	for _, opt := range opts {
		switch opt := opt.(type) {
		case grpc.PeerCallOption:
			*opt.PeerAddr = *node
		case grpc.TrailerCallOption:
			if len(a.Trailer) > 0 {
				*opt.TrailerAddr = metadata.New(a.Trailer)
			}
		}
	}
	if code := codes.Code(a.Code); code != codes.OK {
		return status.Error(code, string(a.Body))
	}
	if err := proto.Unmarshal(a.Body, reply); err != nil {
		return status.Errorf(codes.Internal, "decode the response: %v", err)
	}
	return nil
}
