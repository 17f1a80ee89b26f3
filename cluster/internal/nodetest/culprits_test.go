//go:build long

package nodetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func identity(id string) api.RequestIdentity {
	return api.RequestIdentity{ID: id, Sent: time.Now()}
}

// One culprit among long innocent activities, of its own name too, is held after at most five deaths. The others
// go on with their first attempt, and everything names the culprit.
func TestCulpritIsHeld(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		for _, takes := range []time.Duration{0, 4 * time.Second} {
			t.Run(fmt.Sprintf("%d nodes, after %v", nodes, takes), func(t *testing.T) {
				supervised(t, nodes, func(t *testing.T, s *supervisor) {
					innocent := slices.Concat(
						s.order("long", 8, errand{Activity: "archive", Takes: time.Hour}),
						s.order("same", 4, errand{Activity: "convert", Takes: time.Hour}))
					culprit := s.order("bad", 1, errand{Activity: "convert", After: time.Second, Takes: takes, Fatal: true})[0]
					s.passUntil(4*time.Minute, "the culprit is quarantined", s.are(history.ActivityHeld, culprit))
					s.pass(10 * time.Second)
					s.checkNamed(culprit)
					// They wait for a trial of their name, which may come after those of all other suspects.
					s.complete(2*time.Minute, s.order("new", 4, errand{Activity: "convert"})...)
					if s.died() > 5 {
						t.Errorf("%d processes have died", s.died())
					}
					if later := slices.Compact(slices.Clone(s.deaths[2:])); len(later) > 1 {
						t.Errorf("suspects have run on several nodes: %q", s.deaths)
					}
					if err := s.nodes["a"].Terminate(s.within(time.Minute), api.TerminateRequest{Instance: culprit, Identity: identity("end")}); err != nil {
						t.Fatal(err)
					}
					s.passUntil(3*time.Minute, "the innocent run", s.are(history.ActivityRunning, innocent...))
					for _, ref := range innocent {
						if c := s.look(ref).Causes[0]; c.Attempt != 1 {
							t.Errorf("%s waits for %v", ref.ID, c)
						}
					}
					if held := s.heldSeries(); len(held) > 0 {
						t.Errorf("still held: %q", held)
					}
				})
			})
		}
	}
}

// checkNamed checks that the log, the overview, "why" and the metric name the one held activity.
func (s *supervisor) checkNamed(culprit api.InstanceRef) {
	s.t.Helper()
	if !slices.ContainsFunc(strings.Split(s.logged(), "\n"), func(line string) bool {
		return strings.Contains(line, "quarantined an activity") && strings.Contains(line, "instance="+string(culprit.ID)+" activity=convert")
	}) {
		s.t.Error("no log line names the culprit")
	}
	o, err := s.nodes["a"].Overview(s.within(time.Minute), culprit.Hub)
	if err != nil || len(o.Troubles) == 0 || o.Troubles[0].Title != `activity "convert" ends its process` || o.Troubles[0].Example != culprit.ID || o.Troubles[0].Count != 1 {
		s.t.Errorf("the overview has %+v, %v", o.Troubles, err)
	}
	answer, err := s.nodes["a"].Why(s.within(time.Minute), culprit)
	if text := fmt.Sprint(answer.Sentences, answer.Advice); err != nil || !strings.Contains(text, "it is quarantined") || !strings.Contains(text, "reprise retry") {
		s.t.Errorf("why says %s, %v", text, err)
	}
	if held := s.heldSeries(); !slices.Equal(held, []string{"convert " + string(culprit.ID)}) {
		s.t.Errorf("the metric has %q", held)
	}
}

