//go:build long

package httpapi_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	table "github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/filled"
)

var (
	counter  = reprise.NewOrchestrator[int, int]("counter")
	count    = reprise.NewQuery[reprise.None, int]("count")
	add      = reprise.NewUpdate[int, int]("add")
	outside  = reprise.NewActivity[reprise.None, string]("outside")
	delegate = reprise.NewOrchestrator[reprise.None, string]("delegate")
)

// startWithCounter starts a node that also has code for queries and updates, and an activity that hands its token out.
func startWithCounter(t *testing.T) (_ apiClient, tokens <-chan string) {
	r, handed := registry(new(sync.Map)), make(chan string, 8)
	reprise.Bind(r, counter, func(o *reprise.Orchestration, n int) (int, error) {
		count.Handle(o, func(reprise.None) (int, error) { return n, nil })
		add.Handle(o, func(more int) (int, error) {
			if more < 0 {
				return 0, errors.New("it only rises")
			}
			n += more
			return n, nil
		})
		_, err := open.Await(o)
		return n, err
	})
	reprise.Bind(r, outside, func(ctx context.Context, _ reprise.None) (string, error) {
		handed <- reprise.Attempt(ctx).Token()
		return "", reprise.ErrPending
	})
	reprise.Bind(r, delegate, func(o *reprise.Orchestration, _ reprise.None) (string, error) { return outside.Call(o, reprise.None{}) })
	return start(t, config(t, "n1"), r), handed
}

// post returns the request for "OPERATION BODY".
func (a apiClient) post(call string) string {
	return "POST http://" + a.node.HTTPAddr() + httpapi.OperationsPath + "/" + call
}

// op calls an operation, and checks its answer, also against the description.
func (a apiClient) op(call string, status int, body string, headers ...string) reply {
	a.t.Helper()
	got := a.want(a.post(call), status, body, headers...)
	httpapi.CheckAnswer(a.t, regexp.MustCompile(`^\w*`).FindString(call), got.status, got.body)
	return got
}

func TestQueryUpdateWhyAndCancel(t *testing.T) {
	t.Parallel()
	a, _ := startWithCounter(t)
	a.op(`Start {"instanceId":"c","name":"counter","input":40,"tags":{"shop":"oslo"}}`, 200, `{"instanceId":"c","executionId":"…","started":true}`)
	a.op(`Query {"instanceId":"c","name":"count"}`, 200, `{"result":40}`)
	a.op(`Query {"instanceId":"c","name":"other"}`, 400, `{"code":"no-handler",…`)
	for range 2 {
		a.op(`Update {"instanceId":"c","name":"add","input":2}`, 200, `{"result":42}`, "Idempotency-Key: first")
	}
	a.op(`Update {"instanceId":"c","name":"add","input":2,"messageId":"first"}`, 200, `{"result":42}`)
	a.op(`Update {"instanceId":"c","name":"add","input":2,"messageId":"other"}`, 400, `…two message IDs…`, "Idempotency-Key: first")
	a.op(`Update {"instanceId":"c","name":"add","input":-1}`, 200, `{"failure":{…"message":"it only rises"…`)
	a.op(`Query {"instanceId":"c","name":"count"}`, 200, `{"result":42}`, "Reprise-Dispensable: true")
	a.op(`Update {"instanceId":"c","name":"other"}`, 400, `{"code":"no-handler",…`)
	a.op(`Why {"instanceId":"c"}`, 200, `…open…`)
	a.op(`GetInstance {"instanceId":"c"}`, 200, `…"status":"Running"…"input":40…`)
	if got := a.op(`GetInstance?payloads=false {"instanceId":"c"}`, 200, `…"tags":{"shop":"oslo"}…`); strings.Contains(got.body, `"input"`) {
		t.Errorf("without payloads: %s", got.body)
	}
	a.op(`ListInstances {"filter":{"tags":{"shop":"oslo"}}}`, 200, `{"instances":[{"instanceId":"c",…`)

	a.op(`Cancel {"instanceId":"c"}`, 400, `…Reprise-Request-Id…`, "Idempotency-Key: k")
	a.op(`Cancel {"instanceId":"c"}`, 409, `{"code":"replaced",…`, "Reprise-Execution: another")
	a.op(`Cancel {"instanceId":"c","reason":"enough"}`, 200, `{}`)
	a.op(`Wait {"instanceId":"c"}`, 200, `…"status":"Canceled"…`)
	a.op(`Update {"instanceId":"c","name":"add","input":1}`, 410, `{"code":"ended",…`)
	a.op(`Update {"instanceId":"d","name":"add","input":1,"start":{"name":"counter","input":6}}`, 200, `{"result":7}`)
}

