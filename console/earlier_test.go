//go:build long

package console_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/timeline"
)

// flushing calls a function when a page has sent its first part.
type flushing struct {
	http.ResponseWriter
	flushed func()
}

func (w flushing) Flush() { w.flushed() }

// An instance gets its default version, and then continues as new at each event.
func TestEarlierExecutions(t *testing.T) {
	r, daily := reprise.NewRegistry(), reprise.NewOrchestrator[int, int]("daily")
	reprise.Bind(r, step, func(_ context.Context, in string) (string, error) { return "sent " + in, nil })
	reprise.Bind(r, daily.Version("2"), func(o *reprise.Orchestration, day int) (int, error) {
		if _, err := step.Call(o, fmt.Sprint("day ", day)); err != nil {
			return 0, err
		}
		if _, err := goOn.Await(o); err != nil {
			return 0, err
		}
		return 0, daily.ContinueAsNew(o, day+1)
	})
	reprise.DefaultVersion(r, daily.Version("2"))
	file := filepath.Join(t.TempDir(), "day.json")
	synctest.Test(t, func(t *testing.T) {
		ctx, c, mux := t.Context(), reprisetest.Start(t, r).Client(), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(c))
		s := &site{t, c.InTaskHub("shop"), mux}
		if err := c.SetTaskHub(ctx, "shop", &history.HubSettings{KeepExecutions: 11}); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("too many executions: %v", err)
		}
		s.must(c.SetTaskHub(ctx, "shop", &history.HubSettings{KeepExecutions: 2}))
		_, err := client.Run(ctx, s.client, daily, 0, client.WithID("o1"))
		s.must(err)
		var ids []history.ExecutionID
		for day := range 4 {
			if day > 0 {
				s.must(client.Raise(ctx, s.client, "o1", goOn, ""))
			}
			time.Sleep(time.Second)
			in, err := s.client.Status(ctx, "o1")
			s.must(err)
			if ids = append(ids, in.Execution); len(in.Earlier) != min(day, 2) || day > 0 && in.Earlier[len(in.Earlier)-1].ID != ids[day-1] {
				t.Fatalf("day %d: the earlier executions are %v, and all were %v", day, in.Earlier, ids)
			}
		}
		if _, err := s.client.TimelineOf(ctx, "o1", ids[0], timeline.Query{}); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("the oldest execution: %v", err)
		}
		drawn, err := s.client.TimelineOf(ctx, "o1", ids[1], timeline.Query{})
		if err != nil || drawn.Open || len(drawn.Rows) != 2 {
			t.Fatalf("timeline: %+v, %v", drawn, err)
		}

		const page = "instance?hub=shop&id=o1"
		chosen := "&execution=" + string(ids[1])
		s.expect(s.ask(page, nil), http.StatusOK, "execution="+string(ids[1]))
		s.expect(s.ask(page+chosen+"&view=history", nil), http.StatusOK, "sent day 1")
		s.expect(s.ask(page+chosen+"&view=history&match=continued", nil), http.StatusOK, "continued as new")
		s.expect(s.ask(fmt.Sprint(page, chosen, "&step=", drawn.Rows[0].From, "&task=", drawn.Rows[0].Task, "&called=", url.QueryEscape(step.Name())), nil), http.StatusOK, "sent day 1")
		s.expect(s.ask(page+"&execution="+string(ids[0]), nil), http.StatusOK, `id="unread"`)
		pane := fmt.Sprint(page, "&step=", drawn.Rows[0].From, "&task=", drawn.Rows[0].Task, "&called=", url.QueryEscape(step.Name()))
		s.expect(s.ask(pane, nil), http.StatusOK, "sent day 3")
		exported := s.ask("export?hub=shop&id=o1"+chosen, nil).Body
		if !strings.Contains(exported.String(), string(ids[1])) {
			t.Errorf("export: %s", exported)
		}
		s.must(os.WriteFile(file, exported.Bytes(), 0o600))

		// The instance continues as new after the page has read its status.
		s.must(client.Raise(ctx, s.client, "o1", reprise.NewEvent[string]("misspelt"), ""))
		s.handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mux.ServeHTTP(flushing{w, sync.OnceFunc(func() {
				s.must(client.Raise(ctx, s.client, "o1", goOn, ""))
				time.Sleep(time.Second) // the run takes the event
			})}, r)
		})
		w := s.ask(pane, nil)
		if s.expect(w, http.StatusOK, "another execution"); strings.Contains(w.Body.String(), `id="step-input"`) {
			t.Errorf("the pane has a payload of the next execution: %s", w.Body)
		}
		drawn, err = s.client.TimelineOf(ctx, "o1", ids[3], timeline.Query{})
		if err != nil || len(drawn.Rows) != 3 || drawn.Rows[1].State != timeline.Untaken || drawn.Rows[2].State != timeline.Done {
			t.Errorf("an execution that has passed an event on: %+v, %v", drawn, err)
		}
	})
	reprisetest.Replay(t, r, file)
}
