package streamhttp

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// Problem is what a reader learns about an error: as the body of an answer, or as the data of the event "failed".
type Problem struct {
	Status  int    `json:"-"`
	Code    string `json:"code"` // an api.Code
	Message string `json:"message"`
	Reason  string `json:"reason"` // the same as Code, under the name that the documented routes have for it
}

// NewProblem returns the problem with a code.
func NewProblem[Code ~string](status int, code Code, message string) Problem {
	return Problem{status, string(code), message, string(code)}
}

// Passes reports whether the reader should connect again.
func (p Problem) Passes() bool {
	return p.Status == http.StatusServiceUnavailable || p.Status == http.StatusTooManyRequests
}

// comment returns the problem as a line that only people read.
func (p Problem) comment() string { return fmt.Sprintf(": connect again: %q\n\n", p.Message) }

// Refuse answers a request for a stream with a problem. An EventSource never comes back after a status other than
// 200. So if the problem passes, it gets a stream without events.
func Refuse(w http.ResponseWriter, r *http.Request, p Problem) {
	if p.Passes() && Wanted(r) {
		setHeaders(w.Header())
		_, _ = io.WriteString(w, opening+p.comment()) // fails only if the reader has left
		return
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	if p.Passes() {
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // likewise
}

// Wanted reports whether a request asks for server-sent events, as that of an EventSource does.
func Wanted(r *http.Request) bool { return strings.Contains(r.Header.Get("Accept"), contentType) }
