package main

import (
	_ "embed"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/url"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/sse"
)

//go:embed page.html
var page string

// routes keeps no state, so any copy of the service can answer any request.
func routes(c *client.Client) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, page) // the browser may be gone
	})
	// The caller chooses the ID of the run, so it can safely repeat the request.
	mux.Handle("PUT /runs/{tenant}/{run}", accept(func(r *http.Request, question string) error {
		_, err := client.Run(r.Context(), c, Agent, question,
			client.StartOnce(instance(r)), client.InQueue(Runs, tenant(r)))
		return err
	}))
	mux.HandleFunc("GET /runs/{tenant}/{run}", func(w http.ResponseWriter, r *http.Request) {
		if err := sse.Serve(w, r, c, instance(r), Output); err != nil {
			slog.Warn("stream failed", "instance", instance(r), "error", err)
		}
	})
	mux.Handle("PUT /runs/{tenant}/{run}/{approval}", accept(func(r *http.Request, yes bool) error {
		return client.Raise(r.Context(), c, instance(r), Decided(r.PathValue("approval")), yes)
	}))
	return mux
}

// tenant believes the path. A real service takes the tenant from the caller's credentials.
func tenant(r *http.Request) string { return r.PathValue("tenant") }

// instance begins with the tenant, so no tenant can name a run of another.
func instance(r *http.Request) reprise.InstanceID {
	return reprise.InstanceID(url.QueryEscape(tenant(r)) + ":" + r.PathValue("run"))
}

// accept calls do with the JSON in the body, and answers with the status for its error.
func accept[T any](do func(*http.Request, T) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var body T
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 16<<10)).Decode(&body); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		switch err := do(r, body); {
		case err == nil:
			w.WriteHeader(http.StatusAccepted)
		case errors.Is(err, reprise.ErrQueueFull):
			http.Error(w, err.Error(), http.StatusTooManyRequests)
		case errors.Is(err, client.ErrNotFound):
			http.Error(w, err.Error(), http.StatusNotFound)
		case errors.Is(err, client.ErrEnded):
			http.Error(w, err.Error(), http.StatusConflict)
		case errors.Is(err, client.ErrInvalid):
			http.Error(w, err.Error(), http.StatusBadRequest)
		default:
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	}
}
