//go:build long

package console_test

import (
	"errors"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
)

func fieldsOf(w *httptest.ResponseRecorder) url.Values {
	form := url.Values{}
	for _, m := range hidden.FindAllStringSubmatch(w.Body.String(), -1) {
		form.Add(m[1], html.UnescapeString(m[2]))
	}
	return form
}

// browse opens a view as a browser does, and also returns the URL that stays in its history.
func (s *site) browse(view string) (*httptest.ResponseRecorder, string) {
	r, w := httptest.NewRequest(http.MethodGet, "http://localhost/admin/flows/"+view, nil), httptest.NewRecorder()
	r.RemoteAddr = "127.0.0.1:1"
	r.Header.Set("Accept", "text/html")
	if s.handler.ServeHTTP(w, r); w.Code == http.StatusSeeOther {
		return s.browse(strings.TrimPrefix(w.Header().Get("Location"), "./"))
	}
	return w, view
}

// world returns all that forms can change in the task hub.
func (s *site) world() string {
	s.t.Helper()
	s.must(nil)
	ctx, c := s.t.Context(), s.client
	var all strings.Builder
	note := func(v any, err error) {
		text, encoding := api.Encode(v)
		if err = errors.Join(err, encoding); err != nil {
			s.t.Fatal(err)
		}
		fmt.Fprintf(&all, "%s\n", text)
	}
	for in, err := range c.List(ctx, client.Filter{}) {
		note([]any{in.ID, in.Execution, in.Status, in.Updated, in.Untaken}, err)
	}
	for j, err := range c.Jobs(ctx) {
		note(j.ID, err)
	}
	for u, err := range c.Unhandled(ctx, history.UnhandledFilter{}) {
		note(u, err)
	}
	e, err := c.DescribeEntity(ctx, "@board@1")
	note([]any{e.State, e.Modified}, err)
	nightly, err := c.Schedules().Get(ctx, "nightly")
	note([]any{nightly.Status, nightly.Running, nightly.Recent}, err)
	note(c.Queues().List(ctx))
	note(c.Limiters().List(ctx))
	hub, err := c.TaskHub(ctx)
	note(hub.Settings, err)
	return all.String()
}

// kindOf names the dialog of a link.
func kindOf(query url.Values) string {
	for _, subject := range []string{"schedule", "queue", "limiter", "node", "job"} {
		if query.Has(subject) {
			return subject + " " + query.Get("action")
		}
	}
	return query.Get("action")
}

// dialogs returns the kinds of the dialogs to which the screens lead.
func (s *site) dialogs() map[string]bool {
	kinds, seen := map[string]bool{}, map[string]bool{}
	for queue := []string{"?hub=shop"}; len(queue) > 0; queue = queue[1:] {
		page, text, _ := strings.Cut(queue[0], "?")
		query, _ := url.ParseQuery(text)
		name := fmt.Sprint(page, query.Get("id"), query.Get("status"))
		if page == "act" {
			kinds[kindOf(query)] = true
		} else if !seen[name] && page != "export" && !strings.Contains(page, ".") {
			seen[name] = true
			for _, m := range links.FindAllStringSubmatch(s.ask(queue[0], nil).Body.String(), -1) {
				link, _, _ := strings.Cut(html.UnescapeString(m[1]), "#")
				queue = append(queue, strings.TrimPrefix(link, "./"))
			}
		}
	}
	return kinds
}

