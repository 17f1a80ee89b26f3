//go:build long

package oidc_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/reprise-run/reprise/internal/oidc"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
)

func TestCallersDoNotWaitForAnIssuerThatHangs(t *testing.T) {
	issuer := oidctest.New(t)
	var requests atomic.Int64
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			<-r.Context().Done()
			return
		}
		issuer.ServeHTTP(w, r)
	}))
	defer front.Close()
	p := oidc.NewProvider(oidc.Source{URL: issuer.URL, KeysURL: front.URL + "/keys"}, "", slog.New(slog.DiscardHandler), func() {})
	if first, second := p.Fetch(t.Context()), p.Fetch(t.Context()); first || second || requests.Load() != 1 {
		t.Errorf("fetched: %t, %t, with %d requests", first, second, requests.Load())
	}
	if p.Poll(t.Context()); p.Down() || !p.Fetch(t.Context()) {
		t.Error("the provider stays down after a poll")
	}
}
