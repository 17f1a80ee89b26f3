package durablehttp

import (
	"fmt"
	"net/http"

	"github.com/reprise-run/reprise"
)

// ErrBodyTooLarge means that the body of a response is longer than [Config.MaxBodyBytes]. The
// request is not repeated.
var ErrBodyTooLarge = reprise.NewError("reprise.http.body_too_large", "the body of the response is too large")

// RefusedError means that the configuration of the node does not allow the request. The text
// names the setting. The request is not repeated.
type RefusedError struct {
	Host   string
	Reason string
}

// Error implements error.
func (e *RefusedError) Error() string { return fmt.Sprintf("%s is refused: %s", e.Host, e.Reason) }

// ErrorCode implements [reprise.CodedError].
func (*RefusedError) ErrorCode() string { return "reprise.http.refused" }

// NetworkError means that there is no response: the host was not found, the connection failed
// or broke, the token source failed, or the time was over. After a timeout, errors.Is also
// finds [reprise.ErrTimeout]. The server may have received the request; see [Call].
type NetworkError struct {
	Host     string
	Reason   string
	TimedOut bool
}

// Error implements error.
func (e *NetworkError) Error() string {
	return fmt.Sprintf("no response from %s: %s", e.Host, e.Reason)
}

// ErrorCode implements [reprise.CodedError].
func (*NetworkError) ErrorCode() string { return "reprise.http.network" }

// Unwrap returns [reprise.ErrTimeout] after a timeout, and otherwise nil.
func (e *NetworkError) Unwrap() error {
	if e.TimedOut {
		return reprise.ErrTimeout
	}
	return nil
}

// StatusError means that the response has an unexpected status.
type StatusError struct {
	Status int
	// Body is the beginning of the response's body, at most 4 KiB.
	Body Body
}

// Limits for the body of an unexpected response: how much the error keeps, and how much its
// text shows.
const (
	maxStatusBody = 4 << 10
	maxStatusText = 200
)

// Error implements error.
func (e *StatusError) Error() string {
	text := fmt.Sprintf("status %d %s", e.Status, http.StatusText(e.Status))
	if len(e.Body) == 0 {
		return text
	}
	return fmt.Sprintf("%s: %.*q", text, maxStatusText, e.Body[:min(len(e.Body), maxStatusText)])
}

// ErrorCode implements [reprise.CodedError].
func (*StatusError) ErrorCode() string { return "reprise.http.status" }
