//go:build long

package console_test

import (
	"context"
	"encoding/json"
	"errors"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/schedule"
)

// e2e/journeys has the tests with a browser.

// evil is in every text that users of a cluster can choose.
const evil = `"'><blink x=&y>`

var (
	order = reprise.NewOrchestrator[string, string]("order@eu" + evil)
	step  = reprise.NewActivity[string, string]("step"+evil, reprise.Retry(2, time.Second))
	wire  = reprise.NewActivity[string, string]("wire", reprise.AtMostOnce())
	goOn  = reprise.NewEvent[string]("go" + evil)
	board = reprise.NewEntity[reprise.Raw]("board")
	write = reprise.NewOperation[reprise.Raw, reprise.None](board, "write")
	erase = reprise.NewOperation[reprise.Raw, reprise.None](board, "erase")
)

// site is a service that has mounted the console under a path.
type site struct {
	t       *testing.T
	client  *client.Client // for the task hub "shop"
	handler http.Handler
}

func withSite(t *testing.T, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, step, func(context.Context, string) (string, error) { return "", reprise.NewError("refused", evil) })
		reprise.Bind(r, wire, func(context.Context, string) (string, error) { return "", reprise.ErrOutcomeUnknown })
		reprise.Bind(r, write, func(_ *reprise.EntityContext, state *reprise.Raw, text reprise.Raw) (reprise.None, error) {
			*state = text
			return reprise.None{}, nil
		})
		reprise.Bind(r, erase, func(*reprise.EntityContext, *reprise.Raw, reprise.Raw) (reprise.None, error) {
			return reprise.None{}, errors.New(evil)
		})
		reprise.Bind(r, order, func(o *reprise.Orchestration, in string) (_ string, err error) {
			switch in {
			case "saga", "unknown":
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				reprise.Step(o, &saga, write.On(board.Key("1")), write.On(board.Key("2")), reprise.Raw("1"))
				if in == "unknown" {
					return wire.Call(o, "")
				}
				return step.Call(o, evil)
			case "fail":
				return step.Call(o, evil)
			case "parent":
				return order.Call(o, "fail")
			}
			said, err := goOn.Await(o)
			if said == "fails" {
				return "", errors.New(said)
			}
			return said, err
		})
		c, mux := reprisetest.Start(t, r).Client(), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(c))
		test(&site{t, c.InTaskHub("shop"), mux})
	})
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
	time.Sleep(15 * time.Second) // of the bubble's time: until all stands still
}

func (s *site) start(id history.InstanceID, input string) {
	_, err := s.client.Start(s.t.Context(), order.Name(), []byte(input), client.WithID(id), client.WithTags(map[string]string{"k": evil}))
	s.must(err)
}

func (s *site) nightly() {
	s.must(s.client.Schedules().Create(s.t.Context(), schedule.Spec{
		Name: "nightly", Description: evil, Cron: "0 2 * * *", Target: schedule.Target{Orchestration: order.Name(), Input: []byte(`"fail"`)},
	}))
}

// ask gets a page, or posts a form.
func (s *site) ask(view string, form url.Values) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, "http://localhost/admin/flows/"+view, strings.NewReader(form.Encode()))
	if r.RemoteAddr = "127.0.0.1:1"; form != nil {
		r.Method = http.MethodPost
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	w := httptest.NewRecorder()
	s.handler.ServeHTTP(w, r)
	return w
}

func (s *site) expect(w *httptest.ResponseRecorder, status int, text string) {
	s.t.Helper()
	if _, main, _ := strings.Cut(w.Body.String(), "<main"); w.Code != status || !strings.Contains(html.UnescapeString(main), text) {
		s.t.Fatalf("want status %d and %q, got %d: %s", status, text, w.Code, main)
	}
}

var (
	hidden = regexp.MustCompile(`type="hidden" name="([^"]*)" value="([^"]*)"`)
	links  = regexp.MustCompile(` (?:href|src)="([^"#][^"]*)`)
)

// dialog opens the dialog of an action, and returns its form.
func (s *site) dialog(query, says string) url.Values {
	s.t.Helper()
	w, form := s.ask("act?hub=shop&"+query, nil), url.Values{}
	s.expect(w, http.StatusOK, says)
	for _, m := range hidden.FindAllStringSubmatch(w.Body.String(), -1) {
		form.Add(m[1], html.UnescapeString(m[2]))
	}
	return form
}

