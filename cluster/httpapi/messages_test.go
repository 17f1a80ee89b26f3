package httpapi_test

import (
	"sync"
	"testing"
)

func TestStartAndRaiseWithKeys(t *testing.T) {
	t.Parallel()
	a := start(t, config(t, "n1"), registry(new(sync.Map)))
	const send = "POST /orchestrators/GATE/g/raiseEvent/open?timeout=60"
	a.want(send+`&input=%22in%22 "one"`, 200, `"one"`, "Idempotency-Key: 1")
	a.want("GET /instances/g", 200, `…"input":"in"…`)
	a.want(send+`&replaceExisting=true "again"`, 200, `"one"`, `Idempotency-Key: "1"`)
	a.want(`POST /instances/g/raiseEvent/open "again"`, 202, "", "Idempotency-Key: 1")
	a.want(send+` "two"`, 410, `…"ended"}`)
	a.want(send+`&input=in "two"`, 400, `…"invalid"}`)
	a.want(send+` "two"`, 400, `…"invalid"}`, `Idempotency-Key: ""`)
	a.want(send+`&replaceExisting=true "two"`, 200, `"two"`)
	a.want(send+` "again"`, 202, "…", "Idempotency-Key: 1") // its output is gone

	for _, key := range []string{"a", "a", "b"} {
		a.want(`POST /entities/note/k?op=write "`+key+`"`, 202, "", "Idempotency-Key: "+key)
	}
	a.poll("GET /entities/note/k", 200, `"ab"`)
}