func TestStartsAndEvents(t *testing.T) {
	t.Parallel()
	a, _ := startWithCounter(t)
	const hello = `Start {"instanceId":"s","name":"shout","input":"a"`
	a.op(hello+`}`, 200, `…"started":true}`)
	a.op(`Wait {"instanceId":"s"}`, 200, `…"output":"A"…`)
	a.op(hello+`}`, 409, `{"code":"exists",…`)
	a.op(hello+`,"once":true}`, 200, `…"started":false}`)
	a.op(`Start {"instanceId":"s","name":"shout","input":"b","once":true}`, 409, `{"code":"other-input",…`)
	a.op(`Start {"instanceId":"s","name":"gate","once":true}`, 409, `{"code":"other-orchestrator",…`)
	a.op(`GetHistory {"instanceId":"s"}`, 200, `…"type":"TaskScheduled","input":"a","fields":{"name":"upper"}}…"type":"TaskCompleted","result":"A",…`)
	if got := a.op(`GetHistory?payloads=false {"instanceId":"s"}`, 200, `…TaskCompleted…`); strings.Contains(strings.ToLower(got.body), `"a"`) {
		t.Errorf("without payloads: %s", got.body)
	}
	a.op(hello+`,"replaceExisting":["Completed"]}`, 200, `…"started":true}`)

	a.op(`Start {"instanceId":"q","name":"gate","version":"","delay":"7d","timeout":"1h","queue":"line","queueKey":"k","queueLimits":{"perKey":1}}`, 200, `…`)
	a.op(`GetInstance {"instanceId":"q"}`, 200, `…"status":"Pending"…"scheduledStart":TIME,"queue":"line","queueKey":"k"…"deadline":TIME…`)
	for request, why := range map[string]string{
		`{"name":"gate","once":true}`: "ID is empty", `{"name":"gate","queueKey":"k"}`: "need queue", `{}`: "name", `{"name":"gate","tag":{}}`: "unknown field",
		`{"name":"gate","tags":{"reprise.qeue":"q"}}`: "is unknown", `{"name":"gate","timeout":"-1s"}`: "", `{"name":"gate","instanceId":"@a@b"}`: "", `[`: "",
	} {
		a.op("Start "+request, 400, `{"code":"invalid","message":"…`+why+`…"}`)
	}
	a.op(`Start?task_hub=x {"name":"gate"}`, 400, `…unknown…`)
	a.op(`Start?taskHub= {"name":"gate"}`, 400, `…`)
	a.op(`Start?taskHub=reprise.jobs {"name":"gate"}`, 400, `…belongs to the cluster…`)
	a.op(`FreezeCluster?taskHub=x`, 400, `…unknown…`)
	a.op(`Why {"instanceId":"`+strings.Repeat("x", 1<<20)+`"}`, 413, `{"code":"too-large",…`)
	a.want(a.post("Begin"), 404, `{"code":"no-route",…`)
	a.want("GET"+strings.TrimPrefix(a.post("Start"), "POST"), 404, `{"code":"no-route",…`)
	for _, header := range []string{"Origin: http://evil.example", "Sec-Fetch-Site: cross-site", "Host: evil.example"} {
		a.op(`Start {"name":"gate"}`, 403, `{"code":"denied",…`, header)
	}

	a.op(`RaiseEvent {"instanceId":"g","name":"open"}`, 404, `{"code":"not-found","message":"raise event \"g\": …`)
	const event = `RaiseEvent {"instanceId":"g","name":"open","input":"x","start":{"name":"gate"}`
	a.op(event+`,"messageId":"1"}`, 200, `…"started":true}`)
	a.op(`Wait {"instanceId":"g"}`, 200, `…"output":"x"…`)
	a.op(event+`,"messageId":"1"}`, 200, `…`)
	a.op(event+`}`, 410, `…replaceExisting…`)
}

