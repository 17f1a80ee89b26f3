//go:build long

package console_test

import (
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestShowsTheEditionOfTheTaskHub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, mux := reprisetest.Start(t, reprise.NewRegistry()).Client(), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(c))
		s := &site{t, c, mux}
		s.must(c.SetTaskHub(t.Context(), "shop", &history.HubSettings{Edition: 2}))
		s.expect(s.ask("code?hub=shop", nil), http.StatusOK, "This task hub has edition 2.")
	})
}