// confirm confirms a dialog, and checks the page to which that leads.
func (s *site) confirm(form url.Values, then string) {
	s.t.Helper()
	w := s.ask("act", form)
	s.expect(w, http.StatusSeeOther, "")
	s.must(nil)
	s.expect(s.ask(strings.TrimPrefix(w.Header().Get("Location"), "./"), nil), http.StatusOK, then)
}

// crawl follows all links, and returns the kinds of pages that it has found.
func (s *site) crawl() map[string]bool {
	kinds, seen := map[string]bool{}, map[string]bool{}
	for queue := []string{"./?hub=shop"}; len(queue) > 0; queue = queue[1:] {
		view, relative := strings.CutPrefix(queue[0], "./")
		if seen[view] || strings.Count(view, "&") > 3 {
			continue
		}
		kind, _, _ := strings.Cut(view, "?")
		seen[view], kinds[kind] = true, true
		w := s.ask(view, nil)
		page, asset := w.Body.String(), strings.Contains(kind, ".")
		whole := asset || kind == "export" && json.Valid([]byte(page)) || strings.Contains(page, "</html>") && strings.Contains(view, "hub=shop")
		if !relative || !whole || w.Code != http.StatusOK || kind != "export" && strings.Contains(page, "<blink") {
			s.t.Fatalf("%s: status %d\n%s", queue[0], w.Code, page)
		}
		if cache := w.Header().Get("Cache-Control"); !asset && cache != "no-store" {
			s.t.Errorf("%s: Cache-Control is %q, so a browser may keep its payloads", queue[0], cache)
		}
		for _, m := range links.FindAllStringSubmatch(page, -1) {
			link, _, _ := strings.Cut(html.UnescapeString(m[1]), "#")
			queue = append(queue, link)
		}
	}
	return kinds
}

// Every link is relative, stays in its task hub, and leads to a whole page. No data becomes markup.
func TestAllPages(t *testing.T) {
	withSite(t, func(s *site) {
		s.crawl() // empty
		s.start("waits"+evil, `"<blink>"`)
		s.start("fails"+evil, `"parent"`)
		s.must(s.client.SignalEntity(s.t.Context(), "@board@"+evil, "write", []byte(`"<blink>"`)))
		s.must(s.client.SignalEntity(s.t.Context(), "@board@"+evil, "write", []byte(`"<blink>"`), client.WithSignalAt(time.Now().Add(time.Hour))))
		s.nightly()
		s.confirm(s.dialog("schedule=nightly&action=trigger", "once, now"), "Last runs")
		s.confirm(s.dialog("action=rewind&id-prefix=nightly", "1 instance"), "1 done")
		found := s.crawl()
		for kind := range strings.FieldsSeq("instances instance jobs act entities entity code schedules schedule cluster revoked") {
			if !found[kind] {
				s.t.Errorf("no link leads to %s", kind)
			}
		}
	})
}

func TestActions(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("a", `""`)
		s.nightly()
		for _, c := range []struct{ query, says, data, then string }{
			{"id=a&action=suspend", "does not run until", "", ">Suspended<"},
			{"id=a&action=resume", "Its code runs again", "", ">Running<"},
			{"id=a&action=suspend&without-children=yes", "Suspend without children", "", ">Suspended<"},
			{"id=a&action=resume", "Its code runs again", "", ">Running<"},
			{"id=a&action=raise&event=" + url.QueryEscape(goOn.Name()), "and gets it", `"the answer"`, "the answer"},
			{"id=a&action=restart", "replaces this one", "", ">Running<"},
			{"id=a&action=cancel", "can clean up first", "", ">Canceled<"},
			{"id=a&action=restart", "replaces this one", "", ">Running<"},
			{"id=a&action=terminate", "Leave the children out", "", ">Terminated<"},
			{"id=a&action=purge", "deleted for good", "", "No instances yet"},
			{"id=@board@1&operation=write", `"write" once`, `"hello"`, `"hello"`},
			{"schedule=nightly&action=pause", "the latest one runs", "", ">Paused<"},
			{"schedule=nightly&action=resume", "Runs at its times again", "", ">Active<"},
			{"schedule=nightly&action=backfill&from=3d&to=0", "3 times", "", "3 runs"},
			{"status=failed&action=purge", "3 instances", "", "3 done"},
		} {
			form := s.dialog(c.query, c.says)
			form.Set("data", c.data)
			s.confirm(form, c.then)
		}
	})
}

