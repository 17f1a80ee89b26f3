package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// Each activity takes as many seconds as its input says.
var (
	stepWork    = reprise.NewActivity[int, int]("work")
	stepFail    = reprise.NewActivity[int, int]("fail")
	stepRelease = reprise.NewActivity[int, int]("release")
	stepNothing = reprise.NewActivity[reprise.None, reprise.None]("nothing")
	stepRefund  = reprise.NewActivity[reprise.Undo[int, int], reprise.None]("refund")
	stepList    = reprise.NewActivity[*int, reprise.Page[int, *int]]("list")
	stepChild   = reprise.NewOrchestrator[int, int]("child")
	tally       = reprise.NewEntity[int]("tally")
	tallyAdd    = reprise.NewOperation[int, int](tally, "add")
	eventGo     = reprise.NewEvent[int]("go")
	updateSet   = reprise.NewUpdate[int, int]("set")
	queryGet    = reprise.NewQuery[int, int]("get")
	errDeclined = reprise.NewError("declined", "it was declined")
)

// withSteps returns a registry in which code is the orchestrator "main".
func withSteps(code func(*reprise.Orchestration, json.RawMessage) (json.RawMessage, error)) *reprise.Registry {
	r := reprise.NewRegistry()
	work := func(ctx context.Context, seconds int) (int, error) {
		select {
		case <-time.After(time.Duration(seconds) * time.Second):
			return seconds, nil
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	reprise.Bind(r, stepWork, work)
	reprise.Bind(r, stepRelease, work)
	reprise.Bind(r, stepFail, func(_ context.Context, seconds int) (int, error) {
		time.Sleep(time.Duration(seconds) * time.Second)
		return 0, errDeclined
	})
	reprise.Bind(r, stepNothing, func(context.Context, reprise.None) (reprise.None, error) { return reprise.None{}, nil })
	reprise.Bind(r, stepRefund, func(context.Context, reprise.Undo[int, int]) (reprise.None, error) { return reprise.None{}, nil })
	reprise.Bind(r, stepList, func(context.Context, *int) (reprise.Page[int, *int], error) {
		return reprise.Page[int, *int]{Items: []int{1, 2, 3}}, nil
	})
	reprise.Bind(r, stepChild, func(o *reprise.Orchestration, in int) (int, error) { return stepWork.Call(o, in) })
	reprise.Bind(r, tallyAdd, func(_ *reprise.EntityContext, sum *int, n int) (int, error) { *sum += n; return *sum, nil })
	reprise.Bind(r, reprise.NewOrchestrator[json.RawMessage, any]("main"), func(o *reprise.Orchestration, in json.RawMessage) (any, error) {
		out, err := code(o, in)
		return valueOfBody(out), err
	})
	return r
}

// driver acts on the run "it" from outside, and returns what it has seen.
type driver func(ctx context.Context, c *client.Client) string

var generatedID = regexp.MustCompile(`[0-9a-f-]{32,36}|[0-9A-Za-z]{20,}`)

// fraction is that of a timer's time. It depends on how the leader has grouped earlier turns.
var fraction = regexp.MustCompile(`\.\d+Z`)

// story runs "main" to its end, and returns all that must be the same in each language.
func story(t *testing.T, code func(*testing.T) func(*reprise.Orchestration, json.RawMessage) (json.RawMessage, error), drive driver) string {
	var text strings.Builder
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), reprisetest.Start(t, withSteps(code(t))).Client()
		must(c.Start(ctx, "main", nil, client.WithID("it")))
		if drive != nil {
			time.Sleep(30 * time.Second)
			fmt.Fprintln(&text, "seen:", drive(ctx, c))
		}
		must(c.Wait(ctx, "it"))
		status := must(c.Status(ctx, "it"))
		for e, err := range c.History(ctx, "it", "") {
			if refuseIf(err); e.Body.Kind() != history.KindOrchestratorStarted {
				fmt.Fprintln(&text, history.Describe(e))
			}
		}
		fmt.Fprintf(&text, "status: %v %s; to check: %s\n", status.Status, status.CustomStatus, history.DescribeSteps(status.ToCheck))
	})
	return generatedID.ReplaceAllStringFunc(fraction.ReplaceAllString(text.String(), "Z"), func(id string) string {
		if strings.ContainsAny(id, "0123456789") {
			return "ID"
		}
		return id
	})
}

func cancelIt(ctx context.Context, c *client.Client) string {
	return fmt.Sprint(client.Cancel(ctx, c, "it"))
}

