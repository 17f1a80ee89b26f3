//go:build long

package console_test

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/reprisetest"
)

// The page of an instance shows the events and updates that its code has skipped.
func TestSkippedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, order, func(o *reprise.Orchestration, _ string) (string, error) {
			_, _ = reprise.Race(o, goOn.Receive(o), reprise.NewUpdate[int, int]("price").Receive(o))
			return "", nil
		})
		c, mux := reprisetest.Start(t, r).Client(), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(c))
		s := &site{t, c.InTaskHub("shop"), mux}
		s.start("o1", `""`)
		s.must(client.Raise(t.Context(), s.client, "o1", reprise.NewEvent[int](goOn.Name()), 1))
		var invalid *reprise.PayloadError
		if _, err := client.Update(t.Context(), s.client, "o1", reprise.NewUpdate[string, int]("price"), "high"); !errors.As(err, &invalid) {
			t.Errorf("the caller of the update got %v", err)
		}
		page := s.ask("instance?hub=shop&id=o1", nil)
		s.expect(page, http.StatusOK, "1 bytes, skipped: decode string: json: cannot unmarshal number")
		s.expect(page, http.StatusOK, "6 bytes, skipped: decode int: json: cannot unmarshal string")
	})
}
