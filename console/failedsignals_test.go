//go:build long

package console_test

import (
	"net/http"
	"testing"
)

func TestFailedSignalsAndCalls(t *testing.T) {
	withSite(t, func(s *site) {
		fail := func() { s.must(s.client.SignalEntity(s.t.Context(), "@board@1", "erase", []byte(`"<blink>"`))) }
		fail()
		s.expect(s.ask("?hub=shop", nil), http.StatusOK, `A signal to entity "board" has failed`)
		s.expect(s.ask("failed-signals?hub=shop", nil), http.StatusOK, `"<blink>"`)
		s.expect(s.ask("entity?hub=shop&id=@board@1", nil), http.StatusOK, evil)
		s.crawl()

		for operation, want := range map[string]string{"erase": "changed nothing: " + evil, "write": "The operation returned"} {
			form := s.dialog("id=@board@2&action=call&operation="+operation, "Then you see its result")
			form.Set("data", "5")
			s.expect(s.ask("act", form), http.StatusOK, want)
		}

		form := s.dialog("id=@board@1&action=dismiss", "Deletes 1 failed signal")
		fail()
		s.expect(s.ask("act", form), http.StatusConflict, "has changed")
		s.confirm(s.dialog("id=@board@1&action=dismiss", "Deletes 2 failed signals"), "It has no state")
		s.expect(s.ask("?hub=shop", nil), http.StatusOK, "Nothing needs you")
	})
}
