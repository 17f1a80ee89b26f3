//go:build long

package console_test

import (
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"testing"

	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
)

// withCookies lets the requests of a site come from one browser. Each goes to another console.
func (s *site) withCookies() {
	jar, err := cookiejar.New(nil)
	s.must(err)
	s.handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, c := range jar.Cookies(r.URL) {
			r.AddCookie(c)
		}
		console.New(s.client).ServeHTTP(w, r)
		jar.SetCookies(r.URL, (&http.Response{Header: w.Header()}).Cookies())
	})
}

// A person sends a form, does the opposite, goes back to the first form, and sends it again.
func TestBackUndoesNoLaterSetting(t *testing.T) {
	withPartitions(t, func(s *site) {
		s.withCookies()
		cluster, err := s.client.Cluster(s.t.Context())
		s.must(err)
		s.must(s.client.SetCanary(s.t.Context(), history.Canary{Release: "v2"}))
		fill := func(form url.Values) url.Values {
			form.Set("release", "v2")
			return form
		}
		node := "node=" + cluster.Nodes[0].Name
		for _, c := range [][2]string{
			{"action=freeze", "action=thaw"},
			{node + "&action=drain", node + "&action=undo-drain"},
			{"action=withdraw", "action=readmit"},
			{"action=expiry&stay=1h", "action=expiry&stay=forever"},
		} {
			first, view := s.browse("act?hub=shop&" + c[0])
			s.confirm(fill(fieldsOf(first)), "")
			opposite, _ := s.browse("act?hub=shop&" + c[1])
			s.confirm(fill(fieldsOf(opposite)), "")

			back, _ := s.browse(view)
			refused := s.ask("act", fill(fieldsOf(back)))
			s.expect(refused, http.StatusConflict, "You have sent this form before, so nothing was done")

			s.confirm(fill(fieldsOf(refused)), "") // the person means it
			opposite, _ = s.browse("act?hub=shop&" + c[1])
			s.confirm(fill(fieldsOf(opposite)), "")
		}
	})
}

func TestBackDismissesNoLaterItem(t *testing.T) {
	withSite(t, func(s *site) {
		s.withCookies()
		fail := func() { s.must(s.client.SignalEntity(s.t.Context(), "@board@1", "erase", []byte("1"))) }
		fail()
		w, view := s.browse("act?hub=shop&action=dismiss&kind=signal")
		s.confirm(fieldsOf(w), "")
		fail()
		w, _ = s.browse(view)
		s.expect(s.ask("act", fieldsOf(w)), http.StatusConflict, "You have sent this form before")
		s.expect(s.ask("unhandled?hub=shop", nil), http.StatusOK, ">1 item<")
	})
}
