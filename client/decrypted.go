package client

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/wire"
)

// Decrypted returns a client for tools that show and make payloads without knowing their types. If the codec is
// from package encryption, it decrypts all payloads and failures that it returns, and encrypts all that it is
// given, also reprise.Raw. What it cannot decrypt stays as it is. Without keys, a task hub that encrypts refuses even
// its raw values. Both clients share their connections.
func (c *Client) Decrypted() *Client {
	other := *c
	other.untyped = true
	other.decrypts, _ = c.config.codec.(*envelope.Codec)
	return &other
}

// WithoutPayloads returns a client for tools that show no payloads. Nodes leave inputs, results, states and the items of
// streams out of their answers to it; see [api.Omission]. What it sends is complete. Both clients share their connections.
func (c *Client) WithoutPayloads() *Client {
	other := *c
	other.noPayloads = true
	return &other
}

// decryptsKey is the key of the *envelope.Codec in the context of a call of [Client.Decrypted].
type decryptsKey struct{}

// decryptUnary is the interceptor that does the work of [Client.Decrypted].
func decryptUnary(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	codec, ok := ctx.Value(decryptsKey{}).(*envelope.Codec)
	if !ok {
		return invoke(ctx, method, req, reply, conn, opts...)
	}
	sealed := proto.Clone(req.(proto.Message))
	wire.Convert(sealing(codec), sealed.ProtoReflect())
	if err := invoke(ctx, method, sealed, reply, conn, opts...); err != nil {
		return err
	}
	wire.Convert(opening(codec), reply.(proto.Message).ProtoReflect())
	return nil
}

// decryptStream is like [decryptUnary] for streams. Their requests have no payloads.
func decryptStream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, opts...)
	if codec, ok := ctx.Value(decryptsKey{}).(*envelope.Codec); ok && err == nil {
		return decryptedStream{stream, opening(codec)}, nil
	}
	return stream, err
}

type decryptedStream struct {
	grpc.ClientStream
	opening api.Conversion
}

// RecvMsg implements [grpc.ClientStream].
func (s decryptedStream) RecvMsg(m any) error {
	if err := s.ClientStream.RecvMsg(m); err != nil {
		return err
	}
	wire.Convert(s.opening, m.(proto.Message).ProtoReflect())
	return nil
}

func sealing(c *envelope.Codec) api.Conversion {
	return api.Conversion{Payload: c.Keys.Seal, Failure: c.SealWithFields}
}

func opening(c *envelope.Codec) api.Conversion {
	return api.Conversion{Payload: c.Keys.OpenIfPossible, Failure: c.OpenWithFields}
}
