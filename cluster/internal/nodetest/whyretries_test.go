//go:build long

package nodetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

var (
	listener = reprise.NewOrchestrator[string, reprise.None]("listener")
	refuses  = reprise.NewActivity[time.Duration, reprise.None]("refuses")
	rejects  = reprise.NewOperation[reprise.None, reprise.None](tally, "rejects")
	withdraw = reprise.NewEvent[reprise.None]("withdraw")
)

// bindListener binds an orchestrator that listens for an event while it takes the step that its input names.
func bindListener(r *reprise.Registry, _ string) {
	declined := reprise.NewError("declined", "declined")
	always := reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return 20 * time.Second, true }).WithJitter(0)
	reprise.Bind(r, refuses, func(ctx context.Context, takes time.Duration) (none reprise.None, err error) {
		if reprise.Attempt(ctx).Number > 2 {
			select {
			case <-time.After(takes):
			case <-ctx.Done():
			}
		}
		return none, declined
	})
	reprise.Bind(r, rejects, func(*reprise.EntityContext, *int, reprise.None) (reprise.None, error) {
		return reprise.None{}, declined
	})
	reprise.Bind(r, listener, func(o *reprise.Orchestration, step string) (none reprise.None, err error) {
		if step == "fail" {
			return none, declined
		}
		o.Background(func(o *reprise.Orchestration) { _, _ = withdraw.Await(o) }) // the run never gets so far
		switch step {
		case "handler":
			return refuses.Call(o, 0, always)
		case "slow attempt":
			return refuses.Call(o, time.Hour, always)
		case "local":
			return refuses.Call(o, 0, reprise.Local(), reprise.Retry(99, 20*time.Second, reprise.Backoff(1), reprise.Jitter(0)))
		case "operation":
			return rejects.Call(o, tally.Key("1"), none, always)
		}
		return listener.Call(o, "fail", always)
	})
}

// The history has only a timer for the wait between such attempts.
func TestRetriesInCodeAreNamed(t *testing.T) {
	for step, want := range map[string]struct{ cause, trouble string }{
		"handler":      {`activity "refuses", attempt 4 from`, `activity "refuses" is failing`},
		"local":        {`activity "refuses", attempt 4 from`, `activity "refuses" is failing`},
		"slow attempt": {`activity "refuses" (task 5), attempt 3, runs`, `activity "refuses" is failing`},
		"operation":    {`attempt 4 of operation "rejects" of entity @tally@1 from`, `operation "rejects" of entity @tally@1 is failing`},
		"child":        {`attempt 4 of sub-orchestration "listener" from`, `orchestrator "listener" has failed`},
	} {
		t.Run(step, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				q := &inquiry{standstill: &standstill{testCluster: w}}
				w.bind = bindListener
				q.deploy("first")
				q.launch(q.liveNode(), startOf(listener.Name(), "it", step))
				time.Sleep(41 * time.Second) // of the bubble's time: until the third attempt

				check := func() {
					t.Helper()
					a := q.ask()
					if got := a.Chain[0].Cause.String(); !strings.HasPrefix(got, want.cause) || !strings.HasSuffix(got, "after declined") {
						t.Errorf("it waits for %s, want %s", got, want.cause)
					}
					if !slices.Contains(a.Sentences, `it also waits for: event "withdraw".`) || strings.Contains(fmt.Sprint(a.Advice), "raise") {
						t.Errorf("%s\n%v", a, a.Advice)
					}
					o, err := q.liveNode().Overview(q.within(time.Minute), "default")
					if err != nil || len(o.Troubles) != 1 || o.Troubles[0].Title != want.trouble || o.Troubles[0].Detail != "declined" && step != "child" {
						t.Errorf("%+v, %v; want %s", o.Troubles, err, want.trouble)
					}
				}
				check()
				time.Sleep(17 * time.Second) // now it is listed by what it waits for
				check()

				q.must(q.liveNode().Terminate(q.within(time.Minute), api.TerminateRequest{Instance: refOf("it")}))
				o, err := q.liveNode().Overview(q.within(time.Minute), "default")
				if err != nil || slices.ContainsFunc(o.Troubles, func(g history.Trouble) bool { return g.Kind == history.TroubleActivity }) {
					t.Errorf("after its end: %+v, %v", o.Troubles, err)
				}
			})
		})
	}
}

func TestOverviewNamesAStoppedRollout(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		g := newGuarded(w)
		overview := func() history.Overview {
			o, err := w.nodes["b"].Overview(w.within(time.Minute), "default")
			if err != nil {
				t.Fatal(err)
			}
			return o
		}
		g.replace("wrong", "a")
		if o := overview(); len(o.Troubles) != 1 || o.Troubles[0].Kind != history.TroublePreflight || o.Troubles[0].Filter.Name != "standing" ||
			!strings.HasPrefix(o.Troubles[0].Detail, "Node a does not run it, and is not ready: it would park 12 of") {
			t.Errorf("during the rollout: %+v", o.Troubles)
		}
		g.crash("a")
		time.Sleep(time.Minute) // of the bubble's time
		if o := overview(); len(o.Troubles) != 0 || !slices.Equal(o.NodeProblems, []string{"node a is down"}) {
			t.Errorf("without the node: %+v", o)
		}
		g.program = "first"
		g.start("a", 3)
		w.serving("a")
		if o := overview(); len(o.Troubles)+len(o.NodeProblems) != 0 {
			t.Errorf("after the rollback: %+v", o)
		}
	})
}
