package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/intake"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/jsonrules"
	"github.com/reprise-run/reprise/internal/longjson"
	"github.com/reprise-run/reprise/internal/streamhttp"
)

// answer is the answer to a request.
type answer struct {
	status  int
	headers map[string]string // empty values are left out
	body    any               // nil: none
	reason  string            // of an error, for the audit log
	sent    bool              // the route has written it
}

var accepted = answer{status: http.StatusAccepted}

func found(body any) answer { return answer{status: http.StatusOK, body: body} }

func page(items any, next string) answer {
	return answer{status: http.StatusOK, body: items, headers: map[string]string{continuationHeader: next}}
}

// safeHeaders are in every answer. URLs and bodies can have tokens, and payloads come from strangers.
var safeHeaders = map[string]string{
	"Cache-Control":                "no-store",
	"Content-Security-Policy":      "default-src 'none'; frame-ancestors 'none'",
	"Cross-Origin-Resource-Policy": "same-origin",
	"Referrer-Policy":              "no-referrer",
	"Vary":                         "*", // for caches that are told to ignore no-store: links follow the caller's headers
	"X-Content-Type-Options":       "nosniff",
}

func setHeaders(w http.ResponseWriter, headers map[string]string) {
	for name, value := range headers {
		if value != "" {
			w.Header().Set(name, value)
		}
	}
}

// reply answers a request. A reader of server-sent events gets an error in the form that makes it come back.
func (h *Handler) reply(w http.ResponseWriter, r *http.Request, a answer) {
	switch refusal, _ := a.body.(streamhttp.Problem); {
	case a.sent:
	case refusal.Passes() && r.Method == http.MethodGet && streamhttp.Wanted(r):
		setHeaders(w, safeHeaders)
		streamhttp.Refuse(w, r, refusal)
	default:
		h.send(w, a)
	}
}

// send writes an answer completely, so that the server can close right after it.
func (h *Handler) send(w http.ResponseWriter, a answer) {
	var body bytes.Buffer
	if a.body != nil {
		if err := encodeBody(&body, a.body); err != nil {
			h.send(w, failure(fmt.Errorf("encode the answer: %w", err)))
			return
		}
		w.Header().Set("Content-Type", "application/json; charset=utf-8")
	}
	setHeaders(w, safeHeaders)
	setHeaders(w, a.headers)
	w.Header().Set("Content-Length", strconv.Itoa(body.Len()))
	if size := int64(body.Len()); size > intake.LargeBytes {
		h.memory.Answers.Add(size)
		defer h.memory.Answers.Give(size)
	}
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Now().Add(transferPatience)) // not all servers can
	w.WriteHeader(a.status)
	_, err := body.WriteTo(w)
	if err = cmp.Or(err, control.Flush()); err != nil && !errors.Is(err, http.ErrNotSupported) {
		h.log.Debug("failed to send an HTTP answer", "error", err)
	}
}

// compactJSON is a body that needs no further check.
type compactJSON []byte

// encodeBody writes a body as one line of JSON. The encoder would read a text that is JSON already byte by byte.
func encodeBody(to *bytes.Buffer, body any) error {
	text, ready := body.(compactJSON)
	if raw, ok := body.(json.RawMessage); ok {
		text, ready = longjson.Compact(raw, 0)
	}
	if !ready {
		var err error
		if text, err = jsonrules.MarshalVerbatim(body); err != nil { // people copy URLs with &
			return err
		}
	}
	to.Grow(len(text) + 1)
	to.Write(text)
	return to.WriteByte('\n')
}

// textPayload returns a text as a JSON string. An empty text is no payload.
func textPayload(text string) history.Payload {
	if text == "" {
		return nil
	}
	p, _ := json.Marshal(text) // a string always has a JSON form
	return p
}
