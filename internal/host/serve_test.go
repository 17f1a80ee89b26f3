//go:build long

package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/worker"
)

const workBinding = `{"activities": [{"name": "work"}]}`

func servingGuest(t *testing.T, bindings string) *scripted {
	t.Helper()
	s := startScripted(t, startEmptyNode(t, reprise.NewRegistry()), "")
	s.serve("", bindings)
	return s
}

func TestValuesPassAsTheyAre(t *testing.T) {
	s := servingGuest(t, workBinding)
	largest := `"` + strings.Repeat("x", history.MaxPayloadBytes-2) + `"`
	for id, value := range map[string]string{"none": "", "null": "null", "exact": `{"b":12345678901234567890,"a":1.0}`, "largest": largest} {
		result := s.job(id, "work", value)
		attempt := s.next("attempt")
		if string(attempt.body) != value || infoOf(attempt, "instanceId") != id {
			t.Errorf("%s: got %.100q with %v", id, attempt.body, attempt.Info)
		}
		s.answer(attempt, returnOf(value))
		result.gives(value)
	}
	if f := s.ask("start", `{"name": "activity:work"}`, "["+largest+"]").fails("invalid"); !slices.Contains(f.Codes, "reprise.too_large") {
		t.Errorf("got %+v", f)
	}
	result := s.job("larger", "work", "")
	s.answer(s.next("attempt"), returnOf("["+largest+"]"))
	if f := result.next("reply").Err; f == nil || !slices.Contains(f.Codes, "reprise.too_large") {
		t.Errorf("got %+v", f)
	}
}

func TestTroubleIsRetriedAndAnAnswerIsNot(t *testing.T) {
	key := "encrypt " + envelope.NewKey()
	node := startEmptyNode(t, reprise.NewRegistry())
	s := startScripted(t, node, key)
	s.serve("", workBinding)
	result := s.job("a", "work", `"secret"`)
	first := s.next("attempt")
	s.answer(first, frame{Op: "heartbeat", body: bodyOf("7")})
	missing := s.askIn(first, "raise", `{"id": "nobody", "name": "e"}`, "").fails("not-found")
	s.answer(first, frame{Op: "return", Err: missing}) // the code of a call is no answer
	second := s.next("attempt")
	if infoOf(second, "number") != 2.0 || infoOf(second, "progress") != 7.0 || infoOf(second, "key") != infoOf(first, "key") ||
		infoOf(second, "fence").(string) <= infoOf(first, "fence").(string) {
		t.Errorf("got %v after %v", second.Info, first.Info)
	}
	s.answer(second, frame{Op: "return", Err: &failure{Message: "no", Code: "card.declined", Data: bodyOf(`{"reason":"stolen"}`)}})
	if f := result.fails("card.declined"); string(f.Data) != `{"reason":"stolen"}` || f.Status != "Failed" {
		t.Errorf("got %+v", f)
	}
	if stored, err := node.Client().Status(t.Context(), "a"); err != nil || !stored.Input.Encrypted() {
		t.Errorf("the cluster has %q, %v", stored.Input, err)
	}
	for _, shown := range []string{s.ask("status", `{"id": "a"}`, "").value(), s.ask("do", `{"name": "GetInstance"}`, `{"instanceId": "a"}`).value()} {
		if !strings.Contains(shown, `"input":"secret"`) {
			t.Errorf("got %s", shown)
		}
	}
}

func TestGoCallsTheGuest(t *testing.T) {
	r, caller := reprise.NewRegistry(), reprise.NewOrchestrator[reprise.None, string]("caller")
	reprise.Bind(r, caller, func(o *reprise.Orchestration, _ reprise.None) (string, error) {
		_, err := reprise.NewActivity[int, int]("work").Call(o, 1)
		if why, ok := errors.AsType[*cardDeclined](err); ok && !errors.Is(err, reprise.ErrOutcomeUnknown) {
			return why.Reason, nil
		}
		return "", err
	})
	s := startScripted(t, startEmptyNode(t, r), "")
	s.serve("", workBinding)
	s.ask("start", `{"name": "caller", "id": "a"}`, "").value()
	s.answer(s.next("attempt"), frame{Op: "return", Err: &failure{Message: "no", Code: "card.declined", Data: bodyOf(`{"reason":"stolen"}`)}})
	s.ask("result", `{"id": "a"}`, "").gives(`"stolen"`)
}

