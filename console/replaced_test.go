//go:build long

package console_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/timeline"
)

// A run fails, is rewound and completes, and is restarted. Each execution shows its own outcome, and names the next one.
func TestReplacedExecutions(t *testing.T) {
	r, sum := reprise.NewRegistry(), reprise.NewOrchestrator[string, string]("sum")
	ask, answer := reprise.NewActivity[string, string]("ask"), ""
	reprise.Bind(r, ask, func(context.Context, string) (string, error) {
		if answer == "" {
			return "", reprise.NewError("down", "the model is down")
		}
		return answer, nil
	})
	reprise.Bind(r, sum, func(o *reprise.Orchestration, text string) (string, error) { return ask.Call(o, text) })
	synctest.Test(t, func(t *testing.T) {
		ctx, c, mux := t.Context(), reprisetest.Start(t, r).Client(), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(c))
		s := &site{t, c.InTaskHub("shop"), mux}
		var ids []history.ExecutionID
		ended := func(err error) {
			s.must(err)
			in, err := s.client.Wait(ctx, "o1")
			s.must(err)
			ids = append(ids, in.Execution)
		}
		_, err := client.Run(ctx, s.client, sum, "a text", client.WithID("o1"))
		ended(err)
		answer = "wrong summary"
		ended(s.client.Rewind(ctx, "o1", ""))
		answer = "right summary"
		_, err = s.client.Restart(ctx, "o1", client.AllowRepeats())
		ended(err)

		const page = "instance?hub=shop&id=o1"
		s.expect(s.ask(page, nil), http.StatusOK, "right summary")
		for i, want := range []struct {
			status  history.Status
			outcome string
			by      history.Action
		}{{history.Failed, "the model is down", history.Rewind}, {history.Completed, "wrong summary", history.Restart}} {
			old, err := s.client.StatusOf(ctx, "o1", ids[i])
			s.must(err)
			e := old.AsEarlier()
			if old.Status != want.status || string(old.Input) != `"a text"` || e == nil || e.Next != ids[i+1] || e.ReplacedBy != want.by || e.Status != want.status {
				t.Fatalf("execution %d of %v: %+v", i, ids, old)
			}
			drawn, err := s.client.TimelineOf(ctx, "o1", ids[i], timeline.Query{})
			if err != nil || drawn.Open || drawn.Events != int(old.HistoryEvents) {
				t.Errorf("the timeline of execution %d: %+v, %v", i, drawn, err)
			}
			chosen := page + "&execution=" + string(ids[i])
			s.expect(s.ask(chosen+"&view=history", nil), http.StatusOK, want.outcome)
			w := s.ask(chosen, nil)
			s.expect(w, http.StatusOK, want.outcome)
			s.expect(w, http.StatusOK, "A "+string(want.by)+" has replaced")
			if text := w.Body.String(); strings.Contains(text, "right summary") || strings.Contains(text, `id="do-`) {
				t.Errorf("the page of execution %d has the result or the actions of the current one: %s", i, text)
			}
		}
		if file := s.ask("export?hub=shop&id=o1&payload=result&execution="+string(ids[1]), nil).Body.String(); file != `"wrong summary"` {
			t.Errorf("the old result is downloaded as %s", file)
		}
		if _, err := s.client.StatusOf(ctx, "o1", "ff"); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("an unknown execution: %v", err)
		}
	})
}
