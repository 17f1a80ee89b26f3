package console

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// New returns the console for the cluster of a client.
func New(c *client.Client, opts ...Option) http.Handler {
	in := func(r *http.Request) *client.Client { return c.InTaskHub(history.TaskHub(r.FormValue("hub"))) }
	pages := http.NewServeMux()
	pages.HandleFunc("GET /instances", func(w http.ResponseWriter, r *http.Request) {
		if n, err := in(r).Count(client.Dispensable(r.Context()), history.Filter{}); !failed(w, err) {
			fmt.Fprintln(w, n)
		}
	})
	pages.HandleFunc("POST /act", func(w http.ResponseWriter, r *http.Request) {
		if !failed(w, in(r).Suspend(r.Context(), history.InstanceID(r.FormValue("id")), "")) {
			w.Header().Set("Location", "instances")
			w.WriteHeader(http.StatusSeeOther)
		}
	})
	return protect(pages, opts)
}

func failed(w http.ResponseWriter, err error) bool {
	switch {
	case errors.Is(err, client.ErrDenied):
		http.Error(w, err.Error(), http.StatusForbidden)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
	return err != nil
}