// waysOut end a hold at once, after the cause was repaired.
var waysOut = map[string]func(*supervisor, api.InstanceRef) error{
	"retry": func(s *supervisor, ref api.InstanceRef) error {
		return s.nodes["a"].RetryNow(s.within(time.Minute), api.RetryNowRequest{Activity: s.taskOf(ref), Identity: identity("retry")})
	},
	"resolve": func(s *supervisor, ref api.InstanceRef) error {
		return s.nodes["a"].Resolve(s.within(time.Minute), api.ResolveRequest{Activity: s.taskOf(ref), Result: history.Payload("1"), Identity: identity("resolve")})
	},
	"terminate": func(s *supervisor, ref api.InstanceRef) error {
		return s.nodes["a"].Terminate(s.within(time.Minute), api.TerminateRequest{Instance: ref, Identity: identity("terminate")})
	},
	"release": func(s *supervisor, _ api.InstanceRef) error {
		s.program = "v2"
		s.restart("a")
		return nil
	},
}

// holdName starts many culprits, and waits until their name is held. It returns the three that have ended processes
// alone, and the others.
func (s *supervisor) holdName(n int, e errand) (held, others []api.InstanceRef) {
	s.t.Helper()
	e.After, e.Fatal = time.Second, true
	all := s.order("bad", n, e)
	s.passUntil(3*time.Minute, "the name is quarantined", func() bool { return slices.Contains(s.heldSeries(), e.Activity+" ") })
	s.pass(5 * time.Second)
	series := s.heldSeries()
	for _, ref := range all {
		if slices.Contains(series, e.Activity+" "+string(ref.ID)) {
			held = append(held, ref)
		} else {
			others = append(others, ref)
		}
	}
	return held, others
}

// A bad release has a culprit in every instance. After three, the name is held in the whole cluster.
func TestBadReleaseHoldsName(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		for _, takes := range []time.Duration{0, 4 * time.Second} {
			t.Run(fmt.Sprintf("%d nodes, after %v", nodes, takes), func(t *testing.T) {
				supervised(t, nodes, func(t *testing.T, s *supervisor) {
					held, others := s.holdName(dose.Of(60, 1000), errand{Activity: "convert", Takes: takes})
					others = append(others, s.order("late", 8, errand{Activity: "convert", Fatal: true})...)
					s.complete(10*time.Second, s.order("other", 8, errand{Activity: "archive"})...)
					s.pass(10 * time.Second)
					t.Logf("deaths: %q", s.deaths)
					if len(held) != 3 || s.died() > 10+2*(nodes-1) || !s.are(history.ActivityHeld, others...)() {
						t.Errorf("%d instances are quarantined after %d deaths; another one waits for %q", len(held), s.died(), s.look(others[0]).Waiting)
					}
					o, err := s.nodes["a"].Overview(s.within(time.Minute), held[0].Hub)
					if err != nil || len(o.Troubles) < 2 || o.Troubles[0].Title != `all attempts of activity "convert" are quarantined` || o.Troubles[0].Count != int64(len(held)+len(others)) {
						t.Errorf("the overview has %+v, %v", o.Troubles, err)
					}
				})
			})
		}
	}
}

func TestWaysOutOfHold(t *testing.T) {
	for name, out := range waysOut {
		t.Run(name, func(t *testing.T) {
			supervised(t, 1, func(t *testing.T, s *supervisor) {
				held, others := s.holdName(12, errand{Activity: "convert"})
				s.restart("a") // the hold outlasts it
				s.pass(5 * time.Second)
				if !s.are(history.ActivityHeld, slices.Concat(held, others)...)() {
					t.Fatalf("after a restart: %q", s.look(others[0]).Waiting)
				}
				s.repair()
				if err := out(s, held[0]); err != nil {
					t.Fatal(err)
				}
				s.complete(10*time.Second, others...)
				if name != "terminate" {
					s.complete(5*time.Second, held[0])
				}
				if name == "release" {
					s.complete(5*time.Second, held...)
				}
			})
		})
	}
}

// What is held gets tries by itself, ever more rarely, and goes on when its cause is gone.
func TestHoldEndsByItself(t *testing.T) {
	supervised(t, 1, func(t *testing.T, s *supervisor) {
		held, others := s.holdName(6, errand{Activity: "convert"})
		before := s.died()
		s.pass(3 * time.Minute)
		if tries := s.died() - before; tries != 1 {
			t.Errorf("%d tries in three minutes", tries)
		}
		s.repair()
		s.complete(3*time.Minute, slices.Concat(held, others)...)
	})
}

