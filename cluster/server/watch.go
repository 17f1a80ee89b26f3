package server

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
)

// MaxWatches is the limit for watchers of one node. The node refuses further ones, and they try
// another node.
const MaxWatches = 10_000

// watchPause is the minimum time between two messages to a watcher.
const watchPause = 20 * time.Millisecond

// WatchInstance sends the changes of an instance. It reads the next state only when the stream
// has accepted the last one. So a slow reader causes no queue, and gets the newest state.
func (s *orchestrationService) WatchInstance(m *reprisev1.WatchInstanceRequest, out grpc.ServerStreamingServer[reprisev1.WatchInstanceResponse]) error {
	ctx := out.Context()
	ref, err := instanceRef(ctx, m.GetInstanceId())
	if err != nil {
		return err
	}
	req := api.WatchRequest{Instance: ref, Run: run(ctx)}
	if req.Seen, err = parseSeen(m.GetSeen()); err != nil {
		return fmt.Errorf("watch %q: %w", ref.ID, err)
	}
	defer s.watches.Add(-1)
	if s.watches.Add(1) > MaxWatches {
		return fmt.Errorf("watch %q: %w: this node has %d watchers", ref.ID, api.ErrOverloaded, MaxWatches)
	}
	pause := time.NewTimer(watchPause)
	defer pause.Stop()
	for {
		a, err := s.backend.Watch(ctx, req)
		if err != nil {
			return fmt.Errorf("watch %q: %w", ref.ID, err)
		}
		change := &reprisev1.WatchInstanceResponse{Instance: detailToWire(a.Instance, true), Seen: formatSeen(a.Seen)}
		if err := s.server.maySend(ctx, change); err != nil {
			return err
		}
		if err := out.Send(change); err != nil {
			return err
		}
		if a.Instance.Status.Ended() {
			return nil
		}
		req.Seen = a.Seen
		pause.Reset(watchPause)
		select {
		case <-pause.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// seenBytes is the length of an encoded api.Seen: 8 bytes of epoch and 8 of sum.
const seenBytes = 16

func formatSeen(s api.Seen) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, seenBytes), s.Epoch), s.Sum)
}

func parseSeen(b []byte) (api.Seen, error) {
	switch len(b) {
	case 0:
		return api.Seen{}, nil
	case seenBytes:
		return api.Seen{Epoch: binary.BigEndian.Uint64(b), Sum: binary.BigEndian.Uint64(b[8:])}, nil
	}
	return api.Seen{}, fmt.Errorf("%w: the field seen has %d bytes; send the value of an earlier message, or nothing", api.ErrInvalid, len(b))
}

// streamWith is a stream with another context and another way to read.
type streamWith struct {
	grpc.ServerStream
	ctx  context.Context
	read func(any) error
}

func (s streamWith) Context() context.Context { return s.ctx }
func (s streamWith) RecvMsg(m any) error      { return s.read(m) }
