package sse

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/streamhttp"
)

// Serve answers a request with a stream, until the instance has ended, the reader leaves, or the server shuts down.
// It does not check who asks. The client's codec decodes each item, and the reader gets the value as JSON.
//
// The stream begins after the cursor in the header Last-Event-ID, or else in the parameter "after". With the
// parameter "final=true", or the option [client.FinalOnly], it has only final items.
//
// A browser does not come back after a 404, and the start may still be on its way. So a reader without a cursor waits up
// to ten seconds for the instance.
//
// Serve writes the whole answer, also for an error, and replaces the server's WriteTimeout. The error that it
// returns is for your log: the reader learns only its kind. It is nil if the reader leaves or the server shuts down.
//
// If your middleware wraps the [http.ResponseWriter], give the wrapper a method Unwrap() http.ResponseWriter.
func Serve[T any](w http.ResponseWriter, r *http.Request, c *client.Client, id history.InstanceID, s reprise.Stream[T], opts ...client.ReadOption) error {
	query := r.URL.Query()
	_, err := streamhttp.Serve(r.Context(), w, r, streamhttp.Stream{
		After: query.Get("after"), Final: query.Get("final"), Explain: explain, AwaitStart: 10 * time.Second,
		Status: func(ctx context.Context) (history.Status, error) {
			in, err := c.Status(ctx, id)
			return in.Status, err
		},
		Items: func(ctx context.Context, read streamhttp.Read) iter.Seq2[history.StreamItem, error] {
			return asJSON(client.Read(ctx, c, id, s, slices.Concat(opts, options(read))...))
		},
	})
	if errors.Is(err, streamhttp.ErrShutdown) {
		return nil
	}
	return err
}

func options(read streamhttp.Read) (opts []client.ReadOption) {
	if read.After != "" {
		opts = append(opts, client.After(read.After))
	}
	if read.FinalOnly {
		opts = append(opts, client.FinalOnly())
	}
	if !read.Wait {
		opts = append(opts, client.NoWait())
	}
	return opts
}

func asJSON[T any](items iter.Seq2[client.Item[T], error]) iter.Seq2[history.StreamItem, error] {
	return func(yield func(history.StreamItem, error) bool) {
		for it, err := range items {
			out := history.StreamItem{Cursor: it.Cursor, Task: it.Task, Index: it.Index, Activity: it.Activity, Retract: it.Retract}
			if raw, ok := any(it.Value).(reprise.Raw); ok {
				out.Value = history.Payload(raw)
			} else if err == nil && !it.Retract {
				if out.Value, err = json.Marshal(&it.Value); err != nil {
					err = fmt.Errorf("encode an item as JSON: %w", err)
				}
			}
			if !yield(out, err) || err != nil {
				return
			}
		}
	}
}

// explanations has the errors that a reader may learn about. They have their own texts, because those of errors may
// name nodes and task hubs.
var explanations = map[api.Code]string{
	api.CodeNotFound:    "there is no such instance",
	api.CodeCursor:      "the cursor does not belong to this stream; read it from the beginning",
	api.CodeReplaced:    "another start has replaced the instance",
	api.CodeInvalid:     "the ID of the instance is not valid",
	api.CodeUnavailable: "the stream cannot be read now",
	api.CodeInternal:    "the stream cannot be read; the server's log says why",
}

func explain(err error) streamhttp.Problem {
	code := api.CodeOf(err)
	if code.Retryable() || code == api.CodeCanceled {
		code = api.CodeUnavailable
	} else if explanations[code] == "" {
		code = api.CodeInternal
	}
	return streamhttp.NewProblem(code.HTTPStatus(), code, explanations[code])
}
