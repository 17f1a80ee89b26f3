package server

import (
	"cmp"
	"context"
	"fmt"

	"google.golang.org/grpc"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/internal/intake"
	"github.com/reprise-run/reprise/history"
)

const (
	// portionBytes is how much one call of ReadStream sends, unless its first item is larger. It is less than the
	// default window of HTTP/2 and than what gRPC queues for a call. So a send never blocks with a page in its
	// hands, and the portion leaves the node even if the reader's loop stands still.
	portionBytes = 60 << 10
	// framingBytes is more than an item or a message takes besides its texts and its payload.
	framingBytes = 32
)

// streamService reads the streams of instances.
type streamService struct {
	reprisev1.UnimplementedStreamServiceServer
	server  *Server
	backend Backend
}

// ListStreams returns the streams of an instance.
func (s *streamService) ListStreams(ctx context.Context, m *reprisev1.ListStreamsRequest) (*reprisev1.ListStreamsResponse, error) {
	ref, err := instanceRef(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	all, err := s.backend.Streams(ctx, api.StreamsRequest{Instance: ref, Run: run(ctx)})
	if err != nil {
		return nil, fmt.Errorf("list the streams of %q: %w", ref.ID, err)
	}
	answer := &reprisev1.ListStreamsResponse{}
	for _, one := range all {
		answer.Streams = append(answer.Streams, &reprisev1.StreamInfo{Name: one.Name, Items: one.Items, Bytes: one.Bytes, OpenWriters: one.OpenWriters})
	}
	return answer, nil
}

// ReadStream sends a portion of a stream. The reader calls again when it has dealt with that.
func (s *streamService) ReadStream(m *reprisev1.ReadStreamRequest, out grpc.ServerStreamingServer[reprisev1.ReadStreamResponse]) error {
	ctx := out.Context()
	ref, err := instanceRef(ctx, m.GetInstanceId())
	if err != nil {
		return err
	}
	if err := history.ValidateStreamName(m.GetStream()); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	// The first request does not wait: the reader must learn the run, and a proxy that the node is alive.
	req := api.StreamRequest{
		Instance: ref, Run: cmp.Or(run(ctx), api.Run(m.GetExecutionId())),
		Stream: m.GetStream(), After: history.StreamCursor(m.GetAfter()), FinalOnly: m.GetFinalOnly(),
	}
	for p, first := (portion{}), true; ; first = false {
		page, err := s.backend.ReadStream(ctx, req)
		if err != nil {
			return fmt.Errorf("read stream %q of %q: %w", req.Stream, ref.ID, err)
		}
		answer, whole := p.take(req.After, page)
		if answers := s.server.memory.Answers; p.bytes > intake.LargeBytes && answers.Used() > answers.Size()/2 {
			// Readers that never take their large items must leave room for the answers of other calls.
			return s.server.refused(ctx, intake.Refusal("more large items of streams"))
		}
		answer.Last = whole && (page.Ended || m.GetNoWait() && !page.More)
		if first {
			answer.ExecutionId = string(page.Run)
		}
		if err := out.Send(answer); err != nil || answer.Last || !whole || p.bytes >= portionBytes {
			return err
		}
		req.After, req.Epoch, req.Run, req.Wait = page.Next, page.Epoch, page.Run, !m.GetNoWait()
	}
}

// portion counts what a call of ReadStream has sent.
type portion struct{ bytes, items int }

// take returns a message with the items of a page that fit into the portion, and whether those are all.
// The page begins behind the cursor after.
func (p *portion) take(after history.StreamCursor, page api.StreamPage) (m *reprisev1.ReadStreamResponse, whole bool) {
	m = &reprisev1.ReadStreamResponse{Next: string(after)}
	p.bytes += framingBytes + len(page.Next)
	for _, it := range page.Items {
		size := framingBytes + len(it.Cursor) + len(it.Activity) + len(it.Value)
		if p.items > 0 && p.bytes+size > portionBytes {
			return m, false
		}
		p.bytes, p.items, m.Next = p.bytes+size, p.items+1, string(it.Cursor)
		m.Items = append(m.Items, &reprisev1.StreamItem{
			Cursor: string(it.Cursor), Task: it.Task, Index: it.Index, Activity: it.Activity, Retract: it.Retract, Data: it.Value,
		})
	}
	m.Next = string(page.Next)
	return m, true
}
