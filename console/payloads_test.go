//go:build long

package console_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
)

// Nobody gets a shortened or indented payload by mistake.
func TestPayloadsAreCopiedWhole(t *testing.T) {
	withApproval(t, func(s *site) {
		s.must(client.Raise(s.t.Context(), s.client, "o1", goOn, ""))
		top, _, _ := strings.Cut(s.ask(approval, nil).Body.String(), `id="views"`)
		if strings.Count(top, "data-copy") != 1 || !strings.Contains(top, `data-copy="&#34;&#34;"`) || !strings.Contains(top, "payload=result") {
			t.Errorf("want a button for the input, and a link for the large result: %.5000s", top)
		}
		w := s.ask("export?hub=shop&id=o1&payload=result", nil)
		if w.Body.String() != `"echo of `+strings.Repeat("bye", 10_000)+`"` || w.Header().Get("Content-Disposition") != "attachment; filename=o1-result.json" {
			t.Errorf("%v: %.100s", w.Header(), w.Body)
		}
		s.expect(s.ask("export?hub=shop&id=o1&payload=x", nil), http.StatusBadRequest, "has no payload")
	})
}
