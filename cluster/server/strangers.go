package server

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
)

const (
	// windowBytes is how much of a request a client can send before the node reads it.
	windowBytes = 64 << 10
	// connectionBytes is how much a client can send on a connection before the node reads it from
	// the network.
	connectionBytes = 4 << 20
	// maxHeaderBytes limits the metadata of a call.
	maxHeaderBytes = 64 << 10
	// maxPublicBytes limits the requests that need no identity.
	maxPublicBytes = 1 << 10
	// publicPatience is how long such a request waits until the node reads it. Reading one takes
	// microseconds, unless somebody sends a huge one.
	publicPatience = 100 * time.Millisecond
)

// doorman registers services. Their unary methods read a request only after the node knows who sends
// it, so strangers cannot fill the memory. Interceptors see streams before the first message, but a
// unary call only with its request.
type doorman struct {
	*Server
	log *slog.Logger
}

// RegisterService implements [grpc.ServiceRegistrar].
func (d doorman) RegisterService(desc *grpc.ServiceDesc, service any) {
	guarded := *desc
	guarded.Methods = nil
	for _, m := range desc.Methods {
		method, handle := "/"+desc.ServiceName+"/"+m.MethodName, m.Handler
		d.methods[method] = unaryMethod{service, handle}
		m.Handler = func(service any, ctx context.Context, read func(any) error, i grpc.UnaryServerInterceptor) (any, error) {
			ctx = withCredentials(ctx)
			if err := d.meet(ctx, method); err != nil {
				return nil, err
			}
			read = refusingInvalid(read)
			if permissions[method] == api.Everybody {
				return handle(service, ctx, d.readPublic(read), i)
			}
			reader := &requestReader{doorman: d, ctx: ctx, method: method, fallback: read}
			defer reader.release()
			return handle(service, ctx, reader.read, i)
		}
		guarded.Methods = append(guarded.Methods, m)
	}
	d.grpc.RegisterService(&guarded, service)
}

// meet refuses a call if nobody knows its caller.
func (d doorman) meet(ctx context.Context, method string) error {
	if permissions[method] == api.Everybody || d.access.Knows(d.credentialsOf(ctx)) {
		return nil
	}
	call := d.callOf(ctx, method, nil)
	call.Needs.Role, call.Needs.Where, call.Long = api.AnyCaller.Role, api.AnyCaller.Where, false // the interceptor checks the rest, when it has the request
	_, trailer, err := d.do(ctx, d.log, call, nil, func(context.Context) (any, error) { return nil, nil })
	if err != nil {
		d.metrics.around(method, func() error { return err })
		_ = grpc.SetTrailer(ctx, trailer) // fails only if the call has ended
	}
	return err
}

// readPublic reads a request of the health service, one at a time. When somebody keeps it busy, the
// others get the health of the node, whatever service they ask about: it is the same.
func (s *Server) readPublic(read func(any) error) func(any) error {
	return func(m any) error {
		patience := time.NewTimer(publicPatience)
		defer patience.Stop()
		select {
		case s.public <- struct{}{}:
			defer func() { <-s.public }()
		case <-patience.C:
			return nil // an empty request asks about the node
		}
		if err := read(m); err != nil {
			return err
		}
		if size := proto.Size(m.(proto.Message)); size > maxPublicBytes {
			return status.Errorf(codes.InvalidArgument, "the request has %d bytes; the limit is %d", size, maxPublicBytes)
		}
		return nil
	}
}

// awaitedAnswer is the answer to an activity or to operations.
type awaitedAnswer interface {
	proto.Message
	GetCompletionToken() string
}

var awaitedAnswers = map[string]awaitedAnswer{
	durabletask.TaskHubSidecarService_CompleteActivityTask_FullMethodName:        &durabletask.ActivityResponse{},
	durabletask.TaskHubSidecarService_CompleteEntityTask_FullMethodName:          &durabletask.EntityBatchResult{},
	durabletask.TaskHubSidecarService_AbandonTaskActivityWorkItem_FullMethodName: &durabletask.AbandonActivityTaskRequest{},
	durabletask.TaskHubSidecarService_AbandonTaskEntityWorkItem_FullMethodName:   &durabletask.AbandonEntityTaskRequest{},
}

// noteRefusedAnswer tells the backend which work item a call with an expired token names. The request is nil if it has
// not been read.
func (s *Server) noteRefusedAnswer(ctx context.Context, log *slog.Logger, method string, req any, refusal error) {
	from, err := workerOf(ctx)
	if err != nil || awaitedAnswers[method] == nil {
		return
	}
	m, read := req.(awaitedAnswer)
	if !read {
		raw, ok := grpc.ServerTransportStreamFromContext(ctx).(rawStream)
		if !ok {
			return
		}
		skimmed := make(chan []byte, 1)
		go func() { skimmed <- skimRequest(raw) }() // ends with the call at the latest
		select {
		case fields := <-skimmed:
			m = proto.CloneOf(awaitedAnswers[method])
			err = proto.Unmarshal(fields, m)
		case <-time.After(pieceTimeout):
			return
		}
	}
	if err == nil {
		err = s.backend.AnswerRefused(ctx, workers.Answer{From: from, Token: m.GetCompletionToken(), Message: m}, refusal)
	}
	if err != nil {
		log.Debug("node did not learn of a refused answer", "error", err)
	}
}

// skimRequest skims a request of which nothing has been read. So a refused caller takes little memory.
func skimRequest(raw rawStream) []byte {
	var header [5]byte // whether the message is compressed, and its length
	if raw.ReadMessageHeader(header[:]) != nil || header[0] != 0 {
		return nil
	}
	return skim(io.LimitReader(rawReader{raw}, int64(min(binary.BigEndian.Uint32(header[1:]), MaxMessageBytes))))
}

// skim returns the last short value of each low field of a message.
func skim(message io.Reader) []byte {
	const maxValueBytes = 1 << 10
	var fields [8][]byte
	r := bufio.NewReader(message)
	for {
		tag, badTag := binary.ReadUvarint(r)
		n, badValue := binary.ReadUvarint(r) // a number, or a length
		number, kind := protowire.DecodeTag(tag)
		if badTag != nil || badValue != nil || kind != protowire.VarintType && (kind != protowire.BytesType || n > math.MaxInt32) {
			return slices.Concat(fields[:]...)
		}
		field := protowire.AppendVarint(protowire.AppendVarint(nil, tag), n)
		if kind == protowire.BytesType {
			value, _ := r.Peek(min(int(n), maxValueBytes)) // after an error, there is no further tag
			if field = append(field, value...); len(value) < int(n) {
				field = nil
			}
			_, _ = r.Discard(int(n))
		}
		if number > 0 && int(number) < len(fields) {
			fields[number] = field
		}
	}
}

// rawReader reads exactly as much as it is asked for.
type rawReader struct{ rawStream }

func (r rawReader) Read(p []byte) (int, error) {
	data, err := r.rawStream.Read(len(p))
	defer data.Free()
	return data.CopyTo(p), err
}
