//go:build long

package nodetest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

var (
	standing = reprise.NewOrchestrator[string, reprise.None]("standing")
	unbound  = reprise.NewOrchestrator[string, reprise.None]("unbound")
	missing  = reprise.NewActivity[reprise.None, reprise.None]("missing")
	broken   = reprise.NewActivity[reprise.None, reprise.None]("broken", reprise.Retry(1000, time.Second))
	endless  = reprise.NewActivity[reprise.None, reprise.None]("endless")
	narrow   = reprise.NewActivity[reprise.None, reprise.None]("narrow")
	outside  = reprise.NewActivity[reprise.None, reprise.None]("outside")
	proceed  = reprise.NewEvent[reprise.None]("proceed")

	errBroken = reprise.NewError("broken", "the bank is closed")
)

// standstill is a cluster whose orchestrations stand still, each for another cause.
type standstill struct {
	*testCluster
	program string // "first", "wrong" or "repaired"
}

func (s *standstill) bind(r *reprise.Registry, _ string) {
	program := s.program
	repaired := program == "repaired"
	reprise.Bind(r, broken, func(context.Context, reprise.None) (reprise.None, error) {
		if !repaired {
			return reprise.None{}, errBroken
		}
		return reprise.None{}, nil
	})
	blocks := func(ctx context.Context, _ reprise.None) (reprise.None, error) {
		if !repaired {
			<-ctx.Done()
		}
		return reprise.None{}, ctx.Err()
	}
	reprise.Bind(r, endless, blocks)
	reprise.Bind(r, narrow, blocks)
	reprise.LimitActivity(r, narrow, reprise.ActivityLimits{AtOnce: 1})
	reprise.Bind(r, outside, func(ctx context.Context, _ reprise.None) (reprise.None, error) {
		return reprise.None{}, reprise.ErrPending
	})
	stand := func(o *reprise.Orchestration, cause string) (_ reprise.None, err error) {
		switch cause {
		case "activity without a node":
			_, err = missing.Call(o, reprise.None{})
		case "activity that fails":
			_, err = broken.Call(o, reprise.None{})
		case "activity that runs":
			_, err = endless.Call(o, reprise.None{})
		case "activities with a limit":
			var all []reprise.Future[reprise.None]
			for range 4 { // one node more than there are
				all = append(all, narrow.Start(o, reprise.None{}))
			}
			_, err = reprise.All(o, all...)
		case "token":
			_, err = outside.Call(o, reprise.None{})
		case "timer":
			err = o.Sleep(150 * time.Second)
		case "child":
			_, err = standing.Call(o, "event", reprise.ChildID("kid"))
		case "locked entity", "holder":
			err = reprise.Critical(o, reprise.Lock(accountOf(1)), func(*reprise.Section) error { return waitFor(o) })
		case "changed code":
			if program == "wrong" {
				err = o.Sleep(time.Second)
			} else {
				_, err = work.Call(o, 1)
			}
			err = errors.Join(err, waitFor(o))
		default:
			err = waitFor(o)
		}
		return reprise.None{}, err
	}
	reprise.Bind(r, standing, stand)
	if repaired {
		reprise.Bind(r, unbound, stand)
		reprise.Bind(r, missing, func(context.Context, reprise.None) (reprise.None, error) { return reprise.None{}, nil })
	}
}

func waitFor(o *reprise.Orchestration) error {
	_, err := proceed.Await(o)
	return err
}

// deploy restarts one node after the other with a program.
func (s *standstill) deploy(program string) {
	s.t.Helper()
	s.program = program
	for _, name := range []string{"a", "b", "c"} {
		if s.nodes[name] != nil {
			s.crash(name)
		}
		s.start(name, 3)
		if len(s.nodes) == 3 {
			s.ready()
		}
	}
	time.Sleep(10 * time.Second)
}

