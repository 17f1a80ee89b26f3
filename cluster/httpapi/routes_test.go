//go:build long

package httpapi_test

import (
	"net/http"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/history"
)

func testLinks(a apiClient) {
	at := a.base() + "/instances/a%20b"
	got := a.want(`POST /orchestrators/gate/a%20b?TASKHUB=links&timeout=0.001&pollingInterval=1 "in"`, 202, strings.ReplaceAll(
		`{"id":"a b","statusQueryGetUri":"@?taskHub=links","sendEventPostUri":"@/raiseEvent/{eventName}?taskHub=links",`+
			`"terminatePostUri":"@/terminate?reason={text}&taskHub=links","purgeHistoryDeleteUri":"@?taskHub=links",`+
			`"restartPostUri":"@/restart?taskHub=links","suspendPostUri":"@/suspend?reason={text}&taskHub=links",`+
			`"resumePostUri":"@/resume?reason={text}&taskHub=links"}`, "@", at))
	status := got.header.Get("Location")
	a.poll("GET "+status, 202, `{"name":"gate","instanceId":"a b","runtimeStatus":"Running","input":"in","customStatus":[1],"output":null,"createdTime":TIME,"lastUpdatedTime":TIME}`)
	status += "&showInput=False&connection=Storage"
	again := a.want("GET "+status, 202, `…"input":null…`)
	if got.header.Get("Retry-After") != "10" || again.header.Get("Retry-After") != "5" || again.header.Get("Location") != status {
		a.t.Errorf("headers are %v and %v", got.header, again.header)
	}
	a.want("GET "+at, 404, `…task hub \"default\"…`)
	a.want("POST "+at+`/RAISEEVENT/open/?taskHub=links "out"`, 202, "")
	a.poll("GET "+status, 200, `…"Completed"…"output":"out"…`)

	old := "http://" + a.node.HTTPAddr() + strings.ToLower(httpapi.PathV1)
	a.want("POST "+old+"/orchestrators/gate", 202, "…"+old+"/instances/…")
}

func testSteer(a apiClient) {
	a.want(`POST /orchestrators/gate/s "in"`, 202, "…")
	a.want("POST /orchestrators/gate/s", 409, `…"exists"}`)
	a.want("POST /instances/s/suspend?reason=lunch", 202, "")
	a.want("GET /instances/s", 202, `…"Suspended"…`)
	a.want("POST /instances/s/resume?reason=back", 202, "")
	a.poll("GET /instances/s", 202, `…"Running"…`)
	a.want("POST /instances/s/rewind", 400, "…has not failed…")
	a.want("POST /instances/s/restart", 400, "…has not ended…allowRepeats=true…")
	a.want("POST /instances/s/restart?allowRepeats=true&restartWithNewInstanceId=false", 409, `…"not-ended"}`)
	copied := a.want("POST /instances/s/restart?allowRepeats=true", 202, "…").header.Get("Location")
	a.want("DELETE /instances/s", 409, `…"not-ended"}`)
	a.want("POST /instances/s/terminate?reason=42", 202, "")
	a.want("GET /instances/s?showHistory=true", 200, `…"Terminated"…"output":"42"…"Reason":"lunch"…"Reason":"back"…`)
	a.want("GET "+copied, 202, `…"input":"in"…`)
	for _, operation := range []string{"terminate", "suspend", "resume", "rewind", "raiseEvent/open"} {
		a.want("POST /instances/s/"+operation, 410, `…"ended"}`)
		a.want("POST /instances/none/"+operation, 404, `…"not-found"}`)
	}
	a.want("DELETE /instances/s", 200, `{"instancesDeleted":1}`)
	a.want("DELETE /instances/s", 404, `…"not-found"}`)
	a.want("POST /instances/s/restart?allowRepeats=true", 400, "…no such instance…")
}

