//go:build long

package console_test

import (
	"context"
	"errors"
	"html"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/historyfile"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/reprisetest"
)

// withApproval has an instance "o1" that has worked for three seconds, and waits for an event or a day. Its payloads are
// encrypted.
func withApproval(t *testing.T, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		codec, err := encryption.FromText("encrypt " + envelope.NewKey())
		if err != nil {
			t.Fatal(err)
		}
		r, echo := reprise.NewRegistry(reprise.WithCodec(codec)), reprise.NewActivity[string, string]("echo")
		reprise.Bind(r, step, func(context.Context, string) (string, error) { return "", reprise.NewError("refused", evil) })
		reprise.Bind(r, echo, func(_ context.Context, in string) (string, error) {
			time.Sleep(2 * time.Second)
			return "echo of " + strings.Repeat(in, 10_000), nil
		})
		reprise.Bind(r, order, func(o *reprise.Orchestration, _ string) (string, error) {
			total := 0
			reprise.NewQuery[reprise.None, int]("total").Handle(o, func(reprise.None) (int, error) { return total, nil })
			reprise.NewUpdate[int, int]("add").Handle(o, func(n int) (int, error) {
				if total += max(n, 0); n < 0 {
					return 0, errors.New("too little")
				}
				return total, nil
			})
			_, _ = echo.Call(o, "<blink>")
			_, _ = step.Call(o, "card 4242")
			_, _ = reprise.Race(o, goOn.Receive(o), o.Timer(24*time.Hour))
			return echo.Call(o, "bye")
		})
		c, mux := reprisetest.Start(t, r).Client(), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(c))
		s := &site{t, c.InTaskHub("shop"), mux}
		_, err = client.Run(t.Context(), s.client, order, "", client.WithID("o1"))
		s.must(err)
		test(s)
	})
}

const approval = "instance?hub=shop&id=o1"

var stepRows = regexp.MustCompile(`(?s)<tr id="step-.*?class="status (\w+)".*?<a href="./([^"]*)".*?width="([\d.]+)%" height="100%"/></svg`)

// steps returns the state of each row of the timeline, its link, and the width of its last bar.
func (s *site) steps() (states string, links []string, widths []float64) {
	for _, m := range stepRows.FindAllStringSubmatch(s.ask(approval, nil).Body.String(), -1) {
		width, _ := strconv.ParseFloat(m[3], 64) // the pattern has a number
		states, links, widths = states+m[1]+" ", append(links, html.UnescapeString(m[2])), append(widths, width)
	}
	return states, links, widths
}

func TestThePageIsTrue(t *testing.T) {
	withApproval(t, func(s *site) {
		s.must(client.Raise(s.t.Context(), s.client, "o1", reprise.NewEvent[string]("misspelt"), ""))
		s.must(client.Raise(s.t.Context(), s.client, "o1", reprise.NewEvent[int](goOn.Name()), 1))
		time.Sleep(10*time.Minute - 45*time.Second)
		states, _, widths := s.steps()
		if states != "done failed open untaken skipped open " || widths[0] < 40 {
			t.Errorf("the steps are %s, with the widths %v", states, widths)
		}
		s.expect(s.ask(approval, nil), http.StatusOK, "Waiting <b>9m5")
		s.expect(s.ask(approval, nil), http.StatusOK, "not to scale <b>9m5")
		if n := strings.Count(s.ask(approval, nil).Body.String(), ", folded</title>"); n != 3 {
			t.Errorf("the three waits around the events have %d bands", n)
		}
		answer, err := s.client.Why(s.t.Context(), "o1")
		if s.must(err); !strings.Contains(answer.String(), `not taken it: event "misspelt"`) || !strings.Contains(answer.String(), "o1 has skipped event") {
			t.Error(answer)
		}
		s.must(client.Raise(s.t.Context(), s.client, "o1", goOn, ""))
		if states, _, _ := s.steps(); states != "done failed canceled untaken skipped done done " {
			t.Errorf("after the end, the steps are %s", states)
		}
		answer, err = s.client.Why(s.t.Context(), "o1") // the valid event has come
		if s.must(err); !strings.Contains(answer.String(), "o1 has skipped event") || strings.Contains(answer.String(), "again") {
			t.Error(answer)
		}
	})
}

