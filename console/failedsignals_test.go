//go:build long

package console_test

import (
	"html"
	"net/http"
	"regexp"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestFailedSignalsAndCalls(t *testing.T) {
	withSite(t, func(s *site) {
		fail := func() { s.must(s.client.SignalEntity(s.t.Context(), "@board@1", "erase", []byte(`"<blink>"`))) }
		fail()
		s.expect(s.ask("?hub=shop", nil), http.StatusOK, `A signal to entity "board" has failed`)
		s.expect(s.ask("unhandled?hub=shop&kind=signal", nil), http.StatusOK, `"<blink>"`)
		s.expect(s.ask("entity?hub=shop&id=@board@1", nil), http.StatusOK, evil)
		s.crawl()

		for operation, want := range map[string]string{"erase": "changed nothing: " + evil, "write": "The operation returned"} {
			form := s.dialog("id=@board@2&action=call&operation="+operation, "Then you see its result")
			form.Set("data", "5")
			s.expect(s.ask("act", form), http.StatusOK, want)
		}

		form := s.dialog("id=@board@1&action=dismiss", "Deletes 1 item")
		fail()
		s.expect(s.ask("act", form), http.StatusConflict, "has changed")
		s.confirm(s.dialog("id=@board@1&action=dismiss", "Deletes 2 items"), "It has no state")
		s.expect(s.ask("?hub=shop", nil), http.StatusOK, "Nothing needs you")
	})
}

func TestDroppedEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, order, func(o *reprise.Orchestration, to string) (string, error) {
			return "", goOn.Send(o, history.InstanceID(to), "<blink>")
		})
		c, mux := reprisetest.Start(t, r).Client(), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(c))
		s := &site{t, c.InTaskHub("shop"), mux}
		s.start("sender", `"nobody"`)
		s.expect(s.ask("?hub=shop", nil), http.StatusOK, "An event was dropped")
		list := s.ask("unhandled?hub=shop", nil)
		s.expect(list, http.StatusOK, "no run had the ID")
		link := regexp.MustCompile(`act\?([^"]*)">Dismiss…`).FindStringSubmatch(list.Body.String())
		if link == nil {
			t.Fatalf("no link dismisses the event:\n%s", list.Body)
		}
		s.dialog("action=dismiss&kind=event&prefix=no", "No longer listed for nobody")
		s.expect(s.ask("act?hub=shop&id=nobody&action=dismiss&until=soon", nil), http.StatusBadRequest, "until")
		s.confirm(s.dialog(html.UnescapeString(link[1]), "Deletes 1 item"), "They stay here until you dismiss them")
		s.expect(s.ask("?hub=shop", nil), http.StatusOK, "Nothing needs you")
	})
}