func testFailure(a apiClient) {
	const failed = `…"Failed"…"output":"…out of capitals"…`
	a.want(`POST /orchestrators/shout?timeout=60&returnInternalServerErrorOnFailure=true "too bad"`, 500, failed)
	a.want(`POST /orchestrators/shout/f?timeout=60 "bad"`, 200, failed)
	a.want("GET /instances/f?returnInternalServerErrorOnFailure=true", 500, failed)
	a.want("GET /instances/f?showHistory=true", 200, `…"TaskFailed"…"FunctionName":"upper","Input":"bad","Reason":"out of capitals","Details":…`)
	a.want("POST /instances/f/rewind?undone=again", 400, "…use redo or keep…")
	a.want("GET /instances/f/rewind", 200, `…"plan":{"guarded":true,…"name":"upper","before":"failed","failure":"out of capitals","plan":"run"…`)
	a.want("GET /instances/f/rewind?ignore=a&ignore=b,c", 200, `…"guarded":true,…"unused":[{"choice":"ignore","step":"a"},{"choice":"ignore","step":"b,c"}]…`)
	a.want("GET /instances/f/rewind?from=lower", 200, `{"refusal":…"objections":["from"]…`)
	for _, query := range []string{"from=lower", "from=", "from=0&from=1", "ignore=", "run-again=upper&keep-failure=upper"} {
		a.want("POST /instances/f/rewind?"+query, 400, "…")
	}
	a.want("POST /instances/f/rewind/guarded", 404, `…"no-route"}`)
	a.want("POST /instances/f/rewind?keep-failure=upper", 202, "")
	a.poll("GET /instances/f", 200, failed)
	a.want("POST /instances/f/rewind?reason=fixed&undone=redo", 202, "")
	a.poll("GET /instances/f?returnInternalServerErrorOnFailure=true", 200, `…"output":"BAD"…`)
	a.want("POST /instances/f/restart?allowRepeats=true&restartWithNewInstanceId=false&timeout=60", 200, `"BAD"`)
	a.want(`POST /orchestrators/shout/f "again"`, 409, `…"exists"}`)
	a.want(`POST /orchestrators/shout/f?replaceExisting=Failed "again"`, 409, `…"exists"}`)
	a.want(`POST /orchestrators/shout/f?replaceExisting=Completed&timeout=60 "again"`, 200, `"AGAIN"`)
}

func testHistory(a apiClient) {
	a.want(`POST /orchestrators/parent/h?timeout=60 "a"`, 200, `"A"`)
	const all = `…"historyEvents":[{"EventType":"ExecutionStarted","Timestamp":TIME,"FunctionName":"parent","Input":"a"},` +
		`{"EventType":"TimerCreated","Timestamp":TIME,"FireAt":TIME},{"EventType":"TimerFired","Timestamp":TIME,"FireAt":TIME},` +
		`{"EventType":"SubOrchestrationInstanceCompleted","Timestamp":TIME,"ScheduledTime":TIME,"FunctionName":"shout","Input":"a","Result":"A"},` +
		`{"EventType":"ExecutionCompleted","Timestamp":TIME,"OrchestrationStatus":"Completed","Result":"A"}]}`
	a.want("GET /instances/h?showHistory=true&showHistoryOutput=true", 200, all)
	a.want("GET /instances/h?showHistory=true&showInput=false", 200, strings.NewReplacer(`,"Input":"a"`, "", `,"Result":"A"`, "").Replace(all))
}

func testListsAndPurges(a apiClient) {
	for _, id := range []string{"a1", "a2", "b1"} {
		a.want("POST /orchestrators/shout/"+id+`?taskHub=lists&timeout=60 "x"`, 200, `"X"`)
	}
	a.want("POST /orchestrators/gate/a3?taskHub=lists", 202, "…")
	a.poll("GET /instances?taskHub=lists&runtimeStatus=Running", 200, `…"a3"…`)
	for query, want := range map[string]int{
		"": 4, "instanceIdPrefix=a": 3, "runtimeStatus=completed,Failed": 3, "runtimeStatus=Completed&runtimeStatus=Running": 4,
		"runtimeStatus=ContinuedAsNew": 0, "createdTimeFrom=0001-01-01T00:00:00&createdTimeTo=9999-12-31T23:59:59.9999999Z": 4,
		"createdTimeTo=2001-01-01T00:00:00+02:00": 0, "createdTimeFrom=2200-01-01": 0,
	} {
		if got := a.pages("GET /instances?taskHub=lists&top=1&" + query); got != want {
			a.t.Errorf("%q finds %d, want %d", query, got, want)
		}
	}
	a.want("GET /instances?taskHub=lists&instanceIdPrefix=b&showInput=false", 200, `…"input":null,"customStatus":null,"output":"X"…`)
	const purge = "DELETE /instances?taskHub=lists&createdTimeFrom=0001-01-01"
	for _, none := range []string{"&runtimeStatus=Running", "&runtimeStatus=Failed", "&createdTimeTo=0001-01-01"} {
		a.want(purge+none, 404, `…"not-found"}`)
	}
	a.want(purge+"&instanceIdPrefix=b", 200, `{"instancesDeleted":1}`)
	a.want(purge, 200, `{"instancesDeleted":2}`)
	a.want("GET /instances/a3?taskHub=lists", 202, "…")

	for _, total := range []string{"9", "10"} {
		c := a.node.Client().InTaskHub("lists")
		id := must(c.Start(a.t.Context(), "gate", nil, client.WithTags(map[string]string{"total": total})))
		a.want("POST /instances/"+string(id)+"/terminate?taskHub=lists", 202, "")
	}
	a.want("GET /search?taskHub=lists&where=total%3E9", 200, `…"tags":{"total":"10"}}]`)
	for _, ignored := range []string{"", "dashboard", "k=v"} { // not with want, which takes only described parameters
		got := must(http.Get(a.base() + "/instances?where=" + ignored))
		if got.Body.Close(); got.StatusCode != http.StatusOK {
			a.t.Errorf("a list with where=%s: %s", ignored, got.Status)
		}
	}
	a.want("GET /search?where=total", 400, "…no condition…")
	a.want(purge+"&where=total=9", 200, `{"instancesDeleted":1}`)
}

