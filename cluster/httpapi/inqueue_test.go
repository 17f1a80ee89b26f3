//go:build long

package httpapi_test

import (
	"sync"
	"testing"

	"github.com/reprise-run/reprise"
)

func TestStartInQueue(t *testing.T) {
	t.Parallel()
	r := registry(new(sync.Map))
	reprise.DeclareQueue(r, reprise.NewQueue("runs", reprise.PerKey(1), reprise.MaxWaiting(1)))
	a := start(t, config(t, "n1"), r)
	a.want("POST /orchestrators/gate/first?queue=runs&queueKey=acme", 202, "…")
	a.want("POST /orchestrators/gate/second?queue=runs&queueKey=acme", 202, "…")
	if got := a.want("POST /orchestrators/gate/third?queue=runs&queueKey=acme", 429, `…"queue-full"}`); got.header.Get("Retry-After") == "" {
		t.Error("the answer does not say when to try again")
	}
	a.want(`POST /orchestrators/shout?queue=runs&queueKey=other&timeout=60 "free"`, 200, `"FREE"`)
	a.want("POST /orchestrators/gate/third?queue=misspelt", 400, `…"no-queue"}`)
	for _, wrong := range []string{"queue=", "queueKey=acme", "queue=runs&queueKey=%0A"} {
		a.want("POST /orchestrators/gate/third?"+wrong, 400, `…"invalid"}`)
	}
	a.want("GET /instances/third", 404, "…")
	a.want("GET /instances/second", 202, `…"Pending"…`)
	a.want(`POST /instances/first/raiseEvent/open "now"`, 202, "")
	a.poll("GET /instances/second", 202, `…"Running"…`)
}