func TestMistakesAreRefused(t *testing.T) {
	t.Parallel()
	a, _ := startWithCounter(t)
	a.op(`Start {"instanceId":"a","name":"gaet"}`, 400, `{"code":"unbound",…check the name…`)
	a.op(`RaiseEvent {"instanceId":"a","name":"open","start":{"name":"Gate"}}`, 400, `{"code":"unbound",…is spelled \"gate\"…`)
	a.op(`GetInstance {"instanceId":"a"}`, 404, `…`)
	a.op(`CreateSchedule {"schedule":"s","spec":{"every":"1h","target":{"orchestration":"gate","inptu":1}}}`, 400, `…inptu…`)
	a.op(`ChangeLimiter {"limiter":"l","hold":true,"holdFor":1800}`, 400, `…nanoseconds…`)
}

func TestRepeatedChangesTakeEffectOnce(t *testing.T) {
	t.Parallel()
	a, _ := startWithCounter(t)
	sentAt := func(at time.Time) []string {
		return []string{"Reprise-Request-Id: r1", fmt.Sprint("Reprise-Request-Time: ", at.UnixNano())}
	}
	for _, headers := range [][]string{sentAt(time.Now()), {"Idempotency-Key: k"}} {
		first := a.op(`Start {"name":"gate"}`, 200, `…"started":true}`, headers...)
		a.op(`Start {"name":"gate"}`, 200, first.body, headers...)
		for range 2 {
			a.op(`SignalEntity {"entityId":"@note@n","operation":"write","input":"s"}`, 200, `{}`, headers...)
		}
	}
	a.op(`CountInstances`, 200, `{"groups":{"":2}}`)
	for range 2 {
		a.op(`CallEntity {"entityId":"@note@n","operation":"write","input":"c","messageId":"m"}`, 200, `{"result":"ssc"}`)
	}
	a.op(`GetEntity {"entityId":"@note@n"}`, 200, `{"entityId":"@note@n","exists":true,"state":"ssc","modified":TIME}`)
	a.op(`ListEntities {"prefix":"Note","payloads":true}`, 200, `{"entities":[{"entityId":"@note@n",…"ssc"…`)

	a.op(`Start {"name":"gate"}`, 400, `…reprise-request-time…`, "Reprise-Request-Id: r2")
	if old := a.op(`Start {"name":"gate"}`, 503, `{"code":"request-expired",…`, sentAt(time.Now().Add(-time.Hour))...); old.header.Get("Reprise-Partition-Time") == "" {
		t.Errorf("the refusal lacks the partition's time: %v", old.header)
	}
}

func TestActivitiesEndByTheirTokens(t *testing.T) {
	t.Parallel()
	a, tokens := startWithCounter(t)
	a.op(`Start {"instanceId":"good","name":"delegate"}`, 200, `…`)
	done := fmt.Sprintf(`{"token":%q,"result":"signed"}`, <-tokens)
	a.op("CompleteActivity?taskHub=other "+done, 400, `…the token is of task hub…`)
	a.op("CompleteActivity "+done, 200, `{}`)
	a.op(`Wait {"instanceId":"good"}`, 200, `…"output":"signed"…`)
	a.op("CompleteActivity "+done, 410, `{"code":"stale",…`)

	a.op(`Start {"instanceId":"bad","name":"delegate"}`, 200, `…`)
	fail := fmt.Sprintf(`FailActivity {"token":%q,"failure":`, <-tokens)
	for _, bad := range []string{`null`, `{"inner":[{"inner":[null]}]}`, `{"extra":"/w=="}`} {
		a.op(fail+bad+`}`, 400, `{"code":"invalid",…`)
	}
	a.op(fail+`{"message":"no ink","nonRetriable":true}}`, 200, `{}`)
	a.op(`Wait {"instanceId":"bad"}`, 200, `…"status":"Failed"…no ink…`)
	a.op(`GetHistory {"instanceId":"bad"}`, 200, `…"type":"TaskFailed","failure":{…no ink…`)
}

