package server

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// omitsPayloads reports whether the caller wants answers without payloads.
func omitsPayloads(ctx context.Context) bool { return first(ctx, api.NoPayloadsKey) != "" }

// withoutPayloads returns a copy of an answer in protobuf. That of an operation has lost its payloads already.
func withoutPayloads(answer any) any {
	m, ok := answer.(proto.Message)
	if _, done := answer.(operationAnswer); done || !ok {
		return answer
	}
	m = proto.Clone(m)
	wire.Convert(api.Omission, m.ProtoReflect())
	return m
}

func omittingHandler(handler grpc.UnaryHandler) grpc.UnaryHandler {
	return func(ctx context.Context, req any) (any, error) {
		answer, err := handler(ctx, req)
		if err != nil {
			return nil, err
		}
		return withoutPayloads(answer), nil
	}
}

type omittingStream struct{ grpc.ServerStream }

// SendMsg implements [grpc.ServerStream].
func (s omittingStream) SendMsg(m any) error { return s.ServerStream.SendMsg(withoutPayloads(m)) }

// eventWithoutPayloads also reaches those in the note, such as the steps that a rewind has removed. To protobuf, a note is
// only bytes. One that cannot be read is emptied.
func eventWithoutPayloads(e history.Event) history.Event {
	if e.HasNote() {
		note, _ := e.Note()
		e = e.WithNote(api.WithoutPayloads(note).(history.Note))
	}
	return api.WithoutPayloads(e).(history.Event)
}
