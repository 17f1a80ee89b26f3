//go:build long

package exploretest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/durablehttp"
	"github.com/reprise-run/reprise/reprisetest"
)

// World is [Trial.Serve] with the ledger. It records the path and the body of each request, and answers 1.
func (x *Trial) World() (url string) {
	return x.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err == nil {
			err = x.Do(r.Context(), r.Header.Get("Idempotency-Key"), r.URL.Path+" "+string(body))
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, 1)
	}))
}

// Serve gives all requests of [http.DefaultClient] and of package durablehttp to a handler, until the trial ends. It
// uses no network, which would stop the simulated time. Call it before [Trial.Start].
func (x *Trial) Serve(h http.Handler) (url string) {
	old := http.DefaultClient.Transport
	http.DefaultClient.Transport = transport{h}
	x.Cleanup(func() { http.DefaultClient.Transport = old })
	x.fakes = append(x.fakes, reprisetest.Fake(reprise.NewActivity[exchange, durablehttp.Response]("reprise.http"), transport{h}.exchange))
	return "http://127.0.0.1"
}

type transport struct{ http.Handler }

// RoundTrip implements [http.RoundTripper].
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if t.ServeHTTP(w, r); r.Context().Err() != nil {
		return nil, r.Context().Err()
	}
	return w.Result(), nil
}

// exchange is the input of the activity of package durablehttp.
type exchange struct {
	_           struct{} `reprise:"ignore=*"`
	Method, URL string
	Header      http.Header
	Body        durablehttp.Body
}

func (t transport) exchange(ctx context.Context, e exchange) (durablehttp.Response, error) {
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, e.Method, e.URL, bytes.NewReader(e.Body))
	r.Header = e.Header
	t.ServeHTTP(w, r)
	return durablehttp.Response{Status: w.Code, Header: w.Header(), Body: w.Body.Bytes(), URL: e.URL}, ctx.Err()
}