func testEntities(a apiClient) {
	a.want(`POST /entities/Note/K?op=write "a"`, 202, "")
	a.want(`POST /entities/note/K?op=write "b"`, 202, "", "Content-Type: text/plain")
	a.want(`POST /entities/note/$?op=write "c"`, 202, "")
	a.poll("GET /entities/note/K", 200, `"a\"b\""`)
	a.poll("GET /entities/note/$", 200, `"c"`)
	for query, want := range map[string]int{"?": 2, "/NOTE?": 2, "/not?": 0, "?lastOperationTimeTo=2001-01-01": 0, "?lastOperationTimeFrom=2200-01-01": 0} {
		if got := a.pages("GET /entities" + query + "&top=1"); got != want {
			a.t.Errorf("%q finds %d, want %d", query, got, want)
		}
	}
	a.want("DELETE /entities/note/K", 202, "")
	a.poll("GET /entities/note/K", 404, `…"not-found"}`)
	a.want("GET /entities", 200, `[{"entityId":{"name":"note","key":""},"lastOperationTime":TIME}]`)
	a.want("GET /entities?fetchState=true", 200, `…,"state":"c"}]`)
}

func testPayloads(a apiClient) {
	for id, c := range map[string]struct{ input, want string }{
		"text": {"a {", `"a {"`}, "bytes": {"\xff\x00", `{"base64":"/wA="}`}, "number": {"12345678901234567890", "12345678901234567890"},
	} {
		must(a.node.Runs().StartInstance(a.t.Context(), api.StartRequest{
			Instance: api.InstanceRef{Hub: history.DefaultTaskHub, ID: history.InstanceID(id)}, Execution: "e", Name: "absent",
			Input: history.Payload(c.input), Identity: api.RequestIdentity{ID: id, Sent: time.Now()},
		}))
		a.want("GET /instances/"+id+"?showHistory=true", 202, `…"Pending","input":`+c.want+`,…"historyEvents":[]}`)
	}
	a.want("POST /orchestrators/absent", 400, `…"unbound"}`) // instances that never ran prove nothing
}

func testMistakes(a apiClient) {
	for request, mentions := range map[string]string{
		"POST /orchestrators/gate {":                    "not JSON",
		"POST /orchestrators/gate \"\xff\"":             "UTF-8",
		"POST /orchestrators/gate/a%2Fb":                "instance ID",
		"POST /orchestrators/gate/m?timeout=NaN":        "timeout",
		"POST /orchestrators/gate/m?pollingInterval=-1": "pollingInterval",
		"POST /instances/m/raiseEvent/open {":           "not JSON",
		"POST /instances/m/raiseEvent/%ff":              "UTF-8",
		"POST /instances/m/suspend?reason=%ff":          "UTF-8",
		"POST /entities/note/m?op=write {":              "not JSON",
		"GET /entities/a@b/c":                           "no @",
		"GET /instances/m?showHistory=maybe":            "showHistory",
		"GET /instances?top=-1":                         "top",
		"GET /instances?taskHub=a;b":                    "malformed",
		"GET /instances?taskHub=reprise.jobs":           "belongs to the cluster",
		"GET /instances?runtimeStatus=Done":             "runtimeStatus",
		"DELETE /instances":                             "createdTimeFrom",
		"DELETE /instances?createdTimeTo=today":         "createdTimeTo",
	} {
		a.want(request, 400, `{"code":"invalid","message":"…`+mentions+`…","reason":"invalid"}`)
	}
	a.want("GET /instances/m", 404, "…")
	a.want("POST /instances/m/raiseEvent/open 1", 400, "…Content-Type…", "Content-Type: text/plain")
	a.want("GET /instances", 400, "…", "x-ms-continuation-token: ?")
	a.want("GET /entities", 400, "…", "x-ms-continuation-token: ?")
	a.want("POST /orchestrators/gate "+strings.Repeat("1", history.MaxPayloadBytes+1), 413, `…"too-large"}`, "Expect: 100-continue")
	for _, request := range []string{"GET /", "GET /instances/m/terminate", "PUT /instances", "POST /makeprimary/", "POST /instances//terminate"} {
		a.want(request, 404, `…"no-route"}`)
	}
}
