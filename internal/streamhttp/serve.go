package streamhttp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
	"github.com/reprise-run/reprise/internal/parse"
)

// Errors of [Serve], beside those of the items.
var (
	ErrRequest  = errors.New("invalid request")
	ErrShutdown = errors.New("the server is stopping")
	errNoFlush  = errors.New("the http.ResponseWriter cannot flush; give the middleware that wraps it a method Unwrap")
)

// ErrReconnect ends the context of a healthy stream whose reader should connect again.
var ErrReconnect = errors.New("the session needs a refresh")

// endMark follows the cursor in the ID of the event "end". An EventSource that nobody closes comes back with this
// ID, and only the status 204 stops it.
const endMark = ".end"

// Read says which items a reader wants.
type Read struct {
	After     history.StreamCursor
	FinalOnly bool
	// Wait is false for the items that exist now, and true for all until the instance has ended.
	Wait bool
}

// Stream is what [Serve] sends.
type Stream struct {
	// After and Final are the parameters of the request with these names.
	After, Final string
	// AwaitStart is how long a reader without a cursor waits for an instance that does not exist.
	AwaitStart time.Duration
	// Items yields items until its context ends. An error ends them.
	Items func(context.Context, Read) iter.Seq2[history.StreamItem, error]
	// Status reads the status of the instance after its last item.
	Status func(context.Context) (history.Status, error)
	// Explain says what the reader learns about an error.
	Explain func(error) Problem
}

// Serve answers a request with the events of a stream, or with a [Problem]. It returns the error that has cut the
// stream short, and what the reader was told. If ctx ends, its cause is such an error. A reader that leaves is none.
func Serve(ctx context.Context, w http.ResponseWriter, r *http.Request, s Stream) (Problem, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(UntilShutdown(r.Context()), func() { cancel(ErrShutdown) })()

	lastID := r.Header.Get("Last-Event-ID") // a browser repeats its first URL, so this counts more
	if strings.HasSuffix(lastID, endMark) {
		w.Header().Set("Cache-Control", "no-store")
		w.WriteHeader(http.StatusNoContent)
		return Problem{}, nil
	}
	final, err := parse.Bool(cmp.Or(s.Final, "false"))
	if err != nil {
		err = fmt.Errorf("%w: final is %q; want true or false", ErrRequest, s.Final)
	} else if !canFlush(w) {
		err = errNoFlush
	}
	if err != nil {
		p := s.explain(err)
		Refuse(w, r, p)
		return p, err
	}
	after := history.StreamCursor(strings.TrimSuffix(cmp.Or(lastID, s.After), endMark))

	out := newSender(ctx, w, func() { cancel(errGone) })
	defer out.close()
	if err = s.send(ctx, out, Read{After: after, FinalOnly: final}, r.Method == http.MethodHead); err == nil {
		return Problem{}, nil
	}
	err = cmp.Or(context.Cause(ctx), err)
	if errors.Is(err, errGone) || errors.Is(err, context.Canceled) && r.Context().Err() != nil {
		return Problem{}, nil
	}
	p := s.explain(err)
	switch {
	case !out.pause():
		Refuse(w, r, p)
	case p.Passes():
		out.write(p.comment())
	default:
		out.event("", "failed", p)
	}
	return p, err
}

// send sends all items, and the end. The first read does not wait, so the status of the answer can say that the
// instance or the cursor is wrong, and yet goes out at once if the stream is empty.
func (s Stream) send(ctx context.Context, out *sender, read Read, headersOnly bool) error {
	sendItems := func(wait bool) error {
		read.Wait = wait
		for item, err := range s.Items(ctx, read) {
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
			if headersOnly {
				break
			}
			if item.Retract {
				out.event(string(item.Cursor), "retract", eventjson.StreamItemOf(item))
			} else {
				out.event(string(item.Cursor), "item", eventjson.StreamItemOf(item))
			}
			read.After = item.Cursor
		}
		out.write("")
		return nil
	}
	deadline := time.Now().Add(s.AwaitStart)
	err := sendItems(false)
	for pause := 25 * time.Millisecond; err != nil && read.After == "" && time.Now().Before(deadline) && s.Explain(err).Status == http.StatusNotFound; pause *= 2 {
		pause = min(pause, 500*time.Millisecond, time.Until(deadline))
		select {
		case <-time.After(pause):
			err = sendItems(false)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if err != nil || headersOnly {
		return err
	}
	var end struct {
		Status string `json:"status,omitempty"`
	}
	for end.Status == "" { // a rewind may come between the last item and the status
		if err := sendItems(true); err != nil {
			return err
		}
		status, err := s.Status(ctx)
		if err == nil && status.Ended() {
			end.Status, err = status.String(), sendItems(false)
		}
		if err != nil && s.Explain(err).Status == http.StatusNotFound { // a purge may follow the end at once
			break
		}
		if err != nil {
			return err
		}
	}
	out.event(string(read.After)+endMark, "end", end)
	return nil
}

func (s Stream) explain(err error) Problem {
	switch {
	case errors.Is(err, ErrRequest):
		return NewProblem(http.StatusBadRequest, "invalid", err.Error())
	case errors.Is(err, ErrShutdown):
		return NewProblem(http.StatusServiceUnavailable, "stopping", err.Error())
	case errors.Is(err, ErrReconnect):
		return NewProblem(http.StatusServiceUnavailable, "unavailable", err.Error())
	}
	return s.Explain(err)
}

// canFlush reports whether [http.ResponseController.Flush] works. To try it would send the status.
func canFlush(w http.ResponseWriter) bool {
	switch w := w.(type) {
	case http.Flusher, interface{ FlushError() error }:
		return true
	case interface{ Unwrap() http.ResponseWriter }:
		return canFlush(w.Unwrap())
	}
	return false
}