func setIt(values ...int) driver {
	return func(ctx context.Context, c *client.Client) (seen string) {
		for _, v := range values {
			seen += fmt.Sprintln(client.Update(ctx, c, "it", updateSet, v))
		}
		return seen
	}
}

func inGo[T any](v T, err error) (json.RawMessage, error) {
	if err != nil {
		return nil, err
	}
	return jsonText(v), nil
}

// twoCalls is a task with two steps.
func twoCalls(first string, seconds int) puppetCode {
	return func(p puppetBlock) (json.RawMessage, *failure) {
		if _, err := p.call(first, jsonText(seconds)); err != nil {
			return nil, err
		}
		return p.call("work", jsonText(seconds+10))
	}
}

func twoGoCalls(o *reprise.Orchestration, first reprise.Activity[int, int], seconds int) error {
	if _, err := first.Call(o, seconds); err != nil {
		return err
	}
	_, err := stepWork.Call(o, seconds+10)
	return err
}

func (b puppetBlock) step(do, undo string, in int) int {
	return b.do(frame{Op: "start", Target: activityTarget(do), Saga: b.id, Undo: activityTarget(undo), WithOutput: undo == "refund", body: jsonText(in)})
}

func TestGuestHasTheHistoryOfGo(t *testing.T) {
	type (
		raw = json.RawMessage
		orc = *reprise.Orchestration
	)
	one, add := jsonText(1), &target{Kind: "operation", Entity: "tally", Key: "a", Name: "add"}
	for name, c := range map[string]struct {
		inGo  func(o orc, in raw) (raw, error)
		guest puppetCode
		drive driver
		has   string // a part of the story
	}{
		"no value is no payload": {
			inGo: func(o orc, _ raw) (raw, error) {
				_, err := stepNothing.Call(o, reprise.None{})
				return nil, err
			},
			guest: func(p puppetBlock) (raw, *failure) { return p.call("nothing", nil) },
			has:   "status: Completed",
		},
		"an error is rethrown": {
			inGo:  func(o orc, _ raw) (raw, error) { return inGo(stepFail.Call(o, 1)) },
			guest: func(p puppetBlock) (raw, *failure) { return p.call("fail", one) },
			has:   "status: Failed",
		},
		"a call that nobody awaits finishes, and its failure is listed": {
			inGo:  func(o orc, _ raw) (raw, error) { stepFail.Start(o, 1); return nil, nil },
			guest: func(p puppetBlock) (raw, *failure) { p.start("fail", one); return nil, nil },
			has:   `to check: activity "fail"`,
		},
		"a task that nobody awaits gets no further step": {
			inGo: func(o orc, _ raw) (raw, error) {
				o.Go(func(o orc) { _ = twoGoCalls(o, stepWork, 60) })
				return nil, o.Sleep(time.Second)
			},
			guest: func(p puppetBlock) (raw, *failure) {
				p.spawn(func() { twoCalls("work", 60)(p) })
				return p.await(p.timer("1s"))
			},
			has: "result=60",
		},
		"tasks are gathered": {
			inGo: func(o orc, _ raw) (raw, error) {
				var group reprise.WaitGroup
				group.Go(o, func(o orc) { _ = twoGoCalls(o, stepWork, 2) })
				group.Go(o, func(o orc) { _ = twoGoCalls(o, stepWork, 1) })
				_ = group.Wait(o)
				return inGo(stepWork.Call(o, 5))
			},
			guest: func(p puppetBlock) (raw, *failure) {
				p.gather(twoCalls("work", 2), twoCalls("work", 1))
				return p.call("work", jsonText(5))
			},
			has: "status: Completed",
		},
		"the first failure ends the other task": {
			inGo: func(o orc, _ raw) (_ raw, err error) {
				o.Go(func(o orc) { _ = twoGoCalls(o, stepWork, 60) })
				o.Go(func(o orc) { err = twoGoCalls(o, stepFail, 1) })
				_ = o.WaitUntil(func() bool { return err != nil })
				return nil, err
			},
			guest: func(p puppetBlock) (raw, *failure) { return nil, p.gather(twoCalls("work", 60), twoCalls("fail", 1)) },
			has:   "TaskCancelRequested",
		},
		"a refused cleanup is listed": {
			inGo: func(o orc, _ raw) (raw, error) {
				defer stepRelease.Call(o, 1)
				return inGo(stepWork.Call(o, 60))
			},
			guest: func(p puppetBlock) (raw, *failure) {
				out, err := p.call("work", jsonText(60))
				p.call("release", one)
				return out, err
			},
			drive: cancelIt, has: "the cleanup by",
		},
		"a refused cleanup after gathered tasks is listed": {
			inGo: func(o orc, _ raw) (raw, error) {
				defer stepRelease.Call(o, 1)
				var group reprise.WaitGroup
				group.Go(o, func(o orc) { _ = o.Sleep(time.Hour) })
				group.Go(o, func(o orc) { _ = o.Sleep(time.Hour) })
				return nil, group.Wait(o)
			},
			guest: func(p puppetBlock) (raw, *failure) {
				sleep := func(p puppetBlock) (raw, *failure) { return p.await(p.timer("1h")) }
				err := p.gather(sleep, sleep)
				p.call("release", one)
				return nil, err
			},
			drive: cancelIt, has: "the cleanup by",
		},
		"a canceled saga undoes its steps": {
			inGo: func(o orc, _ raw) (_ raw, err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				_, _ = reprise.StepWithOutput(o, &saga, stepWork, stepRefund, 1).Await(o)
				saga.OnFailure(o, "the gift", func(o orc) error { return twoGoCalls(o, stepRelease, 2) })
				return inGo(reprise.Step(o, &saga, stepWork, stepRelease, 60).Await(o))
			},
			guest: func(p puppetBlock) (raw, *failure) {
				return p.waitWith(frame{Op: "block", Kind: "saga"}, func(p puppetBlock) (raw, *failure) {
					p.await(p.step("work", "refund", 1))
					p.with(frame{Op: "onFailure", Saga: p.id, Name: "the gift"}, twoCalls("release", 2))
					return p.await(p.step("work", "release", 60))
				})
			},
			drive: cancelIt, has: `{"Input":1,"Output":1,"Done":true}`,
		},
		"a saga with gathered steps fails": {
			inGo: func(o orc, _ raw) (_ raw, err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				reprise.Step(o, &saga, stepWork, stepRelease, 60)
				return inGo(reprise.Step(o, &saga, stepFail, stepRelease, 1).Await(o))
			},
			guest: func(p puppetBlock) (raw, *failure) {
				return p.waitWith(frame{Op: "block", Kind: "saga"}, func(p puppetBlock) (raw, *failure) {
					return nil, p.gather(
						func(p puppetBlock) (raw, *failure) { return p.await(p.step("work", "release", 60)) },
						func(p puppetBlock) (raw, *failure) { return p.await(p.step("fail", "release", 1)) })
				})
			},
			has: `"release"`,
		},
		"one step is undone": {
			inGo: func(o orc, _ raw) (_ raw, err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				slow := reprise.Step(o, &saga, stepWork, stepRelease, 60)
				_, _ = reprise.WithTimeout(o, time.Second, slow)
				return nil, saga.Undo(o, slow)
			},
			guest: func(p puppetBlock) (raw, *failure) {
				return p.waitWith(frame{Op: "block", Kind: "saga"}, func(p puppetBlock) (raw, *failure) {
					slow := []int{p.step("work", "release", 60)}
					p.wait(frame{Op: "await", Of: slow, Duration: jsonText(1000)})
					return p.wait(frame{Op: "undo", Saga: p.id, Of: slow})
				})
			},
			has: `"release"`,
		},
		"an outer orchestration outlasts a time limit, and an ended one refuses": {
			inGo: func(o orc, _ raw) (raw, error) {
				var ended orc
				_ = o.Within(time.Second, func(inner orc) error {
					ended = inner
					_, _ = stepWork.Call(o, 5)
					return inner.Sleep(time.Hour)
				})
				return inGo(stepWork.Call(ended, 1))
			},
			guest: func(p puppetBlock) (raw, *failure) {
				var ended puppetBlock
				p.waitWith(frame{Op: "block", Kind: "within", Duration: jsonText("1s")}, func(inner puppetBlock) (raw, *failure) {
					ended = inner
					p.call("work", jsonText(5))
					return inner.await(inner.timer("1h"))
				})
				return ended.call("work", one)
			},
			has: "result=5",
		},
		"a loser takes no event, and one that does not fit is skipped": {
			inGo: func(o orc, _ raw) (raw, error) {
				_, _ = reprise.Race(o, eventGo.Receive(o), o.Timer(time.Second))
				return inGo(reprise.NewEvent[picky]("go").Await(o))
			},
			guest: func(p puppetBlock) (raw, *failure) {
				p.wait(frame{Op: "race", Of: []int{p.event("go"), p.timer("1s")}})
				return p.await(p.event("go"))
			},
			drive: func(ctx context.Context, c *client.Client) string {
				return fmt.Sprint(c.RaiseEvent(ctx, "it", "go", []byte(unfitValue)), client.Raise(ctx, c, "it", eventGo, 7))
			},
			has: "result=7",
		},
		"the work of a handler finishes after the return": {
			inGo: func(o orc, _ raw) (raw, error) {
				value := 0
				queryGet.Handle(o, func(int) (int, error) { return value, nil })
				updateSet.Check(o, func(v int) error { return map[int]error{0: errDeclined}[v] })
				updateSet.Handle(o, func(v int) (int, error) {
					value = v
					first := stepWork.Start(o, 1) // an async function runs up to its first wait
					o.Go(func(o orc) {
						_, _ = first.Await(o)
						_, _ = stepWork.Call(o, 11)
					})
					return v, nil
				})
				return nil, o.WaitUntil(func() bool { return value > 0 })
			},
			guest: func(p puppetBlock) (raw, *failure) {
				var value raw
				p.with(frame{Op: "onQuery", Name: "get"}, func(puppetBlock) (raw, *failure) { return value, nil })
				p.with(frame{Op: "checkUpdate", Name: "set"}, func(h puppetBlock) (raw, *failure) {
					return nil, map[string]*failure{"0": {Code: "declined", Message: "it was declined"}}[string(h.input)]
				})
				until := p.last + 2
				p.with(frame{Op: "onUpdate", Name: "set"}, func(h puppetBlock) (raw, *failure) {
					value = h.input
					p.spawn(func() { twoCalls("work", 1)(p) })
					p.do(frame{Op: "met", Of: []int{until}})
					return value, nil
				})
				return p.wait(frame{Op: "until"})
			},
			drive: func(ctx context.Context, c *client.Client) string {
				seen := setIt(0, 3)(ctx, c)
				must(c.Wait(ctx, "it"))
				return seen + fmt.Sprint(client.Query(ctx, c, "it", queryGet, 0))
			},
			has: "result=11",
		},
		"a handler lets the function return while its coroutine waits for another task": {
			inGo: func(o orc, _ raw) (raw, error) {
				done := false
				updateSet.Handle(o, func(v int) (int, error) { done = true; return v, nil })
				stepWork.Start(o, 60)
				o.Go(func(o orc) { _, _ = eventGo.Await(o) })
				return nil, o.WaitUntil(func() bool { return done })
			},
			guest: func(p puppetBlock) (raw, *failure) {
				var done func()
				p.with(frame{Op: "onUpdate", Name: "set"}, func(h puppetBlock) (raw, *failure) { done(); return h.input, nil })
				p.start("work", jsonText(60))
				p.spawn(func() { p.await(p.event("go")) })
				p.suspend(func(wake func()) { done = wake })
				return nil, nil
			},
			drive: setIt(1), has: "result=60",
		},
		"an update is received": {
			inGo: func(o orc, _ raw) (raw, error) {
				asked, _ := updateSet.Receive(o).Await(o)
				asked.Reply(stepWork.Call(o, asked.In))
				return nil, nil
			},
			guest: func(p puppetBlock) (raw, *failure) {
				update := p.do(frame{Op: "update", Name: "set"})
				in, _ := p.await(update)
				out, _ := p.call("work", in)
				p.do(frame{Op: "reply", Of: []int{update}, body: out})
				return nil, nil
			},
			drive: setIt(4), has: "seen: 4 <nil>",
		},
		"all and map": {
			inGo: func(o orc, _ raw) (raw, error) {
				_, _ = reprise.All(o, stepWork.Start(o, 2), stepChild.Start(o, 1))
				return inGo(reprise.Map(o, []int{0, 1, 2}, 2, func(o orc, n int) reprise.Future[int] { return stepWork.Start(o, n) }))
			},
			guest: func(p puppetBlock) (raw, *failure) {
				p.wait(frame{Op: "all", Of: []int{p.start("work", jsonText(2)), p.do(frame{Op: "start", Target: &target{Kind: "orchestrator", Name: "child"}, body: one})}})
				return p.waitWith(frame{Op: "map", Count: 3, Limit: 2}, func(item puppetBlock) (raw, *failure) { p.start("work", item.input); return nil, nil })
			},
			has: "result=[0,1,2]",
		},
		"batches": {
			inGo: func(o orc, _ raw) (raw, error) {
				_, _ = reprise.Batch(o, stepList, reprise.NewActivity[int, int]("fail", reprise.Timeout(time.Hour)), 2, reprise.Tolerate(3))
				return inGo(reprise.Batch(o, stepList, stepChild, 2))
			},
			guest: func(p puppetBlock) (raw, *failure) {
				each := &target{Kind: "activity", Name: "fail", Options: raw(`{"timeout":"1h"}`)}
				p.wait(frame{Op: "batch", List: activityTarget("list"), Target: each, Limit: 2, Tolerate: 3})
				return p.wait(frame{Op: "batch", List: activityTarget("list"), Target: &target{Kind: "orchestrator", Name: "child"}, Limit: 2})
			},
			has: `result={"done":3,"failed":0}`,
		},
		"a section fails after a change": {
			inGo: func(o orc, _ raw) (raw, error) {
				return nil, reprise.Critical(o, reprise.Lock(tally.Key("a")), func(s *reprise.Section) error {
					_, _ = reprise.Do(s, tally.Key("a"), tallyAdd, 1)
					_, err := stepFail.Call(o, 1)
					return err
				})
			},
			guest: func(p puppetBlock) (raw, *failure) {
				return p.waitWith(frame{Op: "block", Kind: "critical", Entities: []target{*add}}, func(s puppetBlock) (raw, *failure) {
					s.await(s.do(frame{Op: "start", Target: add, Section: s.id, body: one}))
					return p.call("fail", one)
				})
			},
			has: "@tally@a",
		},
		"background work ends with its block": {
			inGo: func(o orc, _ raw) (raw, error) {
				o.Background(func(o orc) { _ = twoGoCalls(o, stepWork, 60) })
				return inGo(stepWork.Call(o, 1))
			},
			guest: func(p puppetBlock) (raw, *failure) {
				p.resumes[p.last+1] = func(frame) {}
				p.with(frame{Op: "block", Kind: "background"}, twoCalls("work", 60))
				return p.call("work", one)
			},
			has: "TaskCancelRequested",
		},
		"calls that do not wait keep their order": {
			inGo: func(o orc, _ raw) (raw, error) {
				o.Patched("new")
				_ = errors.Join(tallyAdd.Signal(o, tally.Key("a"), 1), o.SetCustomStatus(1), o.SetTag("a", "b"), eventGo.Send(o, "it", 1))
				_, _ = stepChild.StartDetached(o, 1, reprise.ChildID("other"))
				_ = o.Sleep(time.Second)
				v, _, err := eventGo.TryReceive(o)
				return inGo([]int{v}, err)
			},
			guest: func(p puppetBlock) (raw, *failure) {
				p.wait(frame{Op: "patched", Name: "new"})
				p.resumes[p.do(frame{Op: "signal", Target: add, body: one})] = func(frame) {}
				p.do(frame{Op: "status", body: one})
				p.do(frame{Op: "tag", Name: "a", body: jsonText("b")})
				p.wait(frame{Op: "send", Name: "go", Instance: "it", body: one})
				p.wait(frame{Op: "detach", Target: &target{Kind: "orchestrator", Name: "child", Options: raw(`{"id":"other"}`)}, body: one})
				p.await(p.timer("1s"))
				return p.wait(frame{Op: "tryEvent", Name: "go"})
			},
			has: "result=[1]",
		},
		"the run continues as new": {
			inGo: func(o orc, in raw) (_ raw, err error) {
				if in != nil {
					return in, nil
				}
				return nil, reprise.NewOrchestrator[int, int]("main").ContinueAsNew(o, 1)
			},
			guest: func(p puppetBlock) (raw, *failure) {
				if p.input != nil {
					return p.input, nil
				}
				return p.wait(frame{Op: "continueAsNew", body: one})
			},
			has: "result=1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			want := story(t, func(*testing.T) func(orc, raw) (raw, error) { return c.inGo }, c.drive)
			got := story(t, func(t *testing.T) func(orc, raw) (raw, error) {
				g, p := startPuppet(t, c.guest)
				t.Cleanup(func() { // after the node has stopped
					if synctest.Wait(); p.alive.Load() != 0 || len(g.talks) != 0 {
						t.Errorf("the guest keeps %d runs, and the host %d talks", p.alive.Load(), len(g.talks))
					}
				})
				return g.orchestrator("main", "")
			}, c.drive)
			if want = strings.ReplaceAll(want, "decode host.picky: ", ""); got != want || !strings.Contains(got, c.has) {
				t.Errorf("the guest has\n%s\nGo has\n%s\nboth must have %s", got, want, c.has)
			}
		})
	}
}

// picky is a number that refuses other values in the words of a puppet.
type picky int

func (p *picky) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, (*int)(p)) != nil {
		return errors.New("it is no number")
	}
	return nil
}