func TestAnUnfitInputWaitsForOtherCode(t *testing.T) {
	s := servingGuest(t, workBinding)
	s.job("a", "work", "1")
	s.answer(s.next("attempt"), frame{Op: "return", Err: &failure{Message: "want a text", Unfit: true}})
	s.awaitText("Why", `{"instanceId": "a"}`, "want a text")
}

func TestAnAttemptHearsOfItsEndAndOfAStop(t *testing.T) {
	s := startScripted(t, startEmptyNode(t, reprise.NewRegistry()), "")
	serving, _ := s.serve("", workBinding)
	s.ask("serve", "", `{"bindings": `+workBinding+`}`).fails("invalid")
	canceled := s.job("a", "work", "")
	attempt := s.next("attempt")
	waits := s.askIn(attempt, "result", `{"id": "a"}`, "")
	s.ask("do", `{"name": "Cancel"}`, `{"instanceId": "a"}`).value()
	s.answer(attempt, frame{Op: "return", Err: s.next("abort").Err})
	waits.fails("canceled")
	if f := canceled.fails("reprise.canceled"); f.Status != "Canceled" {
		t.Errorf("got %+v", f)
	}
	s.askIn(attempt, "status", `{"id": "a"}`, "").fails("stale")

	result := s.job("b", "work", "")
	attempt = s.next("attempt")
	s.ask("stop", "", "").value()
	s.next("stopping")
	s.answer(attempt, returnOf("1"))
	serving.value()
	s.serve("", workBinding) // for the last turn of the job
	result.gives("1")
}

func TestARefusedHeartbeatEndsTheAttempt(t *testing.T) {
	s := servingGuest(t, `{"activities": [{"name": "work", "options": {"retry": {"attempts": 1}}}]}`)
	result := s.job("a", "work", "")
	attempt := s.next("attempt")
	s.answer(attempt, frame{Op: "heartbeat", body: bodyOf(`"` + strings.Repeat("x", history.MaxProgressBytes) + `"`)})
	s.next("abort")
	s.answer(attempt, frame{Op: "return", Err: &failure{Message: "aborted"}})
	if f := result.next("reply").Err; f == nil || !strings.Contains(f.Message, "progress of the activity") {
		t.Errorf("got %+v", f)
	}
}

func TestStreamsBlobsAndTokens(t *testing.T) {
	s := servingGuest(t, workBinding)
	result := s.job("a", "work", "")
	attempt := s.next("attempt")
	s.answer(attempt, frame{Op: "write", Name: "tokens", ID: 4, body: bodyOf(`"hi"`)})
	if f := s.next("resume"); f.ID != 4 || f.Err != nil {
		t.Errorf("got %+v", f)
	}
	read := s.ask("read", `{"id": "a", "name": "tokens"}`, "")
	if got := string(read.next("item").body); !strings.HasPrefix(got, `{"kind":"item","value":"hi","cursor":`) {
		t.Errorf("got %s", got)
	}
	s.answer(read.frame, frame{Op: "abort"})
	read.fails("canceled")

	write := s.askIn(attempt, "writeBlob", "", "")
	for _, piece := range []string{"not ", "JSON", ""} {
		write.next("next")
		s.answer(write.frame, frame{Op: "item", body: bodyOf(piece)})
	}
	name := write.value()
	token := s.askIn(attempt, "token", "", "").value()
	s.answer(attempt, frame{Op: "return", Err: &failure{Message: "later", Code: "reprise.pending"}})
	s.ask("do", `{"name": "CompleteActivity"}`, `{"token": `+token+`, "result": `+name+`}`).value()
	result.gives(name)
	content := s.ask("readBlob", `{"name": `+name+`}`, "")
	if got := string(content.next("item").body); got != "not JSON" {
		t.Errorf("got %q", got)
	}
	s.answer(content.frame, frame{Op: "next"})
	content.value()
}

const counterBinding = `"entities": [{"name": "Counter", "operations": ["Add"]}]`

