//go:build long

package console_test

import (
	"context"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/history"
)

// It needs a real node, because a parked instance fails a test of reprisetest.
func TestLetFail(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	r := reprise.NewRegistry()
	reprise.Bind(r, order, func(*reprise.Orchestration, string) (string, error) { panic(evil) })
	jammed := reprise.NewOperation[int, int](reprise.NewEntity[int]("jammed"), "turn")
	reprise.Bind(r, jammed, func(*reprise.EntityContext, *int, int) (int, error) { panic(evil) })
	node, err := embedded.Start(ctx, cluster.Config{Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler)}, r)
	must(err)
	defer func() { must(node.Stop(context.Background())) }()
	mux := http.NewServeMux()
	mux.Handle("/admin/flows/", console.New(node.Client()))
	s := &site{t, node.Client().InTaskHub("shop"), mux}

	for page, query := range map[string]string{"instance": "id=instance", "instances": "waits-for=code"} {
		id := history.InstanceID(page)
		_, err := s.client.Start(ctx, order.Name(), []byte(`""`), client.WithID(id))
		must(err)
		for in := (client.Instance{}); in.Parked == ""; {
			in, err = s.client.Status(ctx, id)
			must(err)
		}
		s.expect(s.ask(page+"?hub=shop&"+query, nil), http.StatusOK, "Let fail")
		s.expect(s.ask("act", s.dialog(query+"&action=let-fail", "sagas undo")), http.StatusSeeOther, "")
		if in, err := s.client.Wait(ctx, id); err != nil || in.Status != history.Failed {
			t.Fatalf("%s is %v: %v", id, in.Status, err)
		}
	}

	await := func(ok func(history.EntityDetail) bool) {
		for e := (history.EntityDetail{}); !ok(e); {
			e, err = s.client.DescribeEntity(ctx, "@jammed@a")
			must(err)
		}
	}
	must(s.client.SignalEntity(ctx, "@jammed@a", jammed.Name(), []byte("1")))
	await(func(e history.EntityDetail) bool { return e.Parked != "" })
	s.expect(s.ask("entity?hub=shop&id=@jammed@a", nil), http.StatusOK, "Let fail")
	s.expect(s.ask("act", s.dialog("id=@jammed@a&action=let-fail", "state stays as it is")), http.StatusSeeOther, "")
	await(func(e history.EntityDetail) bool { return e.FailedCount == 1 })
}
