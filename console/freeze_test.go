//go:build long

package console_test

import (
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestFreezeDialogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, mux := reprisetest.Start(t, reprise.NewRegistry()).Client(), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(c))
		s := &site{t, c, mux}
		s.confirm(s.dialog("action=freeze", "in any task hub"), "It accepts no change")
		s.must(c.AwaitFreeze(t.Context(), 0, nil))
		s.expect(s.ask("cluster", nil), http.StatusOK, "The cluster is frozen")
		s.confirm(s.dialog("action=thaw", "both will do that work"), "The cluster is healthy")
	})
}
