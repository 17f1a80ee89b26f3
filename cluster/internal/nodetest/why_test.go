//go:build long

package nodetest

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/why"
)

var (
	puzzle  = reprise.NewOrchestrator[string, reprise.None]("puzzle")
	edition = reprise.NewOrchestrator[string, reprise.None]("edition")
	moody   = reprise.NewActivity[reprise.None, reprise.None]("moody", reprise.Retry(3, time.Hour))
	dawdle  = reprise.NewOperation[reprise.None, reprise.None](tally, "dawdle")
)

// inquiry is a cluster in which a test asks why the instance "it" stands still.
type inquiry struct {
	*standstill
	bankOpen atomic.Bool
}

func (q *inquiry) bind(r *reprise.Registry, node string) {
	q.standstill.bind(r, node)
	nothing := func(*reprise.Orchestration, string) (reprise.None, error) { return reprise.None{}, nil }
	reprise.Bind(r, edition.Version("1"), nothing)
	if q.program == "repaired" {
		reprise.Bind(r, edition.Version("2"), nothing)
		reprise.Bind(r, note, func(*reprise.EntityContext, *[]string, string) (int, error) { return 0, nil })
	}
	reprise.Bind(r, moody, func(context.Context, reprise.None) (reprise.None, error) {
		if !q.bankOpen.Load() {
			return reprise.None{}, errBroken
		}
		return reprise.None{}, nil
	})
	reprise.Bind(r, dawdle, func(*reprise.EntityContext, *int, reprise.None) (reprise.None, error) {
		time.Sleep(20 * time.Second)
		return reprise.None{}, nil
	})
	reprise.Bind(r, puzzle, runPuzzle)
}

func runPuzzle(o *reprise.Orchestration, cause string) (none reprise.None, err error) {
	switch cause {
	case "back-off":
		_, err = moody.Call(o, none)
	case "compute":
		time.Sleep(20 * time.Second) //reprisevet:ignore this code must be slow
	case "narrow":
		_, err = narrow.Call(o, none)
	case "work":
		_, err = work.Call(o, 30_000)
	case "busy entity":
		_, err = dawdle.Call(o, tally.Key("1"), none)
	case "unbound entity":
		_, err = note.Call(o, scarce.Key("1"), "")
	case "version":
		_, err = edition.Version("2").Call(o, "", reprise.ChildID("kid"))
	case "lock":
		if err = o.Sleep(time.Second); err == nil {
			err = reprise.Critical(o, reprise.Lock(accountOf(1)), func(*reprise.Section) error { return nil })
		}
	case "cycle":
		kid := puzzle.Start(o, "lock", reprise.ChildID("kid"))
		err = reprise.Critical(o, reprise.Lock(accountOf(1)), func(*reprise.Section) error {
			_, err := kid.Await(o)
			return err
		})
	case "no cycle":
		kid := puzzle.Start(o, "lock", reprise.ChildID("kid"))
		err = reprise.Critical(o, reprise.Lock(accountOf(1)), func(*reprise.Section) error {
			_, err := work.Call(o, 30_000)
			return err
		})
		if err == nil {
			_, err = kid.Await(o)
		}
	case "two timers":
		o.Timer(24 * time.Hour)
		err = o.Sleep(time.Minute)
	case "cancel":
		err = o.WaitUntilCanceled()
	}
	return none, err
}

// begin starts an instance, and lets it get as far as it can.
func (q *inquiry) begin(d reprise.Orchestrator[string, reprise.None], id, cause string) {
	q.launch(q.liveNode(), startOf(d.Name(), id, cause))
	time.Sleep(5 * time.Second) // of the bubble's time, as all waits in this file
}

func (q *inquiry) liveNode() *testNode {
	if n := q.nodes["a"]; n != nil {
		return n
	}
	return q.nodes["b"]
}

func (q *inquiry) must(err error) {
	q.t.Helper()
	if err != nil {
		q.t.Fatal(err)
	}
}

func (q *inquiry) ask() why.Answer {
	a, err := q.liveNode().Why(q.within(time.Minute), refOf("it"))
	q.must(err)
	return a
}

func (q *inquiry) limitHub(activities int) {
	q.must(q.liveNode().SetTaskHub(q.within(time.Minute), "default", &history.HubSettings{Limits: history.HubLimits{ConcurrentActivities: activities}}))
}

