package durablehttp

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// These names are in histories, so they must not change.
var (
	send    = reprise.NewActivity[exchange, Response]("reprise.http")
	calling = reprise.NewOrchestrator[Request, Response]("reprise.http.call")
	limited = reprise.NewOrchestrator[Request, Response](history.LimitedHTTPCall)
)

// exchange is the input of the activity that sends one request.
type exchange struct {
	_ struct{} `reprise:"ignore=*"` // like Request

	Method      string
	URL         string
	Header      http.Header
	Body        Body   `json:",omitempty"`
	TokenSource string `json:",omitempty"`
	Timeout     time.Duration
	NoRedirects bool `json:",omitempty"`
	// Elsewhere means that an endpoint chose the host, not the orchestrator. If the
	// credential is not for this host, the request is then sent without it. Otherwise the
	// request is refused.
	Elsewhere bool `json:",omitempty"`
	// MaxHold is how long a response may close the limiter; 0: there is none.
	MaxHold time.Duration `json:",omitempty"`
}

// Call sends a request and waits for the response. If the response is 202 with a Location,
// it waits for the end of that operation; see [Polling]. A status outside 2xx is not an
// error, unless [Request.ExpectStatus] is set.
//
// Errors: *[RefusedError], *[NetworkError] after the last attempt, *[StatusError],
// [ErrBodyTooLarge], [reprise.ErrTimeout] after [Request.Total], [reprise.ErrCanceled], and
// errors of an invalid request. If there was a response, Call returns it together with the
// error.
//
// An error also is [reprise.ErrOutcomeUnknown] if the server may have acted in any attempt, so a saga undoes the
// call. After an attempt without an answer, a last status from 400 on is such an error, unless it is expected. None of
// this applies to GET, HEAD, OPTIONS and TRACE, which only read.
//
// The server may have acted in these cases, and the status of the run then names the call as a step to check:
//
//   - An attempt had a connection, but got no complete response.
//   - An attempt got a status from 500 on.
//   - The server accepted or redirected the request, and something failed later, such as a poll or the decoding of
//     the body.
func Call(o *reprise.Orchestration, r Request) (Response, error) {
	c := newCall(o)
	resp, err := c.do(r)
	return resp, c.conclude(err)
}

func newCall(o *reprise.Orchestration) *call {
	return &call{o: o, whole: internalapi.NewCompoundCall(o)}
}

// do is [Call] without [call.conclude].
func (c *call) do(r Request) (Response, error) {
	r, u, err := r.complete()
	if err != nil {
		return Response{}, fmt.Errorf("durable HTTP: %w", err)
	}
	c.request, c.url, c.deadline = r, u, internalapi.QuietNow(c.o).Add(r.Total)
	resp, err := c.run()
	if err != nil {
		return resp, fmt.Errorf("%s %s: %w", r.Method, shown(u), err)
	}
	return resp, nil
}

// Start is like [Call], but returns a future. A sub-orchestration makes the call. There is no
// response together with an error; a *[StatusError] has the status.
func Start(o *reprise.Orchestration, r Request) reprise.Future[Response] {
	child := calling
	if r.Limit != nil {
		child = limited
	}
	f := child.Start(o, r)
	if onlyReads(r.Method) {
		internalapi.NewCompoundCall(o).OnlyReads(f)
	}
	return f
}

// JSON sends a value as JSON and decodes the JSON of the response. The type [reprise.None]
// means that there is no body. A status outside 2xx is a *[StatusError], unless it is in
// [Request.ExpectStatus].
func JSON[In, Out any](o *reprise.Orchestration, r Request, in In) (Out, error) {
	var out Out
	r.Header = r.Header.Clone()
	if r.Header == nil {
		r.Header = http.Header{}
	}
	setDefault(r.Header, "Accept", "application/json")
	if _, none := any(in).(reprise.None); !none {
		body, err := json.Marshal(in)
		if err != nil {
			return out, fmt.Errorf("durable HTTP: encode %T: %w", in, err)
		}
		r.Body = body
		setDefault(r.Header, "Content-Type", "application/json")
	}
	c := newCall(o)
	resp, err := c.do(r)
	if err == nil && len(r.ExpectStatus) == 0 && !resp.OK() {
		err = unexpected(resp)
	}
	if _, none := any(out).(reprise.None); err == nil && !none {
		err = resp.Decode(&out)
	}
	return out, c.conclude(err)
}

