package console

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
	"github.com/reprise-run/reprise/internal/streamhttp"
)

// streamsPane shows one stream of an instance at a time, because a browser has few connections for one server.
// streams.js fills it.
type streamsPane struct {
	All    []client.StreamInfo
	Chosen string
}

// loadStreams returns nil if there are none.
func loadStreams(ctx context.Context, v *visit) (*streamsPane, error) {
	all, err := v.client.Streams(ctx, v.id())
	if len(all) > 0 {
		v.query.Set("stream", cmp.Or(v.Get("stream"), all[0].Name)) // a live page stays with it when others appear
		return &streamsPane{all, v.Get("stream")}, nil
	}
	return nil, err
}

// serveItems sends the items for a pane. Each value is the text to show.
func (c *console) serveItems(w http.ResponseWriter, r *http.Request, v *visit) {
	select {
	case c.tailing <- struct{}{}:
		defer func() { <-c.tailing }()
	default:
		message := fmt.Sprintf("this node shows %d streams already", maxStreams)
		streamhttp.Refuse(w, r, streamhttp.NewProblem(http.StatusServiceUnavailable, api.CodeOverloaded, message))
		return
	}
	_, _ = streamhttp.Serve(client.Dispensable(r.Context()), w, r, streamhttp.Stream{ // the visitor gets the error
		After: v.Get("after"), Items: v.items,
		Status: func(ctx context.Context) (history.Status, error) {
			in, err := v.client.Status(ctx, v.id())
			return in.Status, err
		},
		Explain: func(err error) streamhttp.Problem {
			status, _ := statusOf(err)
			return streamhttp.NewProblem(status, api.CodeOf(err), sentence(err.Error()))
		},
	})
}

func (v *visit) items(ctx context.Context, read streamhttp.Read) iter.Seq2[history.StreamItem, error] {
	opts := []client.ReadOption{client.After(read.After)}
	if !read.Wait {
		opts = append(opts, client.NoWait())
	}
	return func(yield func(history.StreamItem, error) bool) {
		for it, err := range v.client.ReadStream(ctx, v.id(), v.Get("stream"), opts...) {
			text, isLine := eventjson.ItemText(it.Value)
			if text = withVisibleMarks(history.Shorten(text, shownBytes)); isLine {
				text += "\n"
			}
			value, _ := json.Marshal(text) // a string always has a JSON form
			if !yield(history.StreamItem{
				Cursor: it.Cursor, Task: it.Task, Index: it.Index, Activity: withVisibleMarks(it.Activity), Retract: it.Retract, Value: value,
			}, err) {
				return
			}
		}
	}
}
