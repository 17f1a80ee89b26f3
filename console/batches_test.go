//go:build long

package console_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestBatchOnThePageOfItsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repaired atomic.Bool
		list, r := reprise.NewActivity[int, reprise.Page[string, int]]("list"), reprise.NewRegistry()
		reprise.Bind(r, list, func(context.Context, int) (p reprise.Page[string, int], _ error) {
			for range 25 {
				p.Items = append(p.Items, "good", evil)
			}
			return p, nil
		})
		reprise.Bind(r, step, func(_ context.Context, item string) (string, error) {
			if item == evil && !repaired.Load() {
				return "", reprise.NewError("refused", evil)
			}
			return "", nil
		})
		reprise.Bind(r, order, func(o *reprise.Orchestration, _ string) (string, error) {
			_, err := reprise.Batch(o, list, step, 10, reprise.Tolerate(100))
			return "", err
		})
		c, mux := reprisetest.Start(t, r).Client(), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(c))
		s := &site{t, c.InTaskHub("shop"), mux}
		_, err := s.client.Start(t.Context(), order.Name(), []byte(`""`), client.WithID("b"))
		s.must(err)
		time.Sleep(time.Minute)

		const page = "instance?hub=shop&id=b"
		for _, text := range []string{`<progress value="50" max="50"`, "25 of 50 done, 25 failed (tolerated)", "More items", "Retry the failed items"} {
			s.expect(s.ask(page, nil), http.StatusOK, text)
		}
		s.lacks(page, evil)
		s.expect(s.ask(page+"&items-from=x", nil), http.StatusOK, "not fully shown")
		s.dialog("action=retry-batch&id=b&allow-repeats=yes", "Repeats are allowed")
		s.lacks("act?hub=shop&action=retry-batch&id=b", "Redo the steps")
		repaired.Store(true)
		s.confirm(s.dialog("action=retry-batch&id=b", "runs 25 failed items again"), "Batch")
		time.Sleep(time.Minute)
		s.expect(s.ask(page, nil), http.StatusOK, "50 of 50 done")
		s.lacks(page, "Retry the failed items")
	})
}