// A dialog does only what it has said.
func TestStaleDialogs(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("a", `"fail"`)
		s.start("b", `""`)
		s.start("c", `""`)
		rewind, suspend, cancel := s.dialog("id=a&action=rewind", ""), s.dialog("id=b&action=suspend", ""), s.dialog("tag=k%3D"+url.QueryEscape(evil)+"&action=cancel", "2 instances")
		s.confirm(rewind, ">Failed<")
		s.must(s.client.Terminate(s.t.Context(), "b", nil))
		s.expect(s.ask("act", rewind), http.StatusConflict, "has changed since")
		s.expect(s.ask("act", suspend), http.StatusConflict, `id="refusal"`)
		s.expect(s.ask("act", cancel), http.StatusConflict, "1 instance")
	})
}

func TestMistakes(t *testing.T) {
	withSite(t, func(s *site) {
		s.expect(s.ask("instance?id=nobody", nil), http.StatusNotFound, "no such instance")
		s.expect(s.ask("nothing", nil), http.StatusNotFound, "no such page")
		s.expect(s.ask("instances?created-after=soon", nil), http.StatusOK, `"soon" is neither a time`)
		s.expect(s.ask("?hub=a/b", nil), http.StatusBadRequest, "a/b")
		s.expect(s.ask("act", url.Values{"action": {"purge"}}), http.StatusBadRequest, "at least one filter")
		s.expect(s.ask("act", url.Values{"id": {"@board@1"}, "operation": {"write"}, "data": {"yes"}}), http.StatusBadRequest, "not JSON")
		s.expect(s.ask("act", url.Values{"data": {strings.Repeat("1", 2<<20)}}), http.StatusBadRequest, "1 MiB")
	})
}

func TestBulkRewindSaysWhatItSelects(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("a", `"parent"`)
		s.dialog("action=rewind&status=failed", "2 failed with: "+evil)
		s.dialog("action=rewind&status=failed&top-level=only", "Changes 1 instance")
	})
}

// The name of the orchestrator contains "@", as versions do in the description of a node.
func TestCodeInUseMustStay(t *testing.T) {
	withSite(t, func(s *site) {
		s.expect(s.ask("code?hub=shop", nil), http.StatusOK, "Yes, if")
		s.start("a", `""`)
		if page := s.ask("code?hub=shop", nil).Body.String(); strings.Contains(page, "Yes, if") {
			t.Error(page)
		}
	})
}

func TestConditionsOnTags(t *testing.T) {
	withSite(t, func(s *site) {
		for _, total := range []string{"9", "10", "200"} {
			_, err := s.client.Start(s.t.Context(), order.Name(), []byte(`"fail"`), client.WithTags(map[string]string{"total": total, "k": evil}))
			s.must(err)
		}
		const where = "where=total%3E%3D10&where=total+in+9%2C10"
		s.expect(s.ask("instances?hub=shop&show-tags=on&where=&"+where, nil), http.StatusOK, "total=10</a>")
		s.expect(s.ask("instances?where=total%3Ex", nil), http.StatusOK, "needs a number")
		s.ask("act", s.dialog("action=purge&"+where, "Changes 1 instance"))
		s.must(nil)
		if n, err := s.client.Count(s.t.Context(), client.Filter{Where: []client.TagCondition{client.TagIn("k", evil)}}); err != nil || n != 2 {
			t.Errorf("the purge has left %d, %v", n, err)
		}
	})
}

func TestLinkOfATagWithEqualsInItsKey(t *testing.T) {
	withSite(t, func(s *site) {
		for id, tags := range map[history.InstanceID]map[string]string{"meant": {"a=b": "c"}, "other": {"a": "b=c"}} {
			_, err := s.client.Start(s.t.Context(), order.Name(), []byte(`"fail"`), client.WithID(id), client.WithTags(tags))
			s.must(err)
		}
		const where = "where=%22a%3Db%22+in+c"
		for _, page := range []string{"instance?hub=shop&id=meant", "instances?hub=shop&show-tags=on"} {
			s.expect(s.ask(page, nil), http.StatusOK, where)
		}
		s.expect(s.ask("instances?hub=shop&"+where, nil), http.StatusOK, "id=meant")
		s.dialog("action=purge&"+where, "Changes 1 instance")
	})
}
