package main

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

// lossy charges the card, loses the answer, and is then away for hours. Refunds work.
type lossy struct {
	mu                sync.Mutex
	charged, refunded int
}

func (l *lossy) RoundTrip(r *http.Request) (*http.Response, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if strings.HasSuffix(r.URL.Path, "/refunds") {
		l.refunded++
		return &http.Response{StatusCode: 200, Body: io.NopCloser(strings.NewReader("1")), Request: r}, nil
	}
	l.charged = 1 // the first request arrives, its answer does not
	return nil, errors.New("connection reset by peer")
}

// TestLostAnswerIsRefunded: the card was charged, but nobody knows. The order fails, and the charge is
// undone.
func TestLostAnswerIsRefunded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bank := &lossy{}
		http.DefaultClient.Transport = bank
		defer func() { http.DefaultClient.Transport = nil }()
		registry := reprise.NewRegistry()
		bind(registry, shop{payments{"http://bank"}})
		c := reprisetest.Start(t, registry).Client()
		_, err := client.Execute(t.Context(), c, Fulfil, Order{ID: "o1", Item: "lamp", Cents: 4200})
		if err == nil || bank.charged != 1 || bank.refunded != 1 {
			t.Errorf("%v; charged %d times, refunded %d times", err, bank.charged, bank.refunded)
		}
	})
}