func TestChosenStep(t *testing.T) {
	withApproval(t, func(s *site) {
		_, links, _ := s.steps()
		pane := func(link string, texts ...string) {
			t.Helper()
			page := s.ask(link, nil).Body.String()
			_, shown, _ := strings.Cut(page, `<section id="step"`)
			for _, text := range texts {
				if !strings.Contains(html.UnescapeString(shown), text) || strings.Contains(page, "<blink") || strings.Count(page, "autofocus") != 1 {
					t.Fatalf("%s lacks %q: %.3000s", link, text, shown)
				}
			}
		}
		pane(links[0], "blink", `"echo of `, "bytes in all", "Attempt 1 ran, 2s")
		pane(links[1], `"card 4242"`, `id="step-error" tabindex="0">`, evil, "Attempt 2 failed")
		pane(links[3], "Open")
		s.must(client.Raise(s.t.Context(), s.client, "o1", goOn, "by all means"))
		pane(links[3], "Done", "by all means")
		s.expect(s.ask(approval+"&step=x", nil), http.StatusOK, "must be a number")
	})
}

func TestAskTheCode(t *testing.T) {
	withApproval(t, func(s *site) {
		s.dialog("id=o1&action=query", "name=total")
		s.dialog("id=o1&action=update", "name=add")
		add := s.dialog("id=o1&action=update&name=add", "does the update once")
		add.Set("data", "5")
		for range 2 { // the second is a reload
			s.expect(s.ask("act", add), http.StatusOK, `class="card">5<`)
		}
		add.Set("data", "-1")
		s.expect(s.ask("act", add), http.StatusOK, "too little")
		s.expect(s.ask("act", s.dialog("id=o1&action=query&name=total", "Nothing changes")), http.StatusOK, `class="card">5<`)
		s.expect(s.ask("act", s.dialog("id=o1&action=query&name=sum", "")), http.StatusConflict, "it handles total")
		states, links, _ := s.steps()
		if states != "done failed open done failed open " {
			t.Fatalf("the steps are %s", states)
		}
		s.expect(s.ask(links[3], nil), http.StatusOK, `id="step-result" tabindex="0">5<`)
		s.expect(s.ask(approval+"&view=stack", nil), http.StatusOK, "The orchestrator waits in reprise.Race")
		s.expect(s.ask(approval+"&view=stack", nil), http.StatusOK, "step_test.go:")

		mux := http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(s.client, console.WithVisitors(func(context.Context, history.TaskHub) console.Visitor { return console.Visitor{} })))
		s.handler = mux
		s.dialog("id=o1&action=query&name=total", `id="confirm"`)
		s.dialog("id=o1&action=update&name=add", "You need the role operate")
	})
}

// Only a run whose code could have answered leads to the question of its release.
func TestNoStackWithoutCode(t *testing.T) {
	withApproval(t, func(s *site) {
		_, err := client.Run(s.t.Context(), s.client, order, "", client.WithID("o2"), client.WithStartAt(time.Now().Add(time.Hour)))
		s.must(err)
		s.must(s.client.Terminate(s.t.Context(), "o2", nil))
		if _, err := s.client.Stack(s.t.Context(), "o2"); !errors.Is(err, client.ErrNoHandler) || strings.Contains(err.Error(), "0.4") {
			t.Errorf("the stack of a run that never began: %v", err)
		}
	})
}

func TestDownload(t *testing.T) {
	withApproval(t, func(s *site) {
		var want strings.Builder
		s.must(historyfile.Write(&want, historyfile.Origin{TaskHub: "shop", Instance: "o1"}, s.client.Decrypted().History(s.t.Context(), "o1", "")))
		w := s.ask("export?hub=shop&id=o1", nil)
		if w.Body.String() != want.String() || w.Header().Get("Content-Disposition") != "attachment; filename=o1.json" {
			t.Errorf("%v: %.300s", w.Header(), w.Body)
		}
		s.expect(s.ask("export?hub=shop&id=nobody", nil), http.StatusNotFound, "no such instance")
	})
}