// obey does what a command would do.
func (q *inquiry) obey(command []string) {
	n, ctx, who, ref, null := q.liveNode(), q.within(time.Minute), requestNow("advice", 0), refOf(command[2]), history.Payload("null")
	activity := func() api.PendingActivity {
		task, err := strconv.Atoi(command[3])
		q.must(err)
		return api.PendingActivity{Instance: ref, TaskID: int32(task)}
	}
	switch command[1] {
	case "raise":
		q.must(n.Raise(ctx, api.RaiseRequest{Instance: ref, Name: command[3], Identity: who}))
	case "retry":
		q.bankOpen.Store(true)
		q.must(n.RetryNow(ctx, api.RetryNowRequest{Activity: activity(), Identity: who}))
	case "resolve":
		q.must(n.Resolve(ctx, api.ResolveRequest{Activity: activity(), Result: null, Identity: who}))
	case "complete":
		token, err := history.ParseAttemptToken(command[2])
		q.must(err)
		q.must(n.CompleteActivity(ctx, api.CompleteRequest{Token: token, Result: null, Identity: who}))
	case "resume":
		q.must(n.Resume(ctx, api.ResumeRequest{Instance: ref, Identity: who}))
	case "cancel":
		q.must(n.Cancel(ctx, api.CancelRequest{Instance: ref, Identity: who}))
	case "hub":
		q.limitHub(30)
	default:
		q.t.Fatalf("cannot obey %q", command)
	}
}

