//go:build long

package console_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// lacks fails if a page has a text.
func (s *site) lacks(view, text string) {
	s.t.Helper()
	if page := s.ask(view, nil).Body.String(); strings.Contains(page, text) {
		s.t.Errorf("%s has %q:\n%s", view, text, page)
	}
}

// failFor starts a failing run for each customer.
func (s *site) failFor(customers ...string) {
	for i, customer := range customers {
		id := history.InstanceID(fmt.Sprint("order-", i))
		_, err := s.client.Start(s.t.Context(), order.Name(), []byte(`"fail"`), client.WithID(id), client.WithTags(map[string]string{"customer": customer}))
		if err != nil {
			s.t.Fatal(err)
		}
	}
	s.must(nil)
}

func TestDismissCountsBeyondThePage(t *testing.T) {
	withSite(t, func(s *site) {
		for range 260 {
			if err := s.client.SignalEntity(s.t.Context(), "@board@1", "erase", []byte("1")); err != nil {
				s.t.Fatal(err)
			}
		}
		s.must(s.client.SignalEntity(s.t.Context(), "@board@2", "erase", []byte("1")))
		s.expect(s.ask("entity?hub=shop&id=@board@1", nil), http.StatusOK, "See all 260")
		s.expect(s.ask("unhandled?hub=shop&id=@board@1", nil), http.StatusOK, ">260 items<")
		s.dialog("action=dismiss&id=@board@1", "And 259 more.")
		s.dialog("action=dismiss&kind=signal", "Deletes 261 items")
		s.dialog("action=dismiss&until=0001-01-01T00:00:00Z", "There is nothing to dismiss")
		s.confirm(s.dialog("action=dismiss&id=@board@1", "Deletes 260 items"), "It has no state")
		s.expect(s.ask("unhandled?hub=shop&prefix=+@board@%0A", nil), http.StatusOK, ">1 item<")
	})
}

func TestAMistakeNeverWidensAFilter(t *testing.T) {
	withSite(t, func(s *site) {
		s.failFor("acme", "other")
		for _, mistake := range []string{"created-after=31.01.", "waits-for=evnt", "status=faild", "status=,", "where=%3E", "tag=plan", "tag=%3Dx", "tag=customer%3Dother"} {
			query := "hub=shop&tag=customer%3Dacme&where=customer+in+acme&" + mistake
			page := s.ask("instances?"+query, nil)
			for _, want := range []string{`role="alert"`, `id="filters" open`, `name="tag" value="customer=acme"`, `name="where" value="customer in acme"`} {
				s.expect(page, http.StatusOK, want)
			}
			s.lacks("instances?"+query, "action=purge")
			s.expect(s.ask("act?action=purge&"+query, nil), http.StatusBadRequest, "Check your input")
		}
	})
}

func TestListsTrimTheirFiltersAndCount(t *testing.T) {
	withSite(t, func(s *site) {
		s.failFor(append(strings.Fields(strings.Repeat("acme ", 60)), "other", "other", "other ")...)
		s.start("waits", `""`)
		for query, want := range map[string]string{
			"":                                       "64 instances, including children",
			"status=running":                         "1 instance",
			"tag=customer%3Dacme":                    "60 instances",
			"tag=+customer+%3D+acme%C2%A0":           "60 instances",
			"tag=customer%3Dother":                   "2 instances",
			"tag=customer%3Dother+":                  "1 instance", // a tag has just this value
			"id-prefix=%E2%80%8Border-6%09":          "4 instances",
			"created-after=+&status=failed":          "63 instances",
			"name=+" + url.QueryEscape(order.Name()): "64 instances",
		} {
			s.expect(s.ask("instances?hub=shop&"+query, nil), http.StatusOK, `id="count" class="muted">`+want+"<")
		}
		s.expect(s.ask("instances?hub=shop&tag=customer%3Dacme+", nil), http.StatusOK, "action=purge&hub=shop&tag=customer%3Dacme\"")
		s.expect(s.ask("instances?hub=shop&tag=customer%3Dacme", nil), http.StatusOK, "Failed <b>60</b>")
		for _, id := range []history.InstanceID{"@board@1", "@board@2"} {
			s.must(s.client.SignalEntity(s.t.Context(), id, "write", []byte("1")))
		}
		s.expect(s.ask("entities?hub=shop&prefix=+@board@+", nil), http.StatusOK, ">2 entities<")
		s.nightly()
		s.expect(s.ask("schedules?hub=shop", nil), http.StatusOK, ">1 schedule<")
	})
}

func TestAPausedScheduleHasNoCountdown(t *testing.T) {
	withSite(t, func(s *site) {
		s.nightly()
		s.expect(s.ask("schedule?hub=shop&name=nightly", nil), http.StatusOK, "data-relative>in ")
		s.confirm(s.dialog("schedule=nightly&action=pause", ""), "Next times, if you resume it")
		s.lacks("schedule?hub=shop&name=nightly", "data-relative>in ")
		s.lacks("schedules?hub=shop", "data-relative>in ")
	})
}

func TestABackfillIncludesItsLastDay(t *testing.T) {
	withSite(t, func(s *site) {
		s.nightly()
		day := time.Now().UTC().AddDate(0, 0, -3).Format(time.DateOnly)
		s.confirm(s.dialog("schedule=nightly&action=backfill&from="+day+"&to="+day, " 1 time."), "1 run,")
	})
}
