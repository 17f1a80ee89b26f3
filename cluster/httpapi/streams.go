package httpapi

import (
	"context"
	"fmt"
	"iter"
	"net/http"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/intake"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
	"github.com/reprise-run/reprise/internal/streamhttp"
)

func (h *Handler) listStreams(ctx context.Context, c *call) (answer, error) {
	all, err := h.node.Runs().Streams(ctx, api.StreamsRequest{Instance: c.ref})
	return found(eventjson.StreamsOf(all)), err
}

// readStream sends a stream as server-sent events, for as long as that takes.
func (h *Handler) readStream(_ context.Context, c *call) (answer, error) {
	name := c.path["streamName"]
	if err := history.ValidateStreamName(name); err != nil {
		return answer{}, invalid("%v", err)
	}
	ctx, cancel := context.WithCancelCause(c.admitted)
	defer cancel(nil)
	defer context.AfterFunc(h.stopping, func() { cancel(streamhttp.ErrShutdown) })()
	setHeaders(c.out, safeHeaders)
	s := &streamReader{h: h, next: api.StreamRequest{Instance: c.ref, Stream: name}}
	problem, err := streamhttp.Serve(ctx, c.out, c.request, streamhttp.Stream{
		After: c.query.text("after"), Final: c.query.text("final"), Items: s.items, Status: s.status, Explain: s.explain,
	})
	if problem.Status == http.StatusInternalServerError {
		h.log.Error("failed to send a stream", "instance", c.ref, "stream", name, "error", err)
	}
	return answer{sent: true, reason: problem.Reason}, nil
}

// streamReader reads a stream page by page. It stays with the run of its first page.
type streamReader struct {
	h    *Handler
	next api.StreamRequest
}

func (s *streamReader) items(ctx context.Context, read streamhttp.Read) iter.Seq2[history.StreamItem, error] {
	return func(yield func(history.StreamItem, error) bool) {
		s.next.After, s.next.FinalOnly, s.next.Wait = read.After, read.FinalOnly, read.Wait
		for {
			page, err := s.page(ctx)
			if err != nil {
				yield(history.StreamItem{}, err)
				return
			}
			s.next.After, s.next.Epoch, s.next.Run = page.Next, page.Epoch, page.Run
			if !s.yieldAll(page.Items, yield) || page.Ended || !read.Wait && !page.More {
				return
			}
		}
	}
}

func (s *streamReader) page(ctx context.Context) (api.StreamPage, error) {
	if !s.next.Wait {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	return s.h.node.Runs().ReadStream(ctx, s.next)
}

// smallPageBytes is the size of a page that is covered by what every call counts.
const smallPageBytes = 4 << 10

// yieldAll counts a page as an answer until the reader has taken it. Slow readers get half of the memory for
// answers; beyond that, they must connect again.
func (s *streamReader) yieldAll(items []history.StreamItem, yield func(history.StreamItem, error) bool) bool {
	var size int64
	for _, item := range items {
		size += int64(history.StreamItemOverhead + len(item.Cursor) + len(item.Value))
	}
	if answers := s.h.memory.Answers; size > smallPageBytes {
		if answers.Used() > answers.Size()/2 {
			yield(history.StreamItem{}, intake.Refusal("more slow readers of streams"))
			return false
		}
		answers.Add(size)
		defer answers.Give(size)
	}
	for _, item := range items {
		if !yield(item, nil) {
			return false
		}
	}
	return true
}

func (s *streamReader) status(ctx context.Context) (history.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	in, err := s.h.node.Runs().Status(ctx, api.StatusRequest{Instance: s.next.Instance, Run: s.next.Run})
	return in.Status, err
}

func (s *streamReader) explain(err error) streamhttp.Problem {
	ref := s.next.Instance
	return problemOf(api.ErrorOf(fmt.Errorf("stream %q of %q in task hub %q: %w", s.next.Stream, ref.ID, ref.Hub, err)))
}
