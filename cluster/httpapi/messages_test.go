//go:build long

package httpapi_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-run/reprise"
)

func TestStartOnce(t *testing.T) {
	t.Parallel()
	r := registry(new(sync.Map))
	reprise.Bind(r, reprise.NewOrchestrator[int, int]("refund"), func(_ *reprise.Orchestration, n int) (int, error) { return n, nil })
	a := start(t, config(t, "n1"), r)
	const refund = "POST /startOnce/refund/r?timeout=60"
	a.want(refund+" 1", 200, "1")
	a.want(refund+" 1.0", 200, "1")
	a.want(refund+" 2", 409, `…"other-input"}`)
	a.want(refund+"&replaceExisting=true 3", 400, `…statuses…"invalid"}`)
	a.want(refund+"&replaceExisting=Completed 3", 200, "3")
	a.want("POST /startOnce/gate/r", 409, `…refund…"other-orchestrator"}`)
	a.want("POST /startOnce/gate/r/raiseEvent/open?replaceExisting=Completed 1", 409, `…"other-orchestrator"}`)
	a.want("POST /startOnce/gate/g/raiseEvent/open 1", 202, "…")
	a.want("POST /startOnce/refund/ 1", 404, `…"no-route"}`)
	a.want(refund+"&replaceExisting=maybe 1", 400, `…"invalid"}`)
}

func TestStartAndRaiseWithKeys(t *testing.T) {
	t.Parallel()
	a := start(t, config(t, "n1"), registry(new(sync.Map)))
	const send = "POST /orchestrators/GATE/g/raiseEvent/open?timeout=60"
	a.want(send+`&input=%22in%22 "one"`, 200, `"one"`, "Idempotency-Key: 1")
	a.want("GET /instances/g", 200, `…"input":"in"…`)
	a.want(send+`&replaceExisting=Completed "again"`, 200, `"one"`, `Idempotency-Key: "1"`)
	a.want(`POST /instances/g/raiseEvent/open "again"`, 202, "", "Idempotency-Key: 1")
	a.want(send+` "two"`, 410, `…"ended"}`)
	a.want(send+`&input=in "two"`, 400, `…"invalid"}`)
	a.want(send+`&replaceExisting=Completed "two"`, 200, `"two"`)
	a.want(send+` "again"`, 202, "…", "Idempotency-Key: 1") // its output is gone
	a.want(send+`&replaceExisting=Running "three"`, 400, `…"invalid"}`)
	a.want(send+`&replaceExisting=done "three"`, 400, `…"invalid"}`)
	a.want(send+`&replaceExisting=Completed "fail"`, 200, `…Failed…`)
	a.want(send+`&replaceExisting=Completed "four"`, 410, `…rewind…`)
	a.want(send+`&replaceExisting=Completed,Failed "four"`, 200, `"four"`)

	a.want(`POST /orchestrators/GATE/left/raiseEvent/other "five"`, 202, "…")
	a.want(`POST /instances/left/terminate`, 202, "")
	a.want("GET /instances/left", 200, `…"untaken":[{"name":"other",…`)

	for _, key := range []string{"a", "a", "b"} {
		a.want(`POST /entities/note/k?op=write "`+key+`"`, 202, "", "Idempotency-Key: "+key)
	}
	a.poll("GET /entities/note/k", 200, `"ab"`)
	for mark, key := range []string{`""`, "\xff", strings.Repeat("k", 2000), "last"} {
		for range 2 {
			a.want(fmt.Sprintf(`POST /entities/note/odd?op=write "%d"`, mark), 202, "", "Idempotency-Key: "+key)
		}
	}
	a.poll("GET /entities/note/odd", 200, `"00123"`)
}