func setDefault(h http.Header, name, value string) {
	if h.Get(name) == "" {
		h.Set(name, value)
	}
}

// call is the state of a [Call].
type call struct {
	o        *reprise.Orchestration
	request  Request // with defaults
	url      *url.URL
	deadline time.Time
	whole    internalapi.CompoundCall
	// repeatKey tells a rewind that the next attempt belongs to this request. It may be nil.
	repeatKey func()
	// unanswered is true if an attempt may have reached the server, and got no response. Then mayHaveActed is, too.
	unanswered, mayHaveActed bool
	// serverFailed is true if an attempt got a status from 500 on.
	serverFailed bool
}

func (c *call) run() (Response, error) {
	r := c.request
	resp, err := c.exchange(exchange{
		Method: r.Method, URL: c.url.String(), Header: c.withKey(), Body: r.Body,
		TokenSource: r.TokenSource, NoRedirects: r.NoRedirects,
	})
	if err == nil && !r.Polling.Off && resp.Status == http.StatusAccepted && resp.Header.Get("Location") != "" {
		resp, err = c.poll(resp)
	}
	if err == nil && (len(r.ExpectStatus) > 0 && !slices.Contains(r.ExpectStatus, resp.Status) || c.hidesEarlierAttempt(resp)) {
		err = unexpected(resp)
	}
	return resp, err
}

// start sends a request once. An attempt ends itself when the time is over, with an error that
// explains what happened. If no node begins the attempt, the activity times out a moment
// later.
func (c *call) start(x exchange, poll bool) reprise.Future[Response] {
	left := max(c.deadline.Sub(internalapi.QuietNow(c.o)), time.Nanosecond)
	x.Timeout = min(c.request.Timeout, left)
	options := []reprise.ActivityOption{reprise.ScheduleToClose(left + moment)}
	if onlyReads(x.Method) {
		options = append(options, reprise.NoEffect())
	}
	if limit := c.request.Limit; limit != nil {
		x.MaxHold, options = c.request.Retry.MaxInterval, append(options, limit.options(poll)...)
	}
	return send.Start(c.o, x, options...)
}

const moment = 5 * time.Second

// exchange sends a request, and repeats it as the retry policy says.
func (c *call) exchange(x exchange) (Response, error) {
	for attempt := 1; ; attempt++ {
		resp, err := c.attempt(x)
		wait, again := c.request.Retry.next(attempt, resp, err, internalapi.QuietNow(c.o))
		if !again || !c.time(wait) {
			return resp, err
		}
		left := c.deadline.Sub(internalapi.QuietNow(c.o)) - wait // the attempt keeps half of it
		if err := c.o.SleepWithJitter(wait, min(history.Jitter(c.request.Retry.Jitter).Most(wait), left/2)); err != nil {
			return resp, err
		}
		c.o.Now() // a rewind must know that the time which is left gets into the input of the next attempt
		if c.repeatKey != nil {
			c.repeatKey()
		}
	}
}

// time reports whether there is time left after a wait.
func (c *call) time(wait time.Duration) bool {
	return internalapi.QuietNow(c.o).Add(wait).Before(c.deadline)
}

func unexpected(r Response) error {
	return &StatusError{r.Status, r.Body[:min(len(r.Body), maxStatusBody)]}
}

// shown returns a URL without its query, which may have a secret.
func shown(u *url.URL) string { return u.Scheme + "://" + u.Host + u.EscapedPath() }

// networkFailure reports whether there was no response, so that another attempt may help.
func networkFailure(err error) bool {
	var network *NetworkError
	return errors.As(err, &network)
}
