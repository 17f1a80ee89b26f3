//go:build long

package console_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestStreamsPane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, notes, steps := reprise.NewRegistry(), reprise.NewStream[any]("notes"), reprise.NewStream[string]("steps")
		reprise.Bind(r, order, func(o *reprise.Orchestration, in string) (string, error) {
			if in == "quiet" {
				return "", nil
			}
			return "", errors.Join(
				notes.Publish(o, "<b>\u202e"), notes.Publish(o, []int64{1<<53 + 1}), steps.Publish(o, strings.Repeat("x", 1<<17)))
		})
		c := reprisetest.Start(t, r).Client()
		s := &site{t, c.InTaskHub("shop"), console.New(c)}
		s.start("a", `""`)
		s.start("b", `"quiet"`)
		s.expect(s.ask("instance?hub=shop&id=a", nil), http.StatusOK, `data-items="./items?hub=shop&id=a&stream=notes"`)
		s.expect(s.ask("instance?hub=shop&id=a&stream=steps", nil), http.StatusOK, `data-items="./items?hub=shop&id=a&stream=steps"`)
		if strings.Contains(s.ask("instance?hub=shop&id=b", nil).Body.String(), `id="streams"`) {
			t.Error("an instance without streams has a pane")
		}
		for _, c := range []struct {
			query  string
			status int
			want   string
		}{
			{"id=a&stream=notes", 200, `"value":"\u003cb\u003e\\u202e"`},
			{"id=a&stream=notes", 200, `"value":"[9007199254740993]\n"`}, // a script would round the number
			{"id=a&stream=notes", 200, "event: end"},
			{"id=a&stream=steps", 200, `"value":"` + strings.Repeat("x", 16<<10) + `…"`},
			{"id=a&stream=notes&after=nonsense", 409, "cursor"},
			{"id=a", 400, "stream"},
			{"id=none&stream=notes", 404, "none"},
		} {
			if w := s.ask("items?hub=shop&"+c.query, nil); w.Code != c.status || !strings.Contains(w.Body.String(), c.want) {
				t.Errorf("%s: got %d %.500s, want %d %.100s", c.query, w.Code, w.Body, c.status, c.want)
			}
		}
	})
}
