package durablehttp

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/internal/patches"
)

// The error of a call also is [reprise.ErrOutcomeUnknown] if the server may have acted on one of its requests.

// onlyReads reports whether a method is safe (RFC 9110, 9.2.1).
func onlyReads(method string) bool {
	return slices.Contains([]string{"", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace}, method)
}

// unknownOutcome is an error that also is [reprise.ErrOutcomeUnknown].
type unknownOutcome struct{ error }

func (e *unknownOutcome) Unwrap() []error { return []error{e.error, reprise.ErrOutcomeUnknown} }

// watchConnections returns the context for a request, and a function that marks its error if it may have left.
// That is so as soon as it has a connection: the transport reports a write only afterwards.
func watchConnections(ctx context.Context, method string) (context.Context, func(error) error) {
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	return httptrace.WithClientTrace(ctx, trace), func(err error) error {
		if connected.Load() && !onlyReads(method) {
			return &unknownOutcome{err}
		}
		return err
	}
}

// keepFromRepeating stops the transport from sending a request again by itself, which it does after a reused connection
// has broken if it finds an idempotency key. The server may ignore the key, so only [Retry] decides on another attempt.
// The transport looks for the canonical spelling, and servers accept any.
func keepFromRepeating(h http.Header) {
	for _, name := range []string{"Idempotency-Key", "X-Idempotency-Key"} {
		if values, ok := h[name]; ok {
			delete(h, name)
			h[strings.ToLower(name)] = values
		}
	}
}

// attempt sends the request once, and notes what the server may have done.
func (c *call) attempt(x exchange) (Response, error) {
	f := c.start(x, false)
	resp, err := f.Await(c.o)
	if onlyReads(x.Method) {
		return responseOf(resp, err)
	}
	c.unanswered = c.whole.TakeOver(f) || errors.Is(err, reprise.ErrOutcomeUnknown) || c.unanswered
	resp, err = responseOf(resp, err)
	c.mayHaveActed = c.mayHaveActed || c.unanswered || err == nil && !declines(resp, x.URL)
	c.serverFailed = c.serverFailed || err == nil && resp.Status >= 500
	return resp, err
}

// declines reports whether a response says that the request for a URL has not succeeded. A gateway does not know that,
// and neither does the target of a redirect.
func declines(resp Response, url string) bool {
	return resp.Status >= 400 && resp.Status != http.StatusBadGateway && resp.Status != http.StatusGatewayTimeout && resp.URL == url
}

// hidesEarlierAttempt reports whether the last response looks like a refusal, but says nothing of an attempt that got
// no answer. Servers answer 409 while they work on a request with the same key. Any other refusal may be about the token or
// the repetition, too, but a run with the old rules gets it as a response.
func (c *call) hidesEarlierAttempt(resp Response) bool {
	vague := resp.Status >= 500 || resp.Status == http.StatusConflict || resp.Status == http.StatusTooManyRequests ||
		resp.Status >= 400 && !internalapi.HasOldRules(c.o)
	return vague && c.unanswered && !slices.Contains(c.request.ExpectStatus, resp.Status) && c.whole.Corrected(patches.KnowsHTTPOutcome)
}

// conclude returns the error of the whole call. err may be nil.
func (c *call) conclude(err error) error {
	if err != nil && !c.mayHaveActed && c.serverFailed { // a server can fail after its change, and a proxy can give any status
		c.mayHaveActed = c.whole.Corrected(patches.DoubtsServerErrors)
	}
	switch {
	case err == nil || !c.mayHaveActed:
		return err
	case errors.Is(err, reprise.ErrOutcomeUnknown) && !errors.Is(err, reprise.ErrNotBegun):
		return c.whole.MayHaveActed(err)
	case c.whole.Corrected(patches.KnowsHTTPOutcome):
		return &unknownOutcome{c.whole.MayHaveActed(err)}
	}
	return err
}
