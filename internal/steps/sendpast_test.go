package steps

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// pageReader notes the size of each payload in the past that it gets.
type pageReader struct {
	Orchestrators
	sizes []int
}

func (r *pageReader) Episode(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	return history.Episode{}, req.Pages(ctx, func(page []history.Event) error {
		for i := range page {
			r.sizes = append(r.sizes, history.PayloadBytes(page[i:i+1]))
		}
		return nil
	})
}

// A turn may get the largest result, and pass it to the step of a saga. A replay needs both.
func TestPageThatIsLongerThanAMessage(t *testing.T) {
	data := make(history.Payload, history.MaxPayloadBytes)
	result := func(size int) history.Event {
		return history.Event{ID: history.NoID, Body: &history.TaskCompleted{Result: data[:size]}}
	}
	omitted := history.Event{Body: &history.TaskScheduled{Name: "a"}, Omitted: 7}
	pages := [][]history.Event{{result(1), omitted}, {result(len(data)), omitted, {Body: &history.TaskScheduled{Name: "a", Input: data}}}, {result(2)}}
	var reader pageReader
	host := NewHost(&reader, nil)
	call := func(ctx context.Context, method string, body []byte) ([]byte, error) {
		if len(body) > workerconn.MaxBodyBytes {
			return nil, fmt.Errorf("%s has %d bytes", method, len(body))
		}
		return host.Serve(ctx, method, body)
	}
	_, _, err := Episode(t.Context(), call, &contract.EpisodeRequest{Episodes: 3, Pages: func(_ context.Context, fn func([]history.Event) error) error {
		for _, page := range pages {
			if err := fn(page); err != nil {
				return err
			}
		}
		return nil
	}}, 0)
	if want := []int{1, 7, len(data), 7, len(data), 2}; err != nil || !slices.Equal(reader.sizes, want) {
		t.Errorf("the host got payloads of %d bytes, want %d; %v", reader.sizes, want, err)
	}
}