func TestHistoryComesInPages(t *testing.T) {
	t.Parallel()
	a, _ := startWithCounter(t)
	a.op(`Start {"instanceId":"long","name":"parent","input":"`+strings.Repeat("x", 700<<10)+`"}`, 200, `…`)
	a.op(`Wait?payloads=false {"instanceId":"long"}`, 200, `…Completed…`)
	var events []table.HistoryEvent
	pages := 0
	for cursor := ""; pages == 0 || cursor != ""; pages++ {
		var page table.HistoryEvents
		if err := json.Unmarshal([]byte(a.do(a.post(`GetHistory {"instanceId":"long","cursor":"`+cursor+`"}`)).body), &page); err != nil {
			t.Fatal(err)
		}
		events, cursor = append(events, page.Events...), page.Cursor
	}
	if n := len(events); pages < 2 || events[n-1].Position != int64(n) || events[n-1].Type != history.KindExecutionCompleted.String() {
		t.Errorf("%d events on %d pages", n, pages)
	}
}

// Each read that needs no field answers as the description says.
func TestReadsFitTheDescription(t *testing.T) {
	t.Parallel()
	a, _ := startWithCounter(t)
	a.op(`Start {"instanceId":"i","name":"parent","input":"bad"}`, 200, `…`)
	a.op(`Wait {"instanceId":"i","untilBegun":true}`, 200, `…`)
	answered := 0
	for _, op := range table.Operations() {
		for _, body := range []string{`{}`, `{"instanceId":"i"}`} {
			if op.Effect == table.Reads && !op.Waits {
				got := a.do(a.post(op.Name + " " + body))
				if httpapi.CheckAnswer(t, op.Name, got.status, got.body); got.status == http.StatusOK {
					answered++
				} else if got.status >= 500 {
					t.Errorf("%s %s: %d %s", op.Name, body, got.status, got.body)
				}
			}
		}
	}
	if answered < 15 {
		t.Errorf("only %d reads were answered", answered)
	}
}

// HTTP has no Go client that checks a request first. So each handler gets one that is empty, and one that has every field.
func TestOddRequestsAreNoFaultOfTheNode(t *testing.T) {
	t.Parallel()
	a, _ := startWithCounter(t)
	a.op(`Start {"instanceId":"text","name":"gate"}`, 200, `…`)
	for _, op := range table.Operations() {
		if op.Need.Where != table.InHub || op.Waits {
			continue
		}
		for _, body := range []string{`{}`, `null`, string(must(table.Encode(filled.Value(t, op.Request))))} {
			got := a.do(a.post(op.Name + " " + body))
			if httpapi.CheckAnswer(t, op.Name, got.status, got.body); got.status >= 500 {
				t.Errorf("%s %s: %d %s", op.Name, body, got.status, got.body)
			}
		}
	}
}

