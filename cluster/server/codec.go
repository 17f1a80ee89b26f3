package server

import (
	"fmt"

	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/wire"
)

// maxParts bounds the memory of a decoded request. 64 MiB of empty actions would take gigabytes.
const maxParts = 1 << 20

// boundedCodec is the codec for protobuf, but it refuses a request with too many parts.
type boundedCodec struct{ encoding.CodecV2 }

func newBoundedCodec() boundedCodec { return boundedCodec{encoding.GetCodecV2(grpcproto.Name)} }

func (c boundedCodec) Unmarshal(data mem.BufferSlice, v any) error {
	m, ok := v.(proto.Message)
	if !ok || data.Len() <= 2*maxParts { // a part has at least two bytes
		return c.CodecV2.Unmarshal(data, v)
	}
	whole := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer whole.Free()
	if n := wire.CountParts(whole.ReadOnlyData(), m.ProtoReflect().Descriptor()); n > maxParts {
		return fmt.Errorf("the request has %d nested messages and list elements; at most %d are allowed", n, maxParts)
	}
	return proto.Unmarshal(whole.ReadOnlyData(), m)
}
