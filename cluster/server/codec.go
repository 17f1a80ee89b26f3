package server

import (
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/internal/wiretext"
)

// maxParts bounds the memory of a decoded request. 64 MiB of empty actions would take gigabytes.
const maxParts = 1 << 20

// tooManyPartsError is the number of parts in a request that is not decoded.
type tooManyPartsError int

func (n tooManyPartsError) Error() string {
	return fmt.Sprintf("the request has %d nested messages and list elements; at most %d are allowed", int(n), maxParts)
}

// codec is the codec for protobuf. It refuses a request with too many parts, repairs texts that are not UTF-8, and
// has short cuts for workers.
type codec struct {
	encoding.CodecV2
	answers *memory.Pool // may be nil
}

func newCodec() codec { return codec{CodecV2: encoding.GetCodecV2(grpcproto.Name)} }

// Marshal skips the library for what a node sends most often to workers.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	switch m := v.(type) {
	case *emptypb.Empty:
		return nil, nil
	case *durabletask.WorkItem:
		if m.GetRequest() == nil && m.GetCompletionToken() == "" { // package workers has encoded all of it
			return mem.BufferSlice{mem.SliceBuffer(m.ProtoReflect().GetUnknown())}, nil
		}
	}
	data, err := c.marshal(v)
	if m, ok := v.(proto.Message); ok && err != nil {
		return c.CodecV2.Marshal(wiretext.Repaired(m))
	}
	return countUntilSent(c.answers, data), err
}

// marshal is that of the library, with the buffers of [poolFor].
func (c codec) marshal(v any) (mem.BufferSlice, error) {
	m, ok := v.(proto.Message)
	if !ok {
		return c.CodecV2.Marshal(v)
	}
	size, options := proto.Size(m), proto.MarshalOptions{UseCachedSize: true}
	if mem.IsBelowBufferPoolingThreshold(size) {
		data, err := options.Marshal(m)
		return mem.BufferSlice{mem.SliceBuffer(data)}, err
	}
	pool := poolFor(size)
	buffer := pool.Get(size)
	data, err := options.MarshalAppend((*buffer)[:0], m)
	if err != nil {
		pool.Put(buffer)
		return nil, err
	}
	*buffer = data // only what was written is sent
	return mem.BufferSlice{mem.NewBuffer(buffer, pool)}, nil
}

// poolFor returns the pool for a message. Above 32 KiB, that of gRPC lends a whole MiB, and clears it each time.
func poolFor(size int) mem.BufferPool {
	if size > 32<<10 && size <= 1<<20 {
		return memory.Buffers{}
	}
	return mem.DefaultBufferPool()
}

// decoding takes the error of a request past gRPC, which would answer INTERNAL.
type decoding struct {
	request any
	err     error
}

// refusingInvalid wraps a function of gRPC that reads a request. One that cannot be decoded is then the caller's fault.
func refusingInvalid(read func(any) error) func(any) error {
	return func(request any) error {
		d := decoding{request: request}
		if err := read(&d); err != nil || d.err == nil {
			return err
		}
		return undecodable(d.err)
	}
}

func undecodable(err error) error {
	return status.Errorf(codes.InvalidArgument, "decode the request: %v", err)
}

func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	if d, ok := v.(*decoding); ok {
		d.err = c.Unmarshal(data, d.request)
		return nil
	}
	m, ok := v.(proto.Message)
	if !ok {
		return c.CodecV2.Unmarshal(data, v)
	}
	whole := data.MaterializeToBuffer(poolFor(data.Len()))
	defer whole.Free()            // the decoder copies what it keeps
	if whole.Len() > 2*maxParts { // a part has at least two bytes
		if n := wire.CountParts(whole.ReadOnlyData(), m.ProtoReflect().Descriptor()); n > maxParts {
			return tooManyPartsError(n)
		}
	}
	return wiretext.Unmarshal(whole.ReadOnlyData(), m)
}