// Activities that run at most once fail only with the first two deaths, when there is no suspect yet.
func TestAtMostOnceAvoidsSuspects(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			supervised(t, nodes, func(t *testing.T, s *supervisor) {
				var payments []api.InstanceRef
				for i := range 20 {
					// Not in the instant of a death: a leader that dies while it begins an attempt leaves the outcome unknown.
					after := time.Duration(12+i)*time.Second + 371*time.Millisecond
					payments = append(payments, s.order(fmt.Sprint("pay", i, "-"), 2, errand{Activity: "pay", After: after, Takes: 3 * time.Second})...)
				}
				culprit := s.order("bad", 1, errand{Activity: "convert", After: time.Second, Takes: 2 * time.Second, Fatal: true})[0]
				s.passUntil(time.Minute, "the culprit is quarantined", s.are(history.ActivityHeld, culprit))
				s.complete(30*time.Second, payments...)
			})
		})
	}
}

// After two kills, a name that runs at most once is suspected, too. Its long trial does not block the other suspects.
func TestLongAtMostOnceTrialComesLast(t *testing.T) {
	supervised(t, 1, func(t *testing.T, s *supervisor) {
		long := s.order("long", 4, errand{Activity: "archive", Takes: time.Hour})
		for i := range 2 {
			s.order(fmt.Sprint("lost", i, "-"), 2, errand{Activity: "pay", Takes: time.Hour})
			s.pass(6 * time.Second)
			s.kill("a")
			s.pass(time.Second)
			s.ready()
		}
		payments := s.order("pay", 2, errand{Activity: "pay", Takes: time.Hour})
		s.passUntil(time.Minute, "all run", s.are(history.ActivityRunning, slices.Concat(long, payments)...))
	})
}

// Culprits that run at most once fail, so none is held. Their name is.
func TestAtMostOnceCulpritsHoldName(t *testing.T) {
	supervised(t, 1, func(t *testing.T, s *supervisor) {
		var all []api.InstanceRef
		for i := range 12 {
			all = append(all, s.order(fmt.Sprint("pay", i, "-"), 1, errand{Activity: "pay", After: time.Duration(1+3*i) * time.Second, Fatal: true})...)
		}
		s.pass(50 * time.Second)
		if last := all[len(all)-1]; s.died() != 5 || !s.are(history.ActivityHeld, last)() {
			t.Errorf("after %d deaths, the last one waits for %q", s.died(), s.look(last).Waiting)
		}
	})
}

// Planned stops cut long activities off, and move the leaders. That makes no suspect.
func TestPlannedStopsMakeNoSuspects(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			supervised(t, nodes, func(t *testing.T, s *supervisor) {
				long := s.order("long", 12, errand{Activity: "archive", Takes: time.Hour})
				s.pass(time.Second)
				s.kill("a") // from now on, their losses are exact
				s.pass(10 * time.Second)
				for i := range 6 {
					s.restart(s.names[i%nodes])
					s.pass(2 * time.Second)
				}
				s.passUntil(5*time.Second, "all run", s.are(history.ActivityRunning, long...))
				if log := s.logged(); strings.Contains(log, "trial") {
					t.Errorf("the log:\n%s", log)
				}
			})
		})
	}
}

// After a storm of kills, long activities that were all lost again and again do not wait for each other.
func TestStormOfKillsHoldsUpNothing(t *testing.T) {
	dose.FullOnly(t, "it runs thousands of instances")
	supervised(t, 3, func(t *testing.T, s *supervisor) {
		s.slots = 1500
		for _, name := range s.names {
			s.restart(name)
		}
		s.ready()
		long := s.order("long", 2000, errand{Activity: "archive", Takes: time.Hour})
		for i := range 15 {
			s.pass(3 * time.Second)
			s.kill(s.names[i%3])
		}
		began := time.Now()
		s.passUntil(10*time.Minute, "all run", func() bool {
			for len(long) > 0 && s.are(history.ActivityRunning, long[0])() {
				long = long[1:]
			}
			return len(long) == 0
		})
		t.Logf("all run %v after the last kill", time.Since(began))
	})
}