// Each form is sent, sent again to another console, and once more after Back. Only the first has an effect.
func TestEachFormActsOnce(t *testing.T) {
	withSite(t, func(s *site) {
		ctx := s.t.Context()
		s.start("a", `""`)
		s.start("b", `""`)
		s.start("failed", `"fail"`)
		s.nightly()
		s.must(s.client.SignalEntity(ctx, "@board@1", "erase", []byte("0")))
		_, err := s.client.Queues().Change(ctx, history.QueueChange{Queue: "q", PerKey: new(1)})
		s.must(err)
		_, err = s.client.Limiters().Change(ctx, history.LimiterChange{Limiter: "l", Set: history.RateSettings{Calls: &history.Quota{Amount: 1, Window: time.Second}}})
		s.must(err)
		untested, other := s.dialogs(), *s
		other.handler = console.New(s.client)

		waits := "name=" + url.QueryEscape(order.Name()) + `&data=""`
		for _, c := range []struct{ query, entered string }{
			{"action=start", waits},
			{"action=start", waits + "&id=mine"},
			{"action=start", waits + "&id=cart&event=added"},
			{"id=a&action=raise&event=other", "data=1"},
			{"id=a&action=suspend", ""},
			{"id=a&action=resume", ""},
			{"id=a&action=cancel", ""},
			{"id=b&action=terminate", ""},
			{"id=failed&action=rewind", ""},
			{"id=failed&action=restart&undone=%2Brepeats", ""},
			{"id=failed&action=restart&new-id=yes&undone=%2Brepeats", ""},
			{"id=failed&action=fork&undone=%2Brepeats&from-last=" + url.QueryEscape(step.Name()), ""},
			{"id=b&action=purge", ""},
			{"status=failed&action=rewind", ""},
			{"status=failed&action=restart&new-id=yes&undone=%2Brepeats", ""},
			{"status=running&action=raise&event=other", "data=1"},
			{"id=@board@1&operation=write", "data=1"},
			{"id=@board@1&operation=write&action=call", "data=2"},
			{"id=@board@1&action=dismiss", ""},
			{"schedule=nightly&action=trigger", ""},
			{"schedule=nightly&action=backfill&from=3d&to=0", ""},
			{"schedule=nightly&action=pause", ""},
			{"schedule=nightly&action=resume", ""},
			{"queue=q&action=pause", ""},
			{"queue=q&action=resume", ""},
			{"queue=q&action=limits", "per-key=2"},
			{"limiter=l&action=hold", "for=1h"},
			{"limiter=l&action=open", ""},
			{"limiter=l&action=rates", "calls=5/s"},
			{"action=expiry&stay=30d", ""},
			{"action=canary", "release=v2&percent=10"},
			{"action=end-canary", ""},
		} {
			fill := func(w *httptest.ResponseRecorder) url.Values {
				form := fieldsOf(w)
				entered, _ := url.ParseQuery(c.entered)
				maps.Copy(form, entered)
				return form
			}
			before := s.world()
			w, view := s.browse("act?hub=shop&" + c.query)
			form := fill(w)
			delete(untested, kindOf(form))
			first := s.ask("act", form)
			after := s.world()
			if first.Code >= http.StatusBadRequest || after == before {
				t.Errorf("%s has no effect: %d %s", c.query, first.Code, first.Body)
				continue
			}
			again := other.ask("act", form)
			if to := again.Header().Get("Location"); again.Code < http.StatusBadRequest && to != first.Header().Get("Location") {
				t.Errorf("%s leads to %q the second time", c.query, to)
			}
			if w, _ = s.browse(view); strings.Contains(w.Body.String(), `id="confirm"`) {
				s.ask("act", fill(w))
			}
			if last := s.world(); last != after {
				t.Errorf("%s acts again. After the first time:\n%s\nthen:\n%s", c.query, after, last)
			}
		}

		// These set a state of the cluster or read, so a second time changes nothing. An update has its own test.
		for _, kind := range []string{"freeze", "node drain", "node replace", "node remove-node", "remove-node", "revoke-certificate", "withdraw", "query", "update"} {
			delete(untested, kind)
		}
		if len(untested) > 0 {
			t.Errorf("add the forms %q to this test", slices.Sorted(maps.Keys(untested)))
		}
	})
}

func TestReloadKeepsALaterCanary(t *testing.T) {
	withSite(t, func(s *site) {
		set := func(percent string) url.Values {
			form := s.dialog("action=canary&release=v2", "")
			form.Set("release", "v2")
			form.Set("percent", percent)
			s.ask("act", form)
			return form
		}
		first := set("50")
		set("0")
		s.expect(s.ask("act", first), http.StatusConflict, "has changed since")
	})
}

// Leaders forget their answers, so the person must decide.
func TestOldFormAsksAgain(t *testing.T) {
	withSite(t, func(s *site) {
		w, view := s.browse("act?hub=shop&id=@board@1&operation=write&action=call")
		form := fieldsOf(w)
		form.Set("data", "1")
		s.expect(s.ask("act", form), http.StatusOK, "Call again")
		s.nightly()
		before := s.world()
		time.Sleep(10 * time.Minute) // simulated; the form gets too old

		w, _ = s.browse(view)
		s.expect(w, http.StatusOK, "too old to tell")
		w = s.ask("act", form)
		if s.expect(w, http.StatusConflict, "too old to tell"); s.world() != before {
			t.Fatal("the old form has acted")
		}
		form.Set("form", fieldsOf(w).Get("form"))
		if s.expect(s.ask("act", form), http.StatusOK, "returned"); s.world() == before {
			t.Error("the new form has not acted")
		}
	})
}

// A purge deletes what the leader knows of an ID, and a leader remembers a refusal. Neither may block the person.
func TestFormAfterARefusal(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("a", `"fail"`)
		form := s.dialog("action=start", "")
		form.Set("name", order.Name())
		form.Set("data", `"second"`)
		form.Set("id", "a")
		w := s.ask("act", form)
		s.expect(w, http.StatusBadRequest, "exists already")
		s.must(nil)
		_, err := s.client.Purge(s.t.Context(), "a")
		s.must(err)
		w = s.ask("act", form)
		s.expect(w, http.StatusConflict, "too old to tell")
		s.expectInstances(0)
		form.Set("form", fieldsOf(w).Get("form"))
		s.confirm(form, `"second"`)
	})
}
