//go:build long

package console_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
)

func (s *site) expectInstances(want int64) {
	s.t.Helper()
	if n, err := s.client.Count(s.t.Context(), client.Filter{}); err != nil || n != want {
		s.t.Fatalf("%d instances, want %d; %v", n, want, err)
	}
}

func TestResentStartFormStartsOnce(t *testing.T) {
	withSite(t, func(s *site) {
		form := s.dialog("action=start", "Name of the orchestration")
		form.Set("name", order.Name())
		form.Set("data", `"first"`)
		s.confirm(form, `"first"`)
		s.confirm(form, `"first"`)
		s.expectInstances(1)

		form.Set("data", `"second"`)
		s.confirm(form, `"second"`)
		form.Set("form", s.dialog("action=start", "").Get("form")) // another dialog
		s.confirm(form, `"second"`)
		s.expectInstances(3)

		form.Set("id", "mine")
		s.confirm(form, "mine")
		s.confirm(form, "mine")
		form.Set("form", s.dialog("action=start", "").Get("form"))
		s.expect(s.ask("act", form), http.StatusBadRequest, `"mine" exists already`)
		s.expectInstances(4)
	})
}

func TestMistakesInTheStartForm(t *testing.T) {
	withSite(t, func(s *site) {
		for _, c := range []struct{ name, id, data, says string }{
			{" ", "", "", "name of the orchestration is empty"},
			{"order", "@board@1", "", "@"},
			{"order", "", "\r\n{\"a\": 1,}", "line 2, column 9"},
			{"order", "", "yes", "A text needs quotes"},
		} {
			form := s.dialog("action=start", "")
			form.Set("name", c.name)
			form.Set("id", c.id)
			form.Set("data", c.data)
			s.expect(s.ask("act", form), http.StatusBadRequest, c.says)
		}
		s.expectInstances(0)
	})
}

func TestListShowsParentsAndDurations(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("parent", `"parent"`)
		s.start("single", `"fail"`)
		s.start("waits", `""`)
		w := s.ask("instances?hub=shop", nil)
		s.expect(w, http.StatusOK, "Children of parent")
		s.expect(w, http.StatusOK, "so far")
		if n := strings.Count(w.Body.String(), "Children of"); n != 1 {
			t.Errorf("%d arrows, want 1", n)
		}
	})
}

func TestStartFormWithEvent(t *testing.T) {
	withSite(t, func(s *site) {
		form := s.dialog("action=start", "Event to raise")
		form.Set("name", order.Name())
		form.Set("id", "cart")
		form.Set("data", `""`)
		form.Set("event", "added")
		for _, data := range []string{"1", "1", "2"} {
			form.Set("eventData", data)
			s.confirm(form, "cart")
		}
		form.Set("name", "refund")
		s.expect(s.ask("act", form), http.StatusBadRequest, "another orchestrator")
		form.Set("eventData", "lamp")
		s.expect(s.ask("act", form), http.StatusBadRequest, "not JSON")
		if in, err := s.client.Status(s.t.Context(), "cart"); err != nil || len(in.Untaken) != 2 {
			s.t.Errorf("want two events, got %v, %v", in.Untaken, err)
		}
	})
}

func TestStartFormReplacesOnlyWhatItNames(t *testing.T) {
	withSite(t, func(s *site) {
		form := s.dialog("action=start", "replace an ended run")
		form.Set("name", order.Name())
		form.Set("data", `""`)
		form.Set("event", goOn.Name())
		s.expect(s.ask("act", form), http.StatusBadRequest, "needs the ID")
		form.Set("id", "cart")
		form.Set("replace", "done")
		s.expect(s.ask("act", form), http.StatusBadRequest, "not a status")
		form.Set("replace", "Completed")
		for _, data := range []string{`"completes"`, `"fails"`} {
			form.Set("eventData", data)
			s.confirm(form, "cart")
			_, err := s.client.Wait(s.t.Context(), "cart")
			s.must(err)
		}
		form.Set("eventData", `"late"`)
		s.expect(s.ask("act", form), http.StatusBadRequest, "Rewind on its page")
	})
}