// An activity that ends one worker after the other is held like one that ends nodes.
func TestCulpritOnWorkers(t *testing.T) {
	supervised(t, 3, func(t *testing.T, s *supervisor) {
		var deaths atomic.Int32
		var repaired atomic.Bool
		for _, name := range []string{"a", "b"} {
			go keepWorker(t.Context(), s.nodes[name], &deaths, &repaired)
		}
		start := func(id string) api.InstanceRef {
			req := startOf("scripted", id, nil)
			if _, err := s.nodes["a"].StartInstance(s.within(time.Minute), req); err != nil {
				t.Fatal(err)
			}
			return req.Instance
		}
		innocent := []api.InstanceRef{start("slow1"), start("slow2"), start("slow3")}
		culprit := start("bad")
		// Each worker that has died gets 30 seconds to answer.
		s.passUntil(4*time.Minute, "the culprit is quarantined", s.are(history.ActivityHeld, culprit))
		s.complete(45*time.Second, innocent...)
		if n := deaths.Load(); n > 5 {
			t.Errorf("%d workers have died", n)
		}
		repaired.Store(true)
		if err := waysOut["retry"](s, culprit); err != nil {
			t.Fatal(err)
		}
		s.complete(5*time.Second, culprit)
	})
}

// keepWorker runs a worker, and starts it again after each death. Its orchestrator calls one activity. That takes 20
// seconds, but ends the worker at once in the instance "bad".
func keepWorker(ctx context.Context, n *testNode, deaths *atomic.Int32, repaired *atomic.Bool) {
	for process := 0; ctx.Err() == nil; process++ {
		life, die := context.WithCancel(ctx)
		from := workers.Caller{Hub: "default", Connection: fmt.Sprint(n.self, ":", process)}
		answer := func(after time.Duration, a workers.Answer) {
			select {
			case <-time.After(after):
				_ = n.AnswerWorkItem(life, a) // the item comes again
			case <-life.Done():
			}
		}
		_ = n.ConnectWorker(life, workers.Hello{Caller: from}, func(m *dt.WorkItem) error { // it connects again
			it := overTheWire(m)
			if req := it.GetOrchestratorRequest(); req != nil {
				action := taskAction(0, "scripted.step", "")
				if lastNew(it).GetTaskCompleted() != nil {
					action = endAction(history.Completed, "1")
				}
				go answer(0, workers.Answer{From: from, Kind: history.OrchestratorWork, Token: it.CompletionToken,
					Message: &dt.OrchestratorResponse{InstanceId: req.InstanceId, Actions: []*dt.OrchestratorAction{action}}})
			}
			if req := it.GetActivityRequest(); req != nil {
				id, takes := req.OrchestrationInstance.InstanceId, 20*time.Second
				if id == "bad" {
					if takes = 0; !repaired.Load() {
						deaths.Add(1)
						die()
						return nil
					}
				}
				go answer(takes, workers.Answer{From: from, Kind: history.ActivityWork, Token: it.CompletionToken,
					Message: &dt.ActivityResponse{InstanceId: id, TaskId: req.TaskId, Result: wrapperspb.Bytes([]byte("1"))}})
			}
			return nil
		})
		die()
		select {
		case <-time.After(restartDelay):
		case <-ctx.Done():
		}
	}
}

// Trials wait only briefly for a node that does not return.
func TestTrialsGoOnWithoutADeadNode(t *testing.T) {
	supervised(t, 3, func(t *testing.T, s *supervisor) {
		long := s.order("long", 24, errand{Activity: "archive", Takes: time.Hour})
		s.pass(time.Second)
		s.kill("b")
		s.pass(5 * time.Second)
		s.crash("c")
		s.passUntil(30*time.Second, "all run", func() bool {
			return !slices.ContainsFunc(long, func(ref api.InstanceRef) bool {
				causes := s.look(ref).Causes
				return len(causes) != 1 || causes[0].State != history.ActivityRunning || causes[0].Node == "c"
			})
		})
	})
}
