package durablehttp

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/internal/patches"
)

// Polling says how a call waits for an operation whose response is 202 with a Location. It
// sends GET requests to the Location until the status is not 202. Before each of them it
// waits as long as Retry-After says.
//
// The response to a poll may have a new Location. Polls continue also after a failed
// connection or one of [Retry.Statuses], so that a short outage does not end a long
// operation. They have no body. They have the credential if it is for the polled host.
type Polling struct {
	Off         bool          // do not poll; return the 202
	Interval    time.Duration // wait if there is no Retry-After; 0 is [DefaultPollInterval]
	MaxInterval time.Duration // limit for Retry-After; 0 is [DefaultMaxInterval]
	MaxPolls    int           // 0 is [DefaultMaxPolls]
	// Header names the request headers that polls have, too. If it is nil, polls to the host
	// of the request have all headers except those about that one request, such as Content-…,
	// If-…, Range and Idempotency-Key. Polls to other hosts then have none.
	Header []string
}

// Limits for the wishes of an endpoint.
const (
	minPollInterval = time.Second // also if Retry-After is 0
	maxLocation     = 8 << 10
)

func (p *Polling) complete() error {
	p.Interval = cmp.Or(p.Interval, DefaultPollInterval)
	p.MaxInterval = cmp.Or(p.MaxInterval, DefaultMaxInterval)
	p.MaxPolls = cmp.Or(p.MaxPolls, DefaultMaxPolls)
	if p.Interval < 0 || p.MaxInterval < minPollInterval || p.MaxPolls < 0 {
		return fmt.Errorf("polling with Interval %v, MaxInterval %v, MaxPolls %d: none may be negative, and MaxInterval must be at least %v",
			p.Interval, p.MaxInterval, p.MaxPolls, minPollInterval)
	}
	return nil
}

// wait returns how long to wait after a 202.
func (p Polling) wait(resp Response, now time.Time) time.Duration {
	wait, asked := retryAfter(resp.Header, now)
	if !asked {
		return p.Interval
	}
	return min(max(wait, minPollInterval), p.MaxInterval)
}

// header returns the headers in the input of a poll, which must not change; see [pollTag]. Same
// means that it goes to the host of the request.
func (p Polling) header(h http.Header, same bool) http.Header {
	out := http.Header{}
	for name, values := range h {
		named := func(chosen string) bool { return http.CanonicalHeaderKey(chosen) == name }
		leftOut := strings.HasPrefix(name, "Content-") || name == "Idempotency-Key"
		if slices.ContainsFunc(p.Header, named) || p.Header == nil && same && !leftOut {
			out[name] = values
		}
	}
	return out
}

// poll waits for the end of the operation that resp has started.
func (c *call) poll(resp Response) (Response, error) {
	p := c.request.Polling
	var at *url.URL
	var lost error // of the last poll
	tagger := &pollTagger{}
	for polls := 0; ; polls++ {
		next, err := location(resp)
		if err != nil {
			return resp, err
		}
		if next != nil {
			at = next
		}
		wait := p.wait(resp, internalapi.QuietNow(c.o))
		if polls == p.MaxPolls || !c.time(wait) {
			if err := c.o.Canceled(); err != nil && c.whole.Corrected(patches.KnowsHTTPOutcome) {
				return resp, err
			}
			return resp, c.unfinished(at, polls, errors.Join(reprise.ErrTimeout, lost))
		}
		if err := c.o.Sleep(wait); err != nil {
			return resp, err
		}
		news, err := responseOf(c.startPoll(at, tagger).Await(c.o))
		switch {
		case networkFailure(err):
			lost = err
		case err != nil:
			return resp, fmt.Errorf("poll %s: %w", shown(at), err)
		case news.Status != http.StatusAccepted && !slices.Contains(c.request.Retry.Statuses, news.Status):
			return news, nil
		default:
			resp, lost = news, nil
		}
	}
}

func (c *call) unfinished(at *url.URL, polls int, why error) error {
	return fmt.Errorf("the operation at %s has not ended after %d polls; the limits are %d polls and %v in total: %w",
		shown(at), polls, c.request.Polling.MaxPolls, c.request.Total, why)
}

// startPoll polls a Location once.
func (c *call) startPoll(at *url.URL, tagger *pollTagger) reprise.Future[Response] {
	r := c.request
	same := sameOrigin(c.url, at)
	x := exchange{
		Method: http.MethodGet, URL: at.String(), Header: r.Polling.header(r.Header, same),
		TokenSource: r.TokenSource, NoRedirects: r.NoRedirects, Elsewhere: !same,
	}
	if r.Polling.Header != nil || !slices.ContainsFunc(slices.Sorted(maps.Keys(x.Header)), ofOneRequest) {
		return c.start(x, true)
	}
	return tagger.start(c.o, func() reprise.Future[Response] { return c.start(x, true) })
}

// location returns the Location of a response, which may be relative to the URL that
// answered. It returns nil if there is none.
func location(resp Response) (*url.URL, error) {
	text := resp.Header.Get("Location")
	if text == "" || resp.Status != http.StatusAccepted {
		return nil, nil
	}
	if len(text) > maxLocation {
		return nil, fmt.Errorf("202 with a Location of %d bytes; the limit is %d", len(text), maxLocation)
	}
	base, err := url.Parse(resp.URL)
	if err != nil {
		return nil, errors.New("202 from a URL that cannot be read")
	}
	ref, err := url.Parse(text)
	if err != nil {
		return nil, errors.New("202 with a Location that cannot be read")
	}
	u, err := parseURL(base.ResolveReference(ref).String())
	if err != nil {
		return nil, fmt.Errorf("202 with a Location that cannot be used: %w", err)
	}
	return u, nil
}
