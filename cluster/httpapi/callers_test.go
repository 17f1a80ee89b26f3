//go:build long

package httpapi_test

import (
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
)

func testCaseOfNames(a apiClient) {
	a.want(`POST /orchestrators/SHOUT/loud?taskHub=case&timeout=60 "a"`, 200, `"A"`)
	a.want("GET /instances/loud?taskHub=case", 200, `{"name":"shout",…`)
	a.want("POST /orchestrators/Only-N3?taskHub=case&timeout=60 0", 200, "1") // another node binds it
}

func testProxies(a apiClient) {
	const at = "https://shop.example/flows" + httpapi.Path + "/instances/p?taskHub=proxies"
	proxy := []string{"X-Forwarded-Host: shop.example, inner:8080", "X-Forwarded-Proto: https", "X-Forwarded-Prefix: /flows"}
	for _, got := range []reply{
		a.want("POST /orchestrators/gate/p?taskHub=proxies", 202, `…"statusQueryGetUri":"`+at+`"…`, proxy...),
		a.want("GET /instances/p?taskHub=proxies", 202, "…", proxy...),
	} {
		if got.header.Get("Location") != at || got.header.Get("Cache-Control") != "no-store" || got.header.Get("Vary") != "*" {
			a.t.Errorf("the headers are %v", got.header)
		}
	}
	// The next caller gets its own links, for the same instance too.
	own := a.base() + "/instances/p?taskHub=proxies"
	if got := a.want("GET "+own, 202, "…").header.Get("Location"); got != own {
		a.t.Errorf("the link is %s, want %s", got, own)
	}
	a.want("POST /instances/p/restart?allowRepeats=true&taskHub=proxies", 202, `…"statusQueryGetUri":"`+a.base()+`/instances/…`)
	// The header does not decide who gets in.
	a.want("GET /instances", 403, "…", "Host: evil.example", "X-Forwarded-Host: localhost")
}

func testCharsets(a apiClient) {
	a.want("POST /orchestrators/shout?taskHub=text&timeout=60 \xff\xfe\"\x00\xfc\x00\"\x00\r\x00\n\x00", 200, `"Ü"`)
	a.want("POST /orchestrators/gate/g?taskHub=text \ufeff", 202, "…")
	a.want("POST /instances/g/raiseEvent/open?taskHub=text \"Z\xfcrich\"", 400, "…line 1, column 3: not UTF-8…charset…")
	a.want("POST /instances/g/raiseEvent/open?taskHub=text \"Z\xfcrich\"", 202, "", "Content-Type: application/json; charset=ISO-8859-1")
	a.poll("GET /instances/g?taskHub=text", 200, `…"input":null…"output":"Zürich"…`)
	a.want("POST /entities/note/k?taskHub=text&op=write \ufeffa", 202, "", "Content-Type: text/plain")
	a.want("POST /entities/note/k?taskHub=text&op=write `O", 202, "", "Content-Type: text/plain; charset=utf-16")
	a.poll("GET /entities/note/k?taskHub=text", 200, `"a你"`)
}

// Go code cannot bind the empty name. So the operation fails at once, and the next one does not wait.
func testUnnamedSignal(a apiClient) {
	a.want(`POST /entities/note/k?taskHub=unnamed "a"`, 202, "")
	a.want(`POST /entities/note/k?taskHub=unnamed&op=write "b"`, 202, "")
	a.poll("GET /entities/note/k?taskHub=unnamed", 200, `"b"`)
	e := must(a.node.Runs().FailedSignals(a.t.Context(), manage.FailedSignalsQuery{Hub: "unnamed"}))
	if len(e.Signals) != 1 || e.Signals[0].Operation != "" || !strings.Contains(e.Signals[0].Failure.Message, "no such operation") {
		a.t.Errorf("the failed signals are %+v", e.Signals)
	}
	a.want("GET /unhandled?taskHub=unnamed&instanceId=@Note@k", 200, `[{"kind":"signal","instanceId":"@note@k","time":TIME,"input":"a",…no such operation…`)
	a.want("GET /unhandled?taskHub=unnamed&kind=check,unread,event", 200, "[]")
	a.want("GET /unhandled?taskHub=unnamed&kind=signals", 400, "…no kind…")
	a.want("DELETE /unhandled?taskHub=unnamed&instanceId=@note@k", 400, "…until…")
	a.want("DELETE /unhandled?taskHub=unnamed&instanceId=@note@k&until=2001-01-01", 204, "")
	a.want("GET /unhandled?taskHub=unnamed", 200, `[{"kind":"signal"…`)
	a.want("DELETE /unhandled?taskHub=unnamed&instanceId=@note@k&until=2200-01-01", 204, "")
	a.want("GET /unhandled?taskHub=unnamed", 200, "[]")
}

func testTraceHeaders(a apiClient) {
	want := history.Trace{Parent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", State: "a=1,b=2,c=3"}
	a.want(`POST /orchestrators/shout/t?taskHub=traces&timeout=60 "a"`, 200, `"A"`,
		"traceparent: "+want.Parent, "tracestate: ", "tracestate: a=1, b=2", "TraceState: c=3", "tracestate: c=3")
	page := must(a.node.Runs().History(a.t.Context(), api.HistoryRequest{Instance: api.InstanceRef{Hub: "traces", ID: "t"}}))
	var got history.Trace
	for _, e := range page.Events {
		if started, ok := e.Body.(*history.ExecutionStarted); ok {
			got = started.Trace
		}
	}
	if got != want {
		a.t.Errorf("the trace is %v, want %v", got, want)
	}
}
