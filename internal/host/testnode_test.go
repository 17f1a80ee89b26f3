package host

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/layout"
)

// unitTest is a guest that has asked for a node in memory. Each step of its orchestrators is a list of commands.
type unitTest struct {
	t        *testing.T
	host     *guest // the same type serves for the other end of the pipes
	requests atomic.Int64
	serve    *talk
	// activity runs for each attempt, and returns its last frame.
	activity func(u *unitTest, attempt *talk) frame
	// beforePong and beforeStep run in the main loop.
	beforePong, beforeStep func()
	code                   func(step int, fact frame) []frame
}

// start does not wait for the node.
func (u *unitTest) start(t *testing.T) *unitTest {
	u.greet(t)
	u.serve = u.send(0, "serve", `{}`, `{"bindings": {"orchestrators": [{"name": "flow"}], "activities": [{"name": "work"}]}}`)
	return u
}

func (u *unitTest) greet(t *testing.T) *unitTest {
	hostIn, toHost := io.Pipe()
	fromHost, hostOut := io.Pipe()
	u.t, u.host = t, newGuest(fromHost, toHost)
	ended := make(chan error)
	go func() {
		ended <- Run(t.Context(), Config{In: hostIn, Out: hostOut, Log: slog.New(slog.DiscardHandler)})
	}()
	t.Cleanup(func() {
		toHost.Close()
		fromHost.Close()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	u.host.send(frame{Op: "hello", Version: layout.Release, body: []byte(`{"test": true}`)})
	if hello, err := readFrame(bufio.NewReader(fromHost)); err != nil || hello.Err != nil {
		t.Fatal(hello.Err, err)
	}
	facts := make(chan frame, 1000)
	go u.host.route(func(f frame) {
		if f.Op == "attempt" {
			a := u.host.open(f.To)
			go func() { a.send(u.activity(u, a)) }()
		} else {
			facts <- f
		}
	})
	go u.mainLoop(facts)
	return u
}

func (u *unitTest) mainLoop(facts <-chan frame) {
	steps := map[int64]int{}
	for {
		var f frame
		select {
		case f = <-facts:
		case <-u.t.Context().Done():
			return
		}
		switch f.Op {
		case "ping":
			if u.beforePong != nil {
				u.beforePong()
			}
			u.host.send(frame{Op: "pong"})
		case "fits":
			u.host.send(frame{Op: "idle", To: f.To})
		case "run", "resume":
			if u.beforeStep != nil {
				u.beforeStep()
			}
			for _, c := range append(u.code(steps[f.To], f), frame{Op: "idle"}) {
				c.To = f.To
				u.host.send(c)
			}
			steps[f.To]++
		}
	}
}

func (u *unitTest) send(attempt int64, name, params, body string) *talk {
	r := u.host.open(u.requests.Add(-1))
	r.send(frame{Op: "request", Name: name, Attempt: attempt, Params: []byte(params), body: []byte(body)})
	return r
}

func (u *unitTest) receive(r *talk) frame {
	for {
		select {
		case <-r.ready:
		case <-u.t.Context().Done():
			return frame{}
		}
		if got := r.take(); len(got) > 0 {
			return got[len(got)-1]
		}
	}
}

// answer returns the body of the reply, or the message of its failure.
func (u *unitTest) answer(r *talk) string {
	f := u.receive(r)
	if f.Err != nil {
		return f.Err.Message
	}
	return string(f.body)
}

func (u *unitTest) ask(name, params string) string { return u.answer(u.send(0, name, params, "")) }

func (u *unitTest) now() time.Time {
	var milliseconds int64
	if err := json.Unmarshal([]byte(u.ask("now", `{}`)), &milliseconds); err != nil {
		u.t.Fatal(err)
	}
	return time.UnixMilli(milliseconds)
}

const theRun = `{"id": "run"}`

func (u *unitTest) startRun() *unitTest {
	if got := u.ask("start", `{"name": "flow", "id": "run"}`); got != `"run"` {
		u.t.Fatal(got)
	}
	return u
}

// expect waits for the result of the run, which must take exactly this much simulated time.
func (u *unitTest) expect(want string, took time.Duration) {
	u.t.Helper()
	began := u.now()
	if got := u.startRun().ask("result", theRun); got != want || u.now().Sub(began) != took {
		u.t.Errorf("got %s after %v, want %s after %v", got, u.now().Sub(began), want, took)
	}
}

// awaiting is an orchestrator that awaits one future, at most for limit. It returns the value, or the code of the failure.
func awaiting(future frame, limit string) func(int, frame) []frame {
	return func(step int, fact frame) []frame {
		future := future
		future.ID = 1
		switch {
		case step == 0:
			wait := frame{Op: "await", ID: 2, Of: []int{1}}
			if limit != "" {
				wait.Duration = fmt.Appendf(nil, "%q", limit)
			}
			return []frame{future, wait}
		case fact.Err != nil:
			fact.body = fmt.Appendf(nil, "%q", fact.Err.Code)
		}
		return []frame{{Op: "return", ID: 3, body: fact.body}}
	}
}

var approvalEvent = frame{Op: "event", Name: "approval"}

func startOf(activity, options string) frame {
	return frame{Op: "start", Target: &target{Kind: "activity", Name: activity, Options: []byte(options)}}
}

func returning(body string) frame { return frame{Op: "return", body: []byte(body)} }

const timedOut = `"reprise.timeout"`

func TestDaysPassAtOnce(t *testing.T) {
	(&unitTest{code: awaiting(approvalEvent, "3d")}).start(t).expect(timedOut, 72*time.Hour)
}

func TestTimeStandsWhileTheGuestWorks(t *testing.T) {
	slowly := func() { time.Sleep(20 * time.Millisecond) }
	u := &unitTest{
		code: awaiting(startOf("work", `{"timeout": "1ms"}`), "2ms"), beforeStep: slowly,
		activity: func(*unitTest, *talk) frame { slowly(); return returning("7") },
	}
	u.start(t).expect("7", 0)
}

func TestTimeStandsUnlessTheTestWaits(t *testing.T) {
	u := (&unitTest{code: awaiting(approvalEvent, "1s")}).start(t).startRun()
	began := u.now()
	time.Sleep(50 * time.Millisecond)
	u.answer(u.send(0, "raise", `{"id": "run", "name": "approval"}`, "true"))
	if got := u.ask("result", theRun); got != "true" || u.now() != began {
		t.Errorf("got %s after %v", got, u.now().Sub(began))
	}
}

func TestARequestDuringAWaitComesInTime(t *testing.T) {
	var turns atomic.Int32
	turns.Store(-1000)
	u := &unitTest{code: awaiting(approvalEvent, "3d")}
	u.beforePong = func() {
		if turns.Add(1) == settlingPings/2 {
			time.Sleep(20 * time.Millisecond)
			u.send(0, "raise", `{"id": "run", "name": "approval"}`, "true")
		}
	}
	u.start(t).startRun()
	turns.Store(0)
	if got := u.ask("result", theRun); got != "true" {
		t.Error(got)
	}
}

func TestSleep(t *testing.T) {
	u := (&unitTest{code: awaiting(approvalEvent, "3d")}).start(t).startRun()
	began := u.now()
	for _, step := range []struct{ sleep, status string }{{"0s", "running"}, {"71h59m59s", "running"}, {"1s", "completed"}} {
		u.ask("sleep", fmt.Sprintf(`{"duration": %q}`, step.sleep))
		if got := strings.ToLower(u.ask("status", theRun)); !strings.Contains(got, `"status":"`+step.status+`"`) {
			t.Errorf("after %v: %s", u.now().Sub(began), got)
		}
	}
	if got := u.ask("sleep", `{"duration": -1}`); !strings.Contains(got, "time cannot go back") {
		t.Error(got)
	}
}

func TestAnAttemptSleeps(t *testing.T) {
	sleep := func(u *unitTest, a *talk) frame {
		if f := u.receive(u.send(a.number, "sleep", `{"duration": "1h"}`, "")); f.Err != nil {
			return frame{Op: "return", Err: f.Err}
		}
		return returning("7")
	}
	(&unitTest{activity: sleep, code: awaiting(startOf("work", `{"timeout": "2h"}`), "")}).start(t).expect("7", time.Hour)
	(&unitTest{activity: sleep, code: awaiting(startOf("work", `{"timeout": "2h"}`), "1m")}).start(t).expect(timedOut, time.Minute)
}

func untilAborted(u *unitTest, a *talk) frame {
	for f := u.receive(a); f.Op == "stopping"; f = u.receive(a) {
	}
	return frame{Op: "return", Err: &failure{Message: "aborted"}}
}

func TestAnAttemptThatHangsTimesOut(t *testing.T) {
	t.Parallel()
	u := (&unitTest{activity: untilAborted, code: awaiting(startOf("work", `{}`), "100ms")}).start(t)
	if got := u.startRun().ask("result", theRun); got != timedOut {
		t.Error(got)
	}
}

func TestAStreamIsReadThroughALongWait(t *testing.T) {
	u := &unitTest{code: func(step int, _ frame) []frame {
		if step == 0 {
			return []frame{{Op: "timer", ID: 1, Duration: []byte(`"3d"`)}, {Op: "await", ID: 2, Of: []int{1}}}
		}
		return []frame{{Op: "publish", ID: 3, Name: "news", body: []byte(`"late"`)}, {Op: "return", ID: 4}}
	}}
	read := u.start(t).startRun().send(0, "read", `{"id": "run", "name": "news"}`, "")
	if got := u.answer(read); !strings.Contains(got, `"value":"late"`) {
		t.Error(got)
	}
	read.send(frame{Op: "next"})
	if f := u.receive(read); f.Op != "reply" || f.Err != nil {
		t.Errorf("%s %+v", f.Op, f.Err)
	}
}

func TestAStopEndsRunningAttempts(t *testing.T) {
	for name, activity := range map[string]func(*unitTest, *talk) frame{
		"that obey":     untilAborted,
		"that are deaf": func(u *unitTest, _ *talk) frame { <-u.t.Context().Done(); return returning("") },
	} {
		t.Run(name, func(t *testing.T) {
			began := make(chan struct{}, 10)
			u := &unitTest{code: awaiting(startOf("work", `{}`), ""), activity: func(u *unitTest, a *talk) frame {
				began <- struct{}{}
				return activity(u, a)
			}}
			u.receive(u.start(t).serve)
			u.startRun()
			<-began
			u.ask("stop", `{}`)
			if got := u.answer(u.serve); got != "" {
				t.Error(got)
			}
			if got := u.ask("status", theRun); !strings.Contains(got, "has stopped") {
				t.Error(got)
			}
		})
	}
}

func TestRequestsWithoutANode(t *testing.T) {
	u := new(unitTest).greet(t)
	if got := u.ask("now", `{}`); !strings.Contains(got, "send serve first") {
		t.Error(got)
	}
	u.send(0, "serve", `{}`, `{"bindings": {"activitis": []}}`)
	if got := u.ask("now", `{}`); !strings.Contains(got, "activitis") {
		t.Error(got)
	}
}

func TestAStopTellsAnUnseenFault(t *testing.T) {
	proceed := make(chan struct{})
	u := &unitTest{code: awaiting(startOf("work", `{}`), ""), activity: func(*unitTest, *talk) frame { <-proceed; return returning("7") }}
	healthy, failed := u.code, make(chan struct{}, 10)
	u.code = func(step int, f frame) []frame {
		if step == 0 {
			return healthy(step, f)
		}
		failed <- struct{}{}
		return buggyCode(step, f)
	}
	u.receive(u.start(t).serve)
	u.startRun()
	close(proceed)
	<-failed
	u.ask("stop", `{}`)
	if got := u.answer(u.serve); !strings.Contains(got, "order is undefined") {
		t.Error(got)
	}
}

func buggyCode(int, frame) []frame {
	return []frame{{Op: "return", ID: 1, Err: &failure{Message: "order is undefined", Bug: true}}}
}

func TestFaultsFailRequests(t *testing.T) {
	var runs atomic.Int32
	for name, c := range map[string]struct {
		code func(int, frame) []frame
		want string
	}{
		"a bug":           {buggyCode, "order is undefined"},
		"an endless wait": {awaiting(approvalEvent, ""), `has not been answered for 720h0m0s; it waits for event "approval"`},
		"a misspelt name": {awaiting(startOf("wrok", `{}`), ""), `waits for activity "wrok", which the registry of the test does not bind`},
		"endless retries": {awaiting(startOf("work", `{}`), ""), `keeps failing`},
		"another replay": {func(step int, f frame) []frame {
			return awaiting(startOf(fmt.Sprint("work", strings.Repeat("2", int(min(runs.Add(1)-1, 1)))), `{}`), "")(step, f)
		}, `work2`},
	} {
		t.Run(name, func(t *testing.T) {
			u := &unitTest{code: c.code, activity: func(*unitTest, *talk) frame {
				if name == "another replay" {
					return returning("7")
				}
				return frame{Op: "return", Err: &failure{Message: "the service is down"}}
			}}
			u.receive(u.start(t).serve)
			u.ask("start", `{"name": "flow", "id": "run"}`) // the fault may come first
			got := u.ask("result", theRun)
			t.Log(got)
			if !strings.Contains(got, c.want) || strings.Contains(got, "reprise.N") || strings.Contains(got, "reprisetest") {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if later := u.ask("sleep", `{"duration": "1h"}`); later != got {
				t.Errorf("a later request got %q", later)
			}
			if u.ask("stop", `{}`); u.answer(u.serve) != "" {
				t.Error("the stop has told the fault again")
			}
		})
	}
}
