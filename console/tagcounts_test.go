//go:build long

package console_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
)

func TestCountByTag(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("p", `"parent"`) // its child inherits the tag
		s.expect(s.ask("instances?hub=shop&by-tag=k", nil), http.StatusOK, evil+`</a><td class="right">2`)
		s.expect(s.ask("instances?hub=shop&by-tag=k&top-level=on", nil), http.StatusOK, evil+`</a><td class="right">1`)
		s.expect(s.ask("instances?hub=shop&by-tag=other", nil), http.StatusOK, `Without the tag<td class="right">2`)
		s.expect(s.ask("instances?hub=shop&by-tag=%FF", nil), http.StatusOK, `role="alert"`)
	})
}

func TestJobFromTheStartForm(t *testing.T) {
	withSite(t, func(s *site) {
		s.lacks("code", "activity:")
		form := s.dialog("action=start", "as a job")
		form.Set("name", wire.Job().Name())
		form.Set("data", `""`)
		s.confirm(form, wire.Job().Name())

		_, err := s.client.Start(s.t.Context(), wire.Job().Name(), []byte(`""`), client.WithStartAt(time.Now().Add(time.Hour)))
		s.must(err)
		s.expect(s.ask("code?hub=shop", nil), http.StatusOK, `activity:wire</a><td>–<td class="wide-only">n1`)
	})
}
