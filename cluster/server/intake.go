package server

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/internal/intake"
	"github.com/reprise-run/reprise/internal/memory"
)

// A large request is read in pieces. Others may wait for its memory, so each piece has a time limit.
const (
	pieceBytes   = 2 << 20
	pieceTimeout = 30 * time.Second
)

func kindOf(method string) intake.Kind {
	switch method {
	case durabletask.TaskHubSidecarService_CompleteOrchestratorTask_FullMethodName,
		durabletask.TaskHubSidecarService_CompleteActivityTask_FullMethodName,
		durabletask.TaskHubSidecarService_CompleteEntityTask_FullMethodName,
		durabletask.TaskHubSidecarService_AbandonTaskOrchestratorWorkItem_FullMethodName,
		durabletask.TaskHubSidecarService_AbandonTaskActivityWorkItem_FullMethodName,
		durabletask.TaskHubSidecarService_AbandonTaskEntityWorkItem_FullMethodName:
		return intake.Finishing
	case durabletask.TaskHubSidecarService_StartInstance_FullMethodName,
		reprisev1.QueuedStartService_StartQueued_FullMethodName,
		durabletask.TaskHubSidecarService_RestartInstance_FullMethodName,
		durabletask.TaskHubSidecarService_RaiseEvent_FullMethodName,
		durabletask.TaskHubSidecarService_SignalEntity_FullMethodName,
		reprisev1.ReceiptService_StartWithReceipt_FullMethodName,
		reprisev1.ReceiptService_RaiseWithReceipt_FullMethodName,
		reprisev1.ReceiptService_SignalWithReceipt_FullMethodName,
		reprisev1.MessageService_SendMessage_FullMethodName:
		return intake.Adding
	}
	if op := operationOf(method); op != nil {
		return intake.KindOf(op)
	}
	if waits[method] {
		return intake.Waiting
	}
	return intake.Brief
}

// within does a unary call if the node has memory for it.
func (s *Server) within(ctx context.Context, method string, req any, handler grpc.UnaryHandler) (any, error) {
	if permissions[method] == api.Everybody { // a node that fails its health check would be killed
		return handler(ctx, req)
	}
	taken, err := intake.Call(&s.memory, kindOf(method), sizeOf(req))
	if err != nil {
		return nil, s.refused(ctx, err)
	}
	defer s.memory.Calls.Give(taken)
	answer, err := handler(ctx, req)
	if err == nil && permissions[method].Role == api.RoleRead {
		if err := s.maySend(ctx, answer); err != nil {
			return nil, err
		}
	}
	return answer, err
}

// maySend is [intake.Answer].
func (s *Server) maySend(ctx context.Context, answer any) error {
	if err := intake.Answer(&s.memory, func() int { return sizeOf(answer) }); err != nil {
		return s.refused(ctx, err)
	}
	return nil
}

// refused counts the refusal of a call that the backend has not made, and returns it.
func (s *Server) refused(ctx context.Context, refusal error) error {
	if hub, invalid := taskHub(ctx); invalid == nil {
		s.backend.CountRefusal(hub, refusal)
	}
	return refusal
}

// withinStream is [Server.within] for a stream. Only watches and readers of streams are so many that they count.
func (s *Server) withinStream(ctx context.Context, method string, handle func() error) error {
	if method == reprisev1.OrchestrationService_WatchInstance_FullMethodName || method == reprisev1.StreamService_ReadStream_FullMethodName {
		taken, err := intake.Call(&s.memory, intake.Waiting, 0)
		if err != nil {
			return s.refused(ctx, err)
		}
		defer s.memory.Calls.Give(taken)
	}
	return handle()
}

func sizeOf(message any) int {
	if r, ok := message.(*operationRequest); ok {
		return r.bytes
	}
	m, _ := message.(proto.Message)
	return proto.Size(m)
}

// rawStream is the stream of a call, as grpc-go implements it. Its public API tells the size of a request only when
// all of it is in memory. A test fails if these methods change.
type rawStream interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
	RecvCompress() string
}

// requestReader reads the request of a unary call when the node has memory for it.
type requestReader struct {
	doorman
	ctx      context.Context
	method   string
	fallback func(any) error // reads at once
	end      func()          // nil: the request is not large
}

func (r *requestReader) read(request any) error {
	raw, ok := grpc.ServerTransportStreamFromContext(r.ctx).(rawStream)
	if !ok {
		if err := r.fallback(request); err != nil {
			return err
		}
		return r.admit(sizeOf(request), func() error { return nil })
	}
	var header [5]byte // whether the message is compressed, and its length
	if err := raw.ReadMessageHeader(header[:]); err != nil {
		return unreadable(err)
	}
	size := binary.BigEndian.Uint32(header[1:])
	switch {
	case header[0] == 1 && encoding.GetCompressor(raw.RecvCompress()) != nil:
		packed := bufio.NewReaderSize(io.LimitReader(timedReader{raw}, int64(size)), int(min(size, intake.LargeBytes)))
		return r.readCompressed(encoding.GetCompressor(raw.RecvCompress()), packed, request)
	case header[0] != 0:
		return status.Error(codes.Internal, "the request is compressed, but the call names no compression")
	case size > maxAnswerBytes && isAnswer(request):
		return failAnswer(request, rawReader{raw}, size, fmt.Sprintf("%d bytes; at most %d are allowed", size, maxAnswerBytes))
	case size > MaxMessageBytes:
		return status.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", size, MaxMessageBytes)
	}
	return r.admit(int(size), func() error {
		data, err := readMessage(raw, int(size))
		if err != nil {
			return unreadable(err)
		}
		defer data.Free()
		return r.decode(data, request)
	})
}

