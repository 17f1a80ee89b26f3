//go:build long

package console_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestBulkPurgeKeepsAChargeThatWasNotRefunded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		charge, refund := reprise.NewActivity[string, string]("charge"), reprise.NewActivity[string, string]("refund")
		r := reprise.NewRegistry()
		reprise.Bind(r, charge, func(context.Context, string) (string, error) { return "", nil })
		reprise.Bind(r, refund, func(context.Context, string) (string, error) { return "", reprise.NewError("refused", "no") })
		reprise.Bind(r, order, func(o *reprise.Orchestration, in string) (_ string, err error) {
			switch in {
			case "parent":
				_, _ = order.Call(o, "charges")
			case "waits":
				return goOn.Await(o)
			case "charges":
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				if _, err := order.Call(o, ""); err != nil {
					return "", err
				}
				_, err = reprise.Step(o, &saga, charge, refund, "").Await(o)
				return "", errors.Join(err, errors.New("out of stock"))
			}
			return "", nil
		})
		c, mux := reprisetest.Start(t, r).Client(), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(c))
		s := &site{t, c.InTaskHub("shop"), mux}
		left := func(want int64) {
			t.Helper()
			if n, err := s.client.Count(t.Context(), client.Filter{}); n != want || err != nil {
				t.Fatalf("%d runs are left, want %d: %v", n, want, err)
			}
		}
		s.start("charged", `"charges"`)
		s.start("parent", `"parent"`)
		s.start("unread", `"waits"`)
		s.must(s.client.RaiseEvent(t.Context(), "unread", "other", nil))
		s.must(s.client.Terminate(t.Context(), "unread", nil))

		s.start("erased", `"parent"`)

		s.dialog("id=charged&action=purge", `Its steps to check are forgotten: activity "charge" may not have been undone`)
		s.confirm(s.dialog("id=erased&action=purge&recursive=yes", "The steps to check of 1 sub-orchestration are forgotten"), "")
		left(6) // a purge by ID leaves nothing of the tree

		const all = "action=purge&top-level=only&recursive=yes"
		s.dialog(all, "1 of the 3 that fit the filters would stay until you dismiss their steps to check")
		s.dialog(all, "1 of them have unread events")
		s.confirm(s.dialog(all, "Changes 2 instances"), "2 done, 1 skipped, 0 failed")
		left(4) // both that have charged, each with its child

		s.confirm(s.dialog("action=dismiss&kind=check", "steps to check. The earlier"), "")
		for _, status := range []history.Status{history.Failed, history.Completed} {
			s.confirm(s.dialog("action=purge&status="+status.String(), "Changes 2 instances"), "2 done, 0 skipped")
		}
		left(0)
	})
}