// TestWhy: for each cause, Why names it, and the instance ends when a person follows the advice (G18).
func TestWhy(t *testing.T) {
	just := func(d reprise.Orchestrator[string, reprise.None], cause string) func(*inquiry) {
		return func(q *inquiry) { q.begin(d, "it", cause) }
	}
	wait := func(*inquiry) {}
	deploy := func(q *inquiry) { q.deploy("repaired") }
	stride := dose.Of(8, 1)
	for i, c := range []struct {
		name                string
		arrange             func(*inquiry)
		chain, says, advice string
		follow              func(*inquiry) // nil: obey the command of the advice
	}{
		{"event", just(standing, "event"), "it:event", `for event "proceed"`, "Raise", nil},
		{"timer", just(standing, "timer"), "it:timer", "for timer 1, due 2000-", "continues by itself at", wait},
		{"running activity", just(puzzle, "work"), "it:activity/running", "Attempt 1 has been running on node", "Wait", wait},
		{"endless activity", just(standing, "activity that runs"), "it:activity/running", "running on node", "by hand", nil},
		{"back-off", just(puzzle, "back-off"), "it:activity/backs-off", "the bank is closed", "end the back-off", nil},
		{"token", just(standing, "token"), "it:activity/by-token", "another system", "report the result", nil},
		{"unbound activity", just(standing, "activity without a node"), "it:activity/unbound", "no node binds it", `binds activity "missing"`, deploy},
		{"limited activity", func(q *inquiry) {
			q.begin(standing, "others", "activities with a limit")
			q.begin(puzzle, "it", "narrow")
		}, "it:activity/limited", "is queued, because its limits are reached", "by hand", nil},
		{"full nodes", func(q *inquiry) {
			for i := range 6 {
				q.launch(q.liveNode(), startOf(puzzle.Name(), fmt.Sprint("other-", i), "work"))
			}
			time.Sleep(5 * time.Second)
			q.begin(puzzle, "it", "work")
		}, "it:activity/queued", "all nodes that run it are full", "Wait until other activities return", wait},
		{"simply running", just(puzzle, "compute"), "it:turn", "its code has been running since", "Wait", wait},
		{"limit of the task hub", func(q *inquiry) {
			q.limitHub(1)
			q.begin(standing, "other", "activity that runs")
			q.begin(puzzle, "it", "work")
			for range 2500 { // also while it is offered to a node again
				time.Sleep(time.Millisecond)
				if a := q.ask(); a.Chain[0].Cause.State != history.ActivityHubLimited {
					q.t.Fatal(a)
				}
			}
		}, "it:activity/hub-limited", "have used their shares", "raise the limit", nil},
		{"activity lost with a node", func(q *inquiry) {
			q.begin(puzzle, "it", "work")
			q.crash(q.ask().Chain[0].Cause.Node)
			time.Sleep(15 * time.Second)
		}, "it:activity/running", "was lost with a node", "Wait", wait},
		{"child", just(standing, "child"), "it:child kid:event", `sub-orchestration "standing"`, "Raise", nil},
		{"busy entity", just(puzzle, "busy entity"), "it:entity @tally@1:turn", "@tally@1 is busy", "Wait until its code returns", wait},
		{"locked entity", func(q *inquiry) {
			q.begin(standing, "holder", "holder")
			q.begin(puzzle, "it", "lock")
		}, "it:lock @account@1:unlock holder:event", "@account@1 is locked by holder", "Raise", nil},
		{"unbound entity", just(puzzle, "unbound entity"), "it:entity @scarce@1:code/unbound", "is parked", `has the code of entity "scarce"`, deploy},
		{"unbound version", just(puzzle, "version"), "it:child kid:code/unbound", "bound versions are 1", `version "2" of orchestrator "edition"`, deploy},
		{"mismatch", func(q *inquiry) {
			q.begin(standing, "it", "changed code")
			q.deploy("wrong")
			q.proceed("it")
			time.Sleep(time.Second)
		}, "it:code/mismatch", "the code does: #1 TimerCreated", "the release that recorded its last steps", func(q *inquiry) {
			q.crash("c")
			q.program = "first"
			q.start("c", 3)
		}},
		{"suspended", func(q *inquiry) {
			q.begin(puzzle, "it", "work")
			q.must(q.liveNode().Suspend(q.within(time.Minute), api.SuspendRequest{Instance: refOf("it"), Reason: "audit"}))
		}, "it:resume", `"audit"`, "Resume", nil},
		{"no leader", func(q *inquiry) {
			q.begin(puzzle, "it", "work")
			q.crash("b")
			q.crash("c")
		}, "it:leader", "b is down", "Start the nodes", func(q *inquiry) { q.start("b", 3) }},
		{"full disks", func(q *inquiry) {
			q.begin(puzzle, "it", "work")
			q.setFree(diskNone, "a", "b", "c")
		}, "it:capacity/disks-full", "are full", "Make space", func(q *inquiry) { q.setFree(diskFine, "a", "b", "c") }},
		{"cycle", just(puzzle, "cycle"), "it:child kid:lock @account@1:unlock", "This is a cycle: it → kid → @account@1 → it", "to cancel kid", nil},
		{"a holder that does not await its child yet", just(puzzle, "no cycle"), "it:activity/running", "running on node", "Wait", wait},
		{"the earlier of two timers", just(puzzle, "two timers"), "it:timer", "for timer 2,", "continues by itself at 2000-01-01", wait},
		{"a deadline is no way on", func(q *inquiry) {
			req := startOf(puzzle.Name(), "it", "cancel")
			req.Timeout = time.Hour
			q.launch(q.liveNode(), req)
			time.Sleep(time.Second)
		}, "it:cancel", "nothing but its cancellation", "Cancel it", nil},
		{"cancellation", just(puzzle, "cancel"), "it:cancel", "nothing but its cancellation", "Cancel it", nil},
	} {
		if i%stride != 0 {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				q := &inquiry{standstill: &standstill{testCluster: w}}
				w.bind, w.configure = q.bind, func(c *cluster.Config) { c.Program, c.Activities = q.program, 2 }
				w.withDisks("a", "b", "c")
				q.deploy("first")
				c.arrange(q)
				a := q.ask()
				t.Logf("%v\n%v", a, a.Advice)
				if got := chainOf(a); got != c.chain || !strings.Contains(a.String(), c.says) {
					t.Fatalf("the chain is %q; want %q, and %q in the sentences", got, c.chain, c.says)
				}
				if advice := q.adviceWith(a, c.advice); c.follow == nil {
					q.obey(advice.Command)
				} else {
					c.follow(q)
				}
				_, err := q.liveNode().Wait(w.within(3*time.Minute), api.WaitRequest{Instance: refOf("it"), Ended: true})
				if after := q.ask(); err != nil || len(after.Chain) > 0 {
					t.Errorf("after the advice: %v: %v", err, after)
				}
			})
		})
	}
}

func (q *inquiry) adviceWith(a why.Answer, text string) why.Advice {
	for _, advice := range a.Advice {
		if strings.Contains(advice.Text, text) {
			return advice
		}
	}
	q.t.Fatalf("no advice has %q", text)
	return why.Advice{}
}

func chainOf(a why.Answer) string {
	var words []string
	for _, l := range a.Chain {
		words = append(words, strings.TrimSuffix(fmt.Sprintf("%s:%v/%s", l.Instance, l.Cause.Kind, l.Cause.State), "/"))
	}
	return strings.Join(words, " ")
}