func TestOperationsHaveRolesAndAudit(t *testing.T) {
	t.Parallel()
	cfg := config(t, "n1")
	cfg.AccessFile = filepath.Join(t.TempDir(), "access.yaml")
	file, bearer := "callers:\n", map[string]string{}
	for _, role := range []string{"read", "operate"} {
		token, hash := access.NewToken()
		file, bearer[role] = file+fmt.Sprintf("- {name: %s, token: %q, roles: {default: %[1]s}}\n", role, hash), "Authorization: Bearer "+token
	}
	if err := os.WriteFile(cfg.AccessFile, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	a := start(t, cfg, registry(new(sync.Map)))
	a.want("GET"+strings.TrimPrefix(a.post("openapi.json"), "POST"), 200, `…"openapi":"3.1.0"…`)
	const begin = `Start {"instanceId":"g","name":"gate","input":"secret"}`
	a.op(begin, 401, `{"code":"unauthenticated",…`)
	a.op(begin, 403, `…role operate…`, bearer["read"])
	a.op(`Start [`, 403, `…role operate…`, bearer["read"])
	a.op(begin, 200, `…`, bearer["operate"])
	a.op(`GetInstance {"instanceId":"g"}`, 200, `…`, bearer["read"])
	a.op(`GetInstance?taskHub=other {"instanceId":"g"}`, 403, `…`, bearer["read"])
	a.op(`DrainNode {"node":"n1"}`, 403, `…`, bearer["operate"])
	a.op(`BackfillSchedule {"schedule":"s"}`, 403, `…`, bearer["read"])
	if got := a.do(a.post(`BackfillSchedule {"schedule":"s","dryRun":true}`), bearer["read"]); got.status == http.StatusForbidden {
		t.Errorf("a dry run needs only the role read: %s", got.body)
	}

	var got []string
	for line := range strings.Lines(string(must(os.ReadFile(filepath.Join(cfg.DataDir, "audit.log"))))) {
		var r access.Record
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprint(r.Caller, " ", r.Call, " ", r.TaskHub, "/", r.Instance, " ", r.Result, " ", r.Change))
	}
	for _, want := range []string{`read POST /api/v1/Start default/g denied {"name":"gate"}`, `operate POST /api/v1/Start default/g ok {"name":"gate"}`} {
		if !slices.Contains(got, want) {
			t.Errorf("the audit log lacks %s:\n%s", want, strings.Join(got, "\n"))
		}
	}

	var wait sync.WaitGroup // the update gets no reply, because the run is suspended
	a.op(`Suspend {"instanceId":"g"}`, 200, `{}`, bearer["operate"])
	wait.Go(func() {
		a.op(`Update {"instanceId":"g","name":"any"}`, 503, `{"code":"stopping",…`, bearer["operate"])
	})
	a.poll(a.post(`GetInstance?code=`+strings.TrimPrefix(bearer["read"], "Authorization: Bearer ")+` {"instanceId":"g"}`), 200, `…"untaken"…`)
	a.node.HTTPAPI().(*httpapi.Handler).Stop(t.Context())
	wait.Wait()
}

// testTagsAtOtherLeaders needs several nodes. A repeated request must not take back a later change.
func testTagsAtOtherLeaders(a apiClient) {
	first := []string{"Reprise-Request-Id: first", fmt.Sprint("Reprise-Request-Time: ", time.Now().UnixNano())}
	for i := range 8 {
		id := fmt.Sprintf(`?taskHub=tagged {"instanceId":"t%d",`, i)
		a.op("Start"+id+`"name":"gate"}`, 200, `…`)
		a.op("Tag"+id+`"set":{"n":"1"}}`, 200, `{}`, first...)
		a.op("Tag"+id+`"set":{"n":"2"}}`, 200, `{}`)
		a.op("Tag"+id+`"set":{"n":"1"}}`, 200, `{}`, first...)
	}
	a.op(`CountInstances?taskHub=tagged {"filter":{"tags":{"n":"2"}}}`, 200, `{"groups":{"":8}}`)
}

func TestRepeatedRestartStartsOneCopy(t *testing.T) {
	t.Parallel()
	a, _ := startWithCounter(t)
	a.want("POST /orchestrators/gate/s", 202, "…")
	a.want("POST /instances/s/terminate", 202, "")
	a.poll("GET /instances/s", 200, `…"Terminated"…`)
	a.want("POST /instances/s/restart", 202, "…")
	a.want("POST /instances/s/restart", 400, "…restarted or forked before…")
	identity := []string{"Reprise-Request-Id: r1", fmt.Sprint("Reprise-Request-Time: ", time.Now().UnixNano())}
	first := a.want("POST /instances/s/restart?allowRepeats=true", 202, "…", identity...)
	a.want("POST /instances/s/restart?allowRepeats=true", 202, first.body, identity...)
	a.op(`CountInstances`, 200, `{"groups":{"":3}}`)
	a.want("POST /instances/s/restart?allowRepeats=true", 202, "…")
	a.want("POST /instances/s/restart?allowRepeats=true", 202, "…")
	a.op(`CountInstances`, 200, `{"groups":{"":5}}`)
}
