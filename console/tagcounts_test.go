//go:build long

package console_test

import (
	"net/http"
	"testing"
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
		s.expect(s.ask("code?hub=shop", nil), http.StatusOK, "No: instances need it") // it is tried again for a day
	})
}
