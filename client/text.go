package client

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/internal/wiretext"
)

// explainUnary is an interceptor that applies [explainText] to unary calls.
func explainUnary(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	return explainText(req, call(ctx, method, req, reply, conn, opts...))
}

// explainStream is an interceptor that applies [explainText] to the requests of streams.
func explainStream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, opts...)
	if err != nil {
		return nil, err
	}
	return explainedStream{stream}, nil
}

type explainedStream struct{ grpc.ClientStream }

func (s explainedStream) SendMsg(req any) error { return explainText(req, s.ClientStream.SendMsg(req)) }

// explainText makes [ErrInvalid] of the error of a request that has a text which is not UTF-8. gRPC calls that an
// internal error, and does not name the text.
func explainText(req any, err error) error {
	if status.Code(err) == codes.Internal {
		if invalid := wiretext.Check(req.(proto.Message)); invalid != nil {
			return status.Error(codes.InvalidArgument, invalid.Error())
		}
	}
	return err
}