func TestEntities(t *testing.T) {
	s := servingGuest(t, `{"activities": [{"name": "work", "options": {"retry": {"attempts": 2, "first": 1}}}], `+counterBinding+`}`)
	const add = `{"entity": "counter", "key": "k", "name": "add"}`
	operate := func(input, state string, answer ...frame) {
		t.Helper()
		f := s.next("operate")
		if got := f.Target; got.Entity != "Counter" || got.Name != "Add" || got.Key != "k" || string(f.body) != input || string(f.State) != state {
			t.Fatalf("got %+v with %s on %s; want %s on %s", got, f.body, f.State, input, state)
		}
		s.answer(f, answer...)
	}
	// Both attempts signal, and the entity gets one signal.
	result := s.job("a", "work", "")
	for _, end := range []frame{{Op: "return", Err: &failure{Message: "trouble"}}, returnOf("")} {
		attempt := s.next("attempt")
		s.askIn(attempt, "signal", add, "1").value()
		if end.Err != nil {
			operate("1", "", frame{Op: "idle", State: bodyOf("1")})
		}
		s.answer(attempt, end)
	}
	result.value()

	self := frame{Op: "signal", Target: &target{Entity: "Counter", Key: "k", Name: "Add"}, body: bodyOf("9")}
	call := s.ask("call", add, "2")
	operate("2", "1", self, frame{Op: "idle", State: bodyOf("3"), Err: &failure{Message: "no", Code: "too.much"}})
	call.fails("too.much")
	call = s.ask("call", add, "3")
	operate("3", "1", self, frame{Op: "idle", State: bodyOf("4"), body: bodyOf(`"four"`)})
	call.gives(`"four"`)
	operate("9", "4", frame{Op: "idle"})
	s.ask("state", add, "").gives("4")

	check := s.ask("preflight", "", `{"bindings": {`+counterBinding+`}}`)
	question := s.next("fits")
	s.answer(question, frame{Op: "idle", Err: &failure{Message: "want an object", Unfit: true}})
	if got := check.value(); string(question.body) != "4" || !strings.Contains(got, `"fits":false`) || !strings.Contains(got, "want an object") {
		t.Errorf("got %s for %s", got, question.body)
	}

	call = s.ask("call", add, "")
	operate("", "4", frame{Op: "idle", Delete: true})
	call.gives("")
	s.ask("state", add, "").gives("")
}

func TestQueuesVersionsAndSchedules(t *testing.T) {
	s := servingGuest(t, `{
		"orchestrators": [{"name": "order", "version": "2", "default": true, "places": true, "queue": {"name": "orders", "perKey": 1}}],
		"schedules": [{"name": "nightly", "cron": "0 2 * * *", "input": 5, "target": {"kind": "orchestrator", "name": "order"}}]}`)
	s.ask("start", `{"name": "order", "id": "a"}`, `"acme"`).value()
	f := <-s.calls
	for ; f.Op == "place" && string(f.body) == `"acme"`; f = <-s.calls {
		s.answer(f, frame{Op: "idle", body: bodyOf(`{"key": "acme", "tags": {"region": "eu"}}`)})
	}
	if f.Op != "run" || f.Version != "2" {
		t.Fatalf("got %+v", f)
	}
	s.answer(f, returnOf(""), frame{Op: "idle"})
	s.ask("result", `{"id": "a"}`, "").gives("")
	if got := s.ask("status", `{"id": "a"}`, "").value(); !strings.Contains(got, `"region":"eu"`) || !strings.Contains(got, `"orders"`) {
		t.Errorf("got %s", got)
	}
	s.awaitText("ListSchedules", "", "nightly")
}

func TestABatchReadsTheGuestsPages(t *testing.T) {
	r, all := reprise.NewRegistry(), reprise.NewOrchestrator[reprise.None, reprise.BatchReport]("all")
	reprise.Bind(r, all, func(o *reprise.Orchestration, _ reprise.None) (reprise.BatchReport, error) {
		list := reprise.NewActivity[string, reprise.Page[int, string]]("list")
		return reprise.Batch(o, list, reprise.NewActivity[int, reprise.None]("work"), 2)
	})
	s := startScripted(t, startEmptyNode(t, r), "")
	s.serve("", `{"activities": [{"name": "work"}, {"name": "list", "lists": true}]}`)
	s.ask("start", `{"name": "all", "id": "a"}`, "").value()
	var items []string
	for range 5 {
		switch f := s.next("attempt"); {
		case f.Name == "work":
			items = append(items, string(f.body))
			s.answer(f, returnOf(""))
		case string(f.body) == `"2"`:
			s.answer(f, returnOf(`{"items": [3], "next": null}`))
		default:
			s.answer(f, returnOf(`{"items": [1, 2], "next": "2"}`))
		}
	}
	s.ask("result", `{"id": "a"}`, "").value()
	if slices.Sort(items); !slices.Equal(items, []string{"1", "2", "3"}) {
		t.Errorf("got %q", items)
	}
}