// readCompressed reads a request of a kind of compression that the node's program has registered. Its size is only
// known when it is in memory, so the node reads one large one at a time.
func (r *requestReader) readCompressed(c encoding.Compressor, packed io.Reader, request any) error {
	message, err := c.Decompress(packed)
	if err != nil {
		return unreadable(err)
	}
	if closer, ok := message.(io.Closer); ok {
		defer closer.Close()
	}
	most := MaxMessageBytes
	if isAnswer(request) {
		most = maxAnswerBytes
	}
	data, err := io.ReadAll(io.LimitReader(message, intake.LargeBytes+1))
	if len(data) > intake.LargeBytes {
		select {
		case r.inflating <- struct{}{}:
			defer func() { <-r.inflating }()
		case <-r.ctx.Done():
			return status.FromContextError(r.ctx.Err()).Err()
		}
		data, err = io.ReadAll(io.LimitReader(io.MultiReader(bytes.NewReader(data), message), int64(most)+1))
	}
	switch {
	case err != nil:
		return unreadable(err)
	case len(data) <= most:
		return r.admit(len(data), func() error { return r.decode(mem.BufferSlice{mem.SliceBuffer(data)}, request) })
	case !isAnswer(request):
		return status.Errorf(codes.ResourceExhausted, "grpc: received message after decompression larger than max %d", most)
	}
	fields := skim(io.MultiReader(bytes.NewReader(data), message))
	if _, err := io.ReadFull(message, data[:1]); err != io.EOF { // the token may be in the rest
		return undecodable(io.ErrUnexpectedEOF)
	}
	return failAnswer(request, bytes.NewReader(fields), uint32(len(fields)), fmt.Sprintf("more than the %d bytes that are allowed", most))
}

func (r *requestReader) decode(data mem.BufferSlice, request any) error {
	err := r.codec.Unmarshal(data, request)
	if n, ok := errors.AsType[tooManyPartsError](err); ok && isAnswer(request) {
		whole := data.Reader()
		defer whole.Close()
		return failAnswer(request, whole, uint32(data.Len()), fmt.Sprintf("%d nested messages and list elements; at most %d are allowed", int(n), maxParts))
	}
	if err != nil {
		return undecodable(err)
	}
	return nil
}

// admit calls read when there is room for a request of this size.
func (r *requestReader) admit(size int, read func() error) error {
	if size <= intake.LargeBytes {
		return read()
	}
	begin, end, err := intake.Large(r.ctx, &r.memory, kindOf(r.method), size)
	if err != nil {
		trailer, err := toStatus(r.ctx, r.log, r.method, r.refused(r.ctx, err))
		r.metrics.refuse(trailer)
		r.metrics.around(r.method, func() error { return err })
		_ = grpc.SetTrailer(r.ctx, trailer) // fails only if the call has ended
		return err
	}
	r.end = end
	defer begin()
	return read()
}

// release gives the memory of the request back.
func (r *requestReader) release() {
	if r.end != nil {
		r.end()
	}
}

func readMessage(raw rawStream, size int) (mem.BufferSlice, error) {
	if size <= intake.LargeBytes {
		return raw.Read(size)
	}
	whole := make([]byte, size)
	for rest := whole; len(rest) > 0; {
		n, err := timedReader{raw}.Read(rest[:min(len(rest), pieceBytes)])
		if err != nil {
			return nil, err
		}
		rest = rest[n:]
	}
	return mem.BufferSlice{mem.SliceBuffer(whole)}, nil
}

// timedReader is a [rawReader] with a time limit for each piece.
type timedReader struct{ rawStream }

func (r timedReader) Read(piece []byte) (int, error) {
	var data mem.BufferSlice
	done := make(chan error, 1)
	go func() { // ends with the call at the latest
		var err error
		data, err = r.rawStream.Read(len(piece))
		done <- err
	}()
	select {
	case err := <-done:
		defer data.Free()
		return data.CopyTo(piece), err
	case <-time.After(pieceTimeout):
		return 0, status.Errorf(codes.DeadlineExceeded, "the request came slower than %d bytes in %v", len(piece), pieceTimeout)
	}
}

func unreadable(err error) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Errorf(codes.Internal, "read the request: %v", err)
}

// countUntilSent makes a large answer count in a pool until gRPC has sent it.
func countUntilSent(answers *memory.Pool, data mem.BufferSlice) mem.BufferSlice {
	if answers == nil || len(data) != 1 || data.Len() <= intake.LargeBytes {
		return data
	}
	bytes := data[0].ReadOnlyData()
	size := int64(cap(bytes))
	answers.Add(size)
	giveBack := sync.OnceFunc(func() { answers.Give(size) })
	runtime.AddCleanup(&bytes, func(giveBack func()) { giveBack() }, giveBack) // gRPC need not free what it cannot send
	return mem.BufferSlice{mem.NewBuffer(&bytes, onFree(func() {
		giveBack()
		if size <= pieceBytes { // gRPC would keep a larger buffer for two garbage collections
			data.Free()
		}
	}))}
}

// onFree is a [mem.BufferPool] that only learns when its one buffer is free.
type onFree func()

func (onFree) Get(length int) *[]byte { return new(make([]byte, length)) }
func (f onFree) Put(*[]byte)          { f() }
