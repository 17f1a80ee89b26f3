//go:build long

package console_test

import (
	"context"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/schedule"
)

// withPartitions is like withSite, with three partitions and two kinds of entities.
func withPartitions(t *testing.T, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, order, func(o *reprise.Orchestration, _ string) (string, error) { return goOn.Await(o) })
		for _, name := range []string{"board", "board-2"} {
			set := reprise.NewOperation[int, int](reprise.NewEntity[int](name), "write")
			reprise.Bind(r, set, func(_ *reprise.EntityContext, state *int, n int) (int, error) {
				*state = n
				return n, nil
			})
		}
		c := reprisetest.Start(t, r, reprisetest.Nodes(3)).Client()
		test(&site{t, c.InTaskHub("shop"), console.New(c)})
	})
}

func TestSearch(t *testing.T) {
	withPartitions(t, func(s *site) {
		s.nightly()
		s.start("both", `""`)
		for _, key := range []string{"42", "420", "both", "ann@example.com", evil} {
			s.must(s.client.SignalEntity(s.t.Context(), history.EntityID("board", key), "write", []byte("1")))
		}
		s.must(s.client.SignalEntity(s.t.Context(), "@board-2@both", "write", []byte("1")))
		for text, want := range map[string]string{
			" 42 ":            "./entity?hub=shop&id=%40board%4042",
			"ann@example.com": "./entity?hub=shop&id=%40board%40ann%40example.com",
			evil:              "./entity?hub=shop&id=" + url.QueryEscape("@board@"+evil),
			"nightly":         "./schedule?hub=shop&name=nightly",
			"4":               "./instances?hub=shop&id-prefix=4",
			"@board@4":        "./entities?hub=shop&prefix=%40board%404",
		} {
			if got := s.ask("search?hub=shop&q="+url.QueryEscape(text), nil).Header().Get("Location"); got != want {
				t.Errorf("%q leads to %q, want %q", text, got, want)
			}
		}
		s.expect(s.ask("entities?hub=shop&prefix=board@", nil), http.StatusOK, ">5 entities<")
		both := s.ask("search?hub=shop&q=both", nil)
		s.expect(both, http.StatusOK, ">both</a><td>Orchestration")
		s.expect(both, http.StatusOK, ">@board@both</a><td>Entity")
		s.expect(both, http.StatusOK, ">@board-2@both</a><td>Entity")
	})
}

var (
	rowIDs   = regexp.MustCompile(`<tr id="row-([^"]*)"`)
	nextPage = regexp.MustCompile(`href="\./([^"]*)" data-key="n"`)
)

// rows returns the rows of a list, from all its pages.
func (s *site) rows(view string) (all []string) {
	for {
		page := s.ask(view, nil).Body.String()
		for _, m := range rowIDs.FindAllStringSubmatch(page, -1) {
			all = append(all, html.UnescapeString(m[1]))
		}
		next := nextPage.FindStringSubmatch(page)
		if next == nil {
			return all
		}
		view = html.UnescapeString(next[1])
	}
}

func TestSchedulesSortAcrossPages(t *testing.T) {
	withPartitions(t, func(s *site) {
		var want []string
		for i := range 120 {
			want = append(want, fmt.Sprintf("s%03d", i))
			spec := schedule.Spec{Name: want[i], Cron: "0 2 * * *", Target: schedule.Target{Orchestration: order.Name(), Input: []byte(`""`)}}
			if err := s.client.Schedules().Create(s.t.Context(), spec); err != nil {
				t.Fatal(err)
			}
		}
		if got := s.rows("schedules?hub=shop"); !slices.Equal(got, want) {
			t.Errorf("the pages have %q", got)
		}
		s.expect(s.ask("schedules?hub=shop", nil), http.StatusOK, ">120 schedules<")
	})
}

func TestQueueKeysSortByBacklog(t *testing.T) {
	withSite(t, func(s *site) {
		_, err := s.client.Queues().Change(s.t.Context(), history.QueueChange{Queue: "q", PerKey: new(1), Paused: new(true)})
		s.must(err)
		var byBacklog [3][]string
		for i := range 60 {
			key := fmt.Sprintf("k:%02d", i)
			byBacklog[i%3] = append(byBacklog[i%3], key)
			for range 1 + i%3 {
				if _, err := s.client.Start(s.t.Context(), order.Name(), []byte(`""`), client.InQueueNamed("q", key)); err != nil {
					t.Fatal(err)
				}
			}
		}
		s.must(nil)
		if got, want := s.rows("queue?hub=shop&name=q"), slices.Concat(byBacklog[2], byBacklog[1], byBacklog[0]); !slices.Equal(got, want) {
			t.Errorf("the pages have %q, want %q", got, want)
		}
	})
}

func TestChoiceOfTaskHubs(t *testing.T) {
	withSite(t, func(s *site) {
		s.start("a", `""`)
		s.expect(s.ask("hubs", nil), http.StatusOK, `"./?hub=shop"`)
		for mine, first := range map[string]string{"a": "./?hub=a", "a b": "./hubs", "a shop": ""} {
			var visitor console.Visitor
			for name := range strings.FieldsSeq(mine) {
				visitor.Hubs = append(visitor.Hubs, history.TaskHub(name))
			}
			s.handler = console.New(s.client, console.WithVisitors(func(context.Context, history.TaskHub) console.Visitor { return visitor }))
			if to, listed := s.ask("", nil).Header().Get("Location"), s.rows("hubs"); to != first || !slices.Equal(listed, strings.Fields(mine)) {
				t.Errorf("a reader of %s begins at %q, and can choose among %q", mine, to, listed)
			}
		}
	})
}