func TestMistakesAreNamed(t *testing.T) {
	s := startScripted(t, startEmptyNode(t, reprise.NewRegistry()), "")
	for _, c := range []struct{ name, params, body, want string }{
		{"serve", "", `{"bindings": {}}`, "no code"},
		{"serve", "", `{"stopgrace": 1}`, `"stopgrace" is unknown`},
		{"serve", "", `{"grace": 0}`, "grace of 0s"},
		{"serve", "", `{"bindings": {"activities": [{"name": "a"}, {"name": "a"}]}}`, "bound already"},
		{"serve", "", `{"bindings": {"activities": [{"name": "a", "options": {"timeout": 0}}]}}`, "must be above 0"},
		{"serve", "", `{"healthAddress": "127.0.0.1", "bindings": ` + workBinding + `}`, "health address"},
		{"start", `{"name": "a", "once": true}`, "", "need an ID"},
		{"raise", `{"id": "a", "name": "e", "messageID": "1"}`, "", `"messageID" is unknown`},
		{"fly", "", "", `no request "fly"`},
	} {
		if f := s.ask(c.name, c.params, c.body).fails("invalid"); !strings.Contains(f.Message, c.want) {
			t.Errorf("got %q; want %s", f.Message, c.want)
		}
	}
}

func TestBuildsWithoutANameAreReleasesOfTheirOwn(t *testing.T) {
	node := startEmptyNode(t, reprise.NewRegistry())
	for _, options := range []string{``, ``, `"program": "v1",`, `"program": "v1",`} {
		startScripted(t, node, "").serve(options, workBinding)
	}
	awaitAnswer(t, "4 workers, 3 releases", func() string { return describeWorkers(t, node.Client()) })
}

func describeWorkers(t *testing.T, c *client.Client) string {
	all, err := c.Workers(t.Context())
	releases, stopping := map[string]bool{}, 0
	for _, w := range all {
		if releases[w.Go.Code] = true; w.Go.Stopping {
			stopping++
		}
	}
	return fmt.Sprintf("%d workers, %d releases, %d take no work; %v", len(all), len(releases), stopping, err)
}

func probe(address string) string {
	answer, err := http.Get("http://" + address + "/readyz")
	if err != nil {
		return err.Error()
	}
	defer func() { _ = answer.Body.Close() }()
	text, _ := io.ReadAll(answer.Body)
	return answer.Status + " " + string(text)
}

func TestABlockedGuestIsNotReadyAndGetsNoWork(t *testing.T) {
	node := startEmptyNode(t, reprise.NewRegistry())
	s := startScripted(t, node, "")
	serving, health := s.serve(`"stopGrace": "1h",`, workBinding)
	awaitAnswer(t, "200 OK", func() string { return probe(health) })
	s.block(true)
	awaitAnswer(t, "503 Service Unavailable the main loop of the program has been blocked", func() string { return probe(health) })
	awaitAnswer(t, "1 take no work", func() string { return describeWorkers(t, node.Client()) })
	result := s.job("a", "work", "")
	s.awaitText("GetInstance", `{"instanceId": "a"}`, "the main loop of their program is blocked")
	s.block(false)
	s.answer(s.next("attempt"), returnOf("1"))
	result.gives("1")
	awaitAnswer(t, "200 OK", func() string { return probe(health) })
	s.ask("stop", "", "").value()
	serving.value() // long before its grace
}

func TestADisconnectedWorkerGivesItsWorkBackAndReturns(t *testing.T) {
	node := startEmptyNode(t, reprise.NewRegistry())
	c, err := client.Dial([]string{node.APIAddr()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	r, began, unblock := reprise.NewRegistry(), make(chan struct{}, 2), make(chan struct{})
	work := reprise.NewActivity[reprise.None, int]("work")
	reprise.Bind(r, work, func(context.Context, reprise.None) (int, error) {
		began <- struct{}{}
		<-unblock
		return 1, nil
	})
	w, err := worker.New(c, r, worker.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error)
	go func() { stopped <- w.Run(ctx) }()
	s := startScripted(t, node, "")
	result := s.job("a", "work", "")
	<-began
	goworker.Of(w).Pause()
	goworker.Of(w).Disconnect()
	other, _ := s.serve("", workBinding)
	s.answer(s.next("attempt"), returnOf("2"))
	result.gives("2")
	s.ask("stop", "", "").value()
	other.value()

	close(unblock)
	goworker.Of(w).Resume()
	s.job("b", "work", "").gives("1")
	if stop(); <-stopped != nil {
		t.Error("the worker has stopped with an error")
	}
}