// TestStandstill: no instance stands still without a cause that its status names. When the cause is
// removed, it continues by itself (G18).
func TestStandstill(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		s := &standstill{testCluster: w}
		w.bind = s.bind
		s.deploy("first")
		causes := []struct {
			id   string
			want history.Cause // without times, and without texts that other tests check
			says string
		}{
			{"event", history.Cause{Kind: history.WaitsForEvent, Target: "proceed"}, `event "proceed"`},
			{"activity without a node", history.Cause{Kind: history.WaitsForActivity, Target: "missing", Task: new(int32), Attempt: 1, State: history.ActivityUnbound, Code: "activity-unbound", NeedsPerson: true},
				`activity "missing" (task 1), attempt 1: no node binds it`},
			{"activity that fails", history.Cause{Kind: history.WaitsForActivity, Target: "broken", Task: new(int32), State: history.ActivityBacksOff}, errBroken.Error()},
			{"activity that runs", history.Cause{Kind: history.WaitsForActivity, Target: "endless", Task: new(int32), Attempt: 1, State: history.ActivityRunning}, "runs on node "},
			{"activities with a limit", history.Cause{Kind: history.WaitsForActivity, Target: "narrow", Task: new(int32), Attempt: 1, State: history.ActivityLimited}, "its limits are reached"},
			{"token", history.Cause{Kind: history.WaitsForActivity, Target: "outside", Task: new(int32), Attempt: 1, State: history.ActivityByToken}, "waits for completion by token at1-"},
			{"timer", history.Cause{Kind: history.WaitsForTimer, Task: new(int32)}, "timer 1, due "},
			{"child", history.Cause{Kind: history.WaitsForChild, Target: "kid", Name: "standing", Task: new(int32)}, `sub-orchestration "standing" (task 1)`},
			{"holder", history.Cause{Kind: history.WaitsForEvent, Target: "proceed"}, `event "proceed"`},
			{"locked entity", history.Cause{Kind: history.WaitsForLock, Target: "@account@1", Task: new(int32)}, "entity @account@1, to enter a critical section"},
			{"changed code", history.Cause{Kind: history.WaitsForCode, State: history.CodeMismatch, Code: "mismatch", NeedsPerson: true}, "fitting code: "},
			{"orchestrator without a node", history.Cause{Kind: history.WaitsForCode, Name: "unbound", State: history.CodeUnbound, Code: "unknown-name", Subject: "unbound", NeedsPerson: true}, `a node that binds orchestrator "unbound"`},
		}
		for _, c := range causes {
			name := standing.Name()
			if c.id == "orchestrator without a node" {
				name = unbound.Name()
			}
			w.launch(w.nodes["a"], startOf(name, c.id, c.id))
			time.Sleep(time.Second)
		}
		var token string
		s.deploy("wrong")
		s.proceed("changed code")
		time.Sleep(time.Minute)
		for _, c := range causes {
			in := w.status(w.nodes["b"], refOf(c.id))
			if waits := strings.Join(in.Waiting, "; "); !strings.Contains(waits, c.says) {
				t.Errorf("%s: the status says %q, want %q in it", c.id, waits, c.says)
			}
			if !slices.ContainsFunc(in.Causes, func(got history.Cause) bool { return sameCause(got, c.want) }) {
				t.Errorf("%s: the status has the causes %+v, want %+v", c.id, in.Causes, c.want)
			}
			if c.id == "token" {
				token = in.Causes[0].Token
			}
		}
		s.deploy("repaired")
		attempt, err := history.ParseAttemptToken(token)
		if err != nil {
			t.Fatal(err)
		}
		complete := api.CompleteRequest{Token: attempt, Result: history.Payload("null"), Identity: requestNow("token", 0)}
		if err := w.nodes["a"].CompleteActivity(w.within(time.Minute), complete); err != nil {
			t.Error(err)
		}
		for _, id := range []string{"event", "kid", "holder", "locked entity", "orchestrator without a node"} {
			s.proceed(id)
		}
		for _, c := range causes {
			in, err := w.nodes["c"].Wait(w.within(2*time.Minute), api.WaitRequest{Instance: refOf(c.id), Ended: true})
			if err != nil || in.Status != history.Completed {
				t.Errorf("%s: %v; %+v", c.id, err, w.status(w.nodes["a"], refOf(c.id)))
			}
		}
	})
}

