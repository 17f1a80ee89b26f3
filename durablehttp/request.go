package durablehttp

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/reprise-run/reprise/internal/internalapi"
)

// Defaults of a [Request]. They must never change, because running orchestrations were
// recorded with them.
const (
	DefaultTimeout      = 100 * time.Second
	DefaultTotal        = 24 * time.Hour
	DefaultAttempts     = 5
	DefaultFirst        = time.Second
	DefaultPollInterval = 30 * time.Second
	DefaultMaxInterval  = time.Hour
	DefaultMaxPolls     = 10_000
)

// Request is an HTTP request of an orchestrator. It is kept in the history.
type Request struct {
	// Code in other languages writes requests as JSON, and may add fields that only its SDK knows.
	_ struct{} `reprise:"ignore=*"`

	Method string // "" means GET
	URL    string // absolute, http or https, without user and password
	// Header must not have credentials, because it is kept in the history. Authorization,
	// Proxy-Authorization and Cookie are refused; use a TokenSource.
	//
	// Methods that are not idempotent (POST, PATCH) get an Idempotency-Key, the same for all
	// attempts. Set your own value to replace it, or an empty list to leave it out.
	Header http.Header
	Body   Body
	// TokenSource is the name of the credential in [Config.TokenSources]; "" means none. The
	// history has only the name.
	TokenSource string
	// Timeout limits each attempt and each poll, with redirects and body. 0 means
	// [DefaultTimeout].
	Timeout time.Duration
	// Total limits the whole call, with all attempts, waits and polls. 0 means
	// [DefaultTotal].
	Total   time.Duration
	Retry   Retry
	Polling Polling
	// NoRedirects makes the call return a redirect instead of following it.
	NoRedirects bool
	// ExpectStatus lists the expected statuses. Any other one is a *[StatusError]. If it is
	// empty, no status is an error.
	ExpectStatus []int
	// Limit makes the request use a limiter; nil means none. See [Uses].
	Limit *Limit `json:",omitempty"`
}

// Response is the response of an endpoint.
type Response struct {
	Status int
	// Header has canonical names. Set-Cookie is left out, because it is a secret. A Retry-After with a
	// fraction is rounded up to whole seconds.
	Header http.Header
	Body   Body
	// URL is the URL that answered, after redirects and polls.
	URL string
}

// OK reports whether the status is 2xx.
func (r Response) OK() bool { return r.Status >= 200 && r.Status < 300 }

// Decode decodes the JSON body into the value that v points to. Without a body, it does not
// change the value.
func (r Response) Decode(v any) error {
	if len(r.Body) == 0 {
		return nil
	}
	if err := json.Unmarshal(r.Body, v); err != nil {
		return fmt.Errorf("decode the body of the response from %s: %w", r.URL, err)
	}
	return nil
}

// errHistory says why a header is refused.
var errHistory = errors.New("the history would keep it; use a TokenSource")

// refusedHeaders are the headers that a request must not have, and why.
var refusedHeaders = map[string]error{
	"Authorization": errHistory, "Proxy-Authorization": errHistory, "Cookie": errHistory,
}

func init() {
	own := errors.New("the HTTP client sets it")
	for _, name := range []string{"Connection", "Content-Length", "Host", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade"} {
		refusedHeaders[name] = own
	}
}

// complete checks the request and returns it with defaults. It does not change r.
func (r Request) complete() (Request, *url.URL, error) {
	r.Method = cmp.Or(r.Method, http.MethodGet)
	if !httpguts.ValidHeaderFieldName(r.Method) { // a token, like a header's name
		return r, nil, fmt.Errorf("%q is not an HTTP method", r.Method)
	}
	u, err := parseURL(r.URL)
	if err != nil {
		return r, nil, err
	}
	if r.Header, err = canonical(r.Header); err != nil {
		return r, nil, err
	}
	r.Timeout, r.Total = cmp.Or(r.Timeout, DefaultTimeout), cmp.Or(r.Total, DefaultTotal)
	if r.Timeout < 0 || r.Total < 0 {
		return r, nil, fmt.Errorf("time limits: Timeout is %v and Total is %v; neither may be negative", r.Timeout, r.Total)
	}
	if err := errors.Join(r.Retry.complete(), r.Limit.check()); err != nil {
		return r, nil, err
	}
	return r, u, r.Polling.complete()
}

// parseURL checks a URL as far as that is possible without a [Config]. Hosts must be in ASCII,
// because they are compared as text.
func parseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil {
		return nil, errors.New("the URL is not valid") // without its text, which may have a secret
	}
	at := u.Scheme + "://" + u.Host
	switch {
	case u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return nil, fmt.Errorf("URL %q: want an absolute http or https URL with a host", at)
	case u.User != nil:
		return nil, fmt.Errorf("URL %q has a user or a password: %w", at, errHistory)
	case strings.ContainsFunc(u.Host, func(c rune) bool { return c > 127 }):
		return nil, fmt.Errorf("URL %q: write the host in its ASCII form (xn--…)", at)
	}
	u.Fragment, u.RawFragment = "", ""
	return u, nil
}

// canonical returns the header with canonical names, or what is wrong with it.
func canonical(h http.Header) (http.Header, error) {
	out := make(http.Header, len(h))
	for _, name := range slices.Sorted(maps.Keys(h)) {
		if !httpguts.ValidHeaderFieldName(name) {
			return nil, fmt.Errorf("header %q: the name is not valid", name)
		}
		key := http.CanonicalHeaderKey(name)
		if why := refusedHeaders[key]; why != nil {
			return nil, fmt.Errorf("header %s: %w", key, why)
		}
		out[key] = append(out[key], h[name]...)
		for _, value := range h[name] {
			if !httpguts.ValidHeaderFieldValue(value) {
				return nil, fmt.Errorf("header %s: the value has invalid characters", key)
			}
		}
	}
	return out, nil
}

// withKey returns the headers of the first request, with an idempotency key if it needs one.
func (c *call) withKey() http.Header {
	r := c.request
	key, set := r.Header["Idempotency-Key"]
	switch {
	case set && len(key) == 0:
		delete(r.Header, "Idempotency-Key")
	case !set && !slices.Contains(idempotent, r.Method):
		fresh, repeat := internalapi.NewKey(c.o, append([]byte(r.Method+" "+r.URL+"\n"), r.Body...))
		r.Header["Idempotency-Key"], c.repeatKey = []string{fresh}, repeat
	}
	return r.Header
}

// idempotent are the methods that may be repeated without a key (RFC 9110, 9.2.2).
var idempotent = []string{"GET", "HEAD", "OPTIONS", "TRACE", "PUT", "DELETE"}
