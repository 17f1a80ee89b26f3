//go:build long

package console_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func TestOddNames(t *testing.T) {
	withSite(t, func(s *site) {
		s.client = s.client.InTaskHub("münchen")
		ids := []history.InstanceID{".", "..", "a", " a ", "50%+&x=y"}
		for _, id := range ids {
			_, err := s.client.Start(s.t.Context(), order.Name(), []byte(`"wait"`), client.WithID(id), client.WithTags(map[string]string{"is": "(" + string(id) + ")"}))
			s.must(err)
		}
		for _, id := range ids {
			found := s.ask("search?hub=m%C3%BCnchen&q="+url.QueryEscape(string(id)), nil)
			s.expect(s.ask(strings.TrimPrefix(found.Header().Get("Location"), "./"), nil), http.StatusOK, "("+string(id)+")")
		}
	})
}

func TestMarksForTheDirection(t *testing.T) {
	withSite(t, func(s *site) {
		const id = "a\u202eb"
		_, err := s.client.Start(s.t.Context(), order.Name(), []byte(`"wait"`), client.WithID(id), client.WithTags(map[string]string{"is": "\u2067"}))
		s.must(err)
		page := s.ask("instance?hub=shop&id="+url.QueryEscape(id), nil)
		s.expect(page, http.StatusOK, `a\u202eb`)
		s.expect(page, http.StatusOK, `is=\u2067`)
		if form := s.ask("instances?hub=shop&name="+url.QueryEscape(id), nil).Body.String(); !strings.Contains(form, `value="`+id+`"`) {
			s.t.Errorf("the form would send another name:\n%s", form)
		}
	})
}