// A suspect gets no trial while the limits of its activity are reached, so its status names them.
func TestSuspectNamesItsLimit(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		atOnce := 2
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, narrow, func(ctx context.Context, _ reprise.None) (reprise.None, error) {
				<-ctx.Done()
				return reprise.None{}, ctx.Err()
			})
			reprise.LimitActivity(r, narrow, reprise.ActivityLimits{AtOnce: atOnce})
			reprise.Bind(r, standing, func(o *reprise.Orchestration, _ string) (reprise.None, error) {
				_, err := reprise.All(o, narrow.Start(o, reprise.None{}), narrow.Start(o, reprise.None{}))
				return reprise.None{}, err
			})
		}
		w.start("a", 1)
		w.ready()
		w.launch(w.nodes["a"], startOf(standing.Name(), "it", "it"))
		for _, atOnce = range []int{2, 1} {
			time.Sleep(5 * time.Second) // until both run
			w.crash("a")
			w.start("a", 1)
			w.ready()
		}
		time.Sleep(time.Minute) // until one has passed its trial
		in := w.status(w.nodes["a"], refOf("it"))
		if !slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return c.State == history.ActivityLimited }) {
			t.Errorf("the status says %q, want the limit", in.Waiting)
		}
	})
}

// A trial does not stay with the youngest node if the limit of its activity is reached there.
func TestSuspectsFindTheNodesWithRoom(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var running atomic.Int64
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, narrow, func(ctx context.Context, _ reprise.None) (reprise.None, error) {
				running.Add(1)
				defer running.Add(-1)
				<-ctx.Done()
				return reprise.None{}, ctx.Err()
			})
			reprise.LimitActivity(r, narrow, reprise.ActivityLimits{AtOnce: 1})
			reprise.Bind(r, standing, func(o *reprise.Orchestration, _ string) (reprise.None, error) {
				_, err := reprise.All(o, narrow.Start(o, reprise.None{}), narrow.Start(o, reprise.None{}), narrow.Start(o, reprise.None{}))
				return reprise.None{}, err
			})
		}
		names := []string{"a", "b", "c"}
		startAll := func() {
			for _, name := range names {
				w.start(name, 3)
			}
			w.ready()
		}
		startAll()
		w.launch(w.nodes["a"], startOf(standing.Name(), "it", "it"))
		for range 2 {
			time.Sleep(20 * time.Second) // until all run
			for _, name := range names {
				w.crash(name)
			}
			startAll()
		}
		time.Sleep(3 * time.Minute) // one trial after the other
		if n := running.Load(); n != 3 {
			t.Errorf("%d attempts run on three nodes: %q", n, w.status(w.nodes["a"], refOf("it")).Waiting)
		}
	})
}

// sameCause compares what want has, except for times and texts.
func sameCause(got, want history.Cause) bool {
	if want.Attempt == 0 {
		got.Attempt = 0
	}
	known := !got.Since.IsZero() && (got.Task == nil) == (want.Task == nil) && (got.Node != "") == (want.State == history.ActivityRunning)
	got.Task, got.Since, got.Until, got.Began = want.Task, want.Since, want.Until, want.Began
	got.Reason, got.LastFailure, got.Node, got.Token, got.Lost = "", "", "", "", false
	return known && got == want
}

func refOf(id string) api.InstanceRef {
	return api.InstanceRef{Hub: "default", ID: history.InstanceID(id)}
}

func (s *standstill) proceed(id string) {
	s.t.Helper()
	req := api.RaiseRequest{Instance: refOf(id), Name: proceed.Name(), Identity: api.RequestIdentity{ID: "proceed " + id, Sent: time.Now()}}
	if err := s.nodes["a"].Raise(s.within(time.Minute), req); err != nil {
		s.t.Fatalf("raise an event for %s: %v", id, err)
	}
}
