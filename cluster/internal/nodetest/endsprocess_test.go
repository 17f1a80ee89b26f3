//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// provoke makes lethal end the process in the given way.
func (m *mortals) provoke(how string) api.InstanceRef {
	m.armed.Store(how != "replay")
	ref := m.insistOnStart("culprit", how)
	m.supervise(time.Second)
	m.armed.Store(true)
	who := requestNow("provoke")
	switch how {
	case "replay":
		m.kill("a", m.lifeOf("a"))
		fallthrough
	case "event":
		m.insist(func(ctx context.Context, n *testNode) error {
			return n.Raise(ctx, api.RaiseRequest{Instance: ref, Name: "item", Data: history.Payload("1"), Identity: who})
		})
	case "update":
		m.insist(func(ctx context.Context, n *testNode) error {
			_, err := n.Update(ctx, api.UpdateRequest{Instance: ref, Name: "lethal-update", Input: history.Payload("1"), Identity: who})
			return err
		})
	}
	return ref
}

func (m *mortals) heldSeries() (all string) {
	page := httptest.NewRecorder()
	m.nodes["a"].MetricsHandler().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	for line := range strings.Lines(page.Body.String()) {
		if strings.HasPrefix(line, "reprise_code_held{") {
			all += line
		}
	}
	return all
}

func TestCodeThatEndsTheProcessIsHeld(t *testing.T) {
	dose.FullOnly(t, "it starts many nodes")
	for name, c := range map[string]struct {
		how string
		*mortals
	}{
		"one node":           {"start", &mortals{size: 1}},
		"three nodes":        {"next execution", &mortals{size: 3, restartAfter: 100 * time.Millisecond}},
		"slow supervisor":    {"local activity", &mortals{size: 3, restartAfter: 6 * time.Second}},
		"five nodes":         {"event", &mortals{size: 5, restartAfter: 6 * time.Second}},
		"update":             {"update", &mortals{size: 1, restartAfter: time.Second}},
		"only in a replay":   {"replay", &mortals{size: 1}},
		"on the other nodes": {"start", &mortals{size: 5, restartAfter: 6 * time.Second, withCode: []string{"c", "d", "e"}}},
	} {
		t.Run(name, func(t *testing.T) {
			withMortals(t, c.mortals, func(t *testing.T, m *mortals) {
				m.network.SetUsual(peer.Fault{MinDelay: time.Millisecond, MaxDelay: time.Millisecond})
				ref := m.provoke(c.how)
				var innocent []api.InstanceRef
				for i := range 8 {
					innocent = append(innocent, m.insistOnStart(fmt.Sprint("innocent", i), "slow"))
				}
				m.supervise(35 * time.Second)
				m.diedAtMost(5)
				m.heldCause(ref)
				m.hasEnded(innocent...)
			})
		})
	}
}

func TestHeldCodeIsNamedAndGetsOut(t *testing.T) {
	for name, getOut := range map[string]func(*mortals, api.InstanceRef){
		"retry": func(m *mortals, ref api.InstanceRef) {
			m.must(m.retryHeld(ref))
			m.supervise(10 * time.Second)
			m.diedAtMost(1)
			m.heldCause(ref)
			m.armed.Store(false)
			m.must(m.retryHeld(ref))
		},
		"terminate": func(m *mortals, ref api.InstanceRef) {
			m.must(m.nodes["a"].Terminate(m.within(time.Minute), api.TerminateRequest{Instance: ref}))
			again := startOf("lethal", string(ref.ID), "harmless")
			again.Identity, again.Execution, again.Reuse = requestNow("again"), "again", api.DefaultReuse()
			m.launch(m.nodes["a"], again)
		},
		"release": func(m *mortals, ref api.InstanceRef) {
			m.restartAll()
			m.supervise(5 * time.Second)
			m.heldCause(ref)
			m.armed.Store(false)
			m.program = "second"
			m.restartAll()
		},
		"time": func(m *mortals, ref api.InstanceRef) {
			m.supervise(4 * time.Minute) // a try after one minute, and the next one four minutes later
			m.diedAtMost(1)
			m.armed.Store(false)
			m.supervise(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withMortals(t, &mortals{size: 1}, func(t *testing.T, m *mortals) {
				ref := m.provoke("start")
				m.supervise(10 * time.Second)
				m.diedAtMost(4)
				o, err := m.nodes["a"].Overview(m.within(time.Minute), ref.Hub)
				m.must(err)
				answer, err := m.nodes["a"].Why(m.within(time.Minute), ref)
				m.must(err)
				for text, want := range map[string]string{
					m.logged():                     `msg="quarantined code that ends the process" node=a taskhub=default instance=culprit code="orchestrator \"lethal\""`,
					m.heldCause(ref).String():      `its next try; it is quarantined, because it may end the process: orchestrator "lethal" was running when 3 processes ended, the last one on node a`,
					m.heldSeries():                 `reprise_code_held{code="orchestrator \"lethal\"",instance_id="culprit",taskhub="default"} 1`,
					fmt.Sprintf("%+v", o.Troubles): `Title:orchestrator "lethal" is quarantined, because it may end the process`,
					fmt.Sprint(answer.Advice):      "[reprise retry culprit]",
				} {
					if !strings.Contains(text, want) {
						t.Errorf("%s\nlacks %s", text, want)
					}
				}
				getOut(m, ref)
				m.supervise(10 * time.Second)
				m.diedAtMost(0)
				m.hasEnded(ref)
				if err := m.retryHeld(ref); !errors.Is(err, api.ErrStale) || m.heldSeries() != "" {
					t.Errorf("a retry after the end: %v; metrics: %s", err, m.heldSeries())
				}
			})
		})
	}
}

func (m *mortals) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func TestNameOfManyCulpritsIsHeld(t *testing.T) {
	dose.FullOnly(t, "it starts many nodes")
	for _, every := range []int{1, 20} {
		t.Run(fmt.Sprint("one in ", every), func(t *testing.T) {
			withMortals(t, &mortals{size: 3, restartAfter: time.Second}, func(t *testing.T, m *mortals) {
				var all []api.InstanceRef
				for i := range 200 {
					req := startOf("lethal", fmt.Sprint(i), map[bool]string{true: "start"}[i%every == 0])
					req.ScheduledStart = time.Now().Add(time.Second)
					all = append(all, m.launch(m.nodes["a"], req))
				}
				m.supervise(50 * time.Second)
				m.diedAtMost(20)
				late := m.launch(m.nodes["a"], startOf("lethal", "late", "harmless"))
				m.run(m.nodes["a"], m.nodes["b"], startOf("chain", "another name", 3))
				if reason := m.heldCause(late).Reason; !strings.Contains(reason, "so all its instances wait") {
					t.Error(reason)
				}
				m.armed.Store(false) // a retry that succeeds lets the others follow
				m.must(m.retryHeld(late))
				m.supervise(10 * time.Second)
				m.hasEnded(late)
				m.supervise(time.Minute)
				m.hasEnded(all...)
			})
		})
	}
}

func TestOperationThatEndsTheProcess(t *testing.T) {
	withMortals(t, &mortals{size: 3, restartAfter: time.Second}, func(t *testing.T, m *mortals) {
		m.network.SetUsual(peer.Fault{MinDelay: 40 * time.Millisecond, MaxDelay: 40 * time.Millisecond}) // commits take longer than operations
		lethalInput := "-100" + strings.Repeat(" ", 100<<10)                                             // the leader does not keep so much in memory
		ref, due := entityRef("@minefield@x"), time.Now().Add(3*time.Second)
		for i, n := range []string{"1", "2", lethalInput, "4"} {
			req := api.SignalRequest{Entity: ref, Operation: "tread", Input: history.Payload(n), ScheduledTime: due.Add(time.Duration(i) * time.Millisecond), Identity: requestNow(i)}
			m.must(m.nodes["a"].Signal(m.within(time.Minute), req))
		}
		m.supervise(30 * time.Second)
		m.diedAtMost(5)
		if reason := m.heldCause(ref).Reason; !strings.Contains(reason, `operation "tread" of entity "minefield"`) {
			t.Error(reason)
		}
		resolve := api.ResolveRequest{Activity: api.PendingActivity{Instance: ref, TaskID: history.NoID}, Failure: &history.Failure{Message: "skipped"}, Identity: requestNow("skip")}
		for range 2 { // it takes effect once
			m.must(m.nodes["b"].Resolve(m.within(time.Minute), resolve))
		}
		m.settled(m.nodes["a"], ref.ID, func(e api.Entity) bool { return string(e.State) == "7" && e.Backlog == 0 })
		if failed := m.failedSignals(m.nodes["a"]); len(failed) != 1 || string(failed[0].Input) != lethalInput {
			t.Errorf("the failed signals are %.300s", fmt.Sprintf("%+v", failed))
		} else if !failed[0].Failure.MayHaveActed {
			t.Error("the operation has begun, but its failure says that it has not acted")
		}
		resolve.Identity = requestNow("again")
		if err := m.nodes["b"].Resolve(m.within(time.Minute), resolve); !errors.Is(err, api.ErrStale) {
			t.Errorf("resolve of an entity that is not quarantined: %v", err)
		}
		m.supervise(time.Second)
		m.diedAtMost(0)
	})
}

// Only the query is held. Its instance goes on.
func TestQueryThatEndsTheProcess(t *testing.T) {
	withMortals(t, &mortals{size: 3, restartAfter: time.Second}, func(t *testing.T, m *mortals) {
		ref := m.provoke("query")
		m.insist(func(ctx context.Context, n *testNode) error {
			_, err := n.Query(ctx, api.QueryRequest{Instance: ref, Name: "lethal-query"})
			return err
		})
		m.supervise(40 * time.Second)
		m.diedAtMost(5)
		if _, err := m.ask(m.nodes["a"], "culprit", "lethal-query"); !errors.Is(err, contract.ErrNoHandler) || !strings.Contains(err.Error(), `query "lethal-query" of orchestrator "lethal" was running`) {
			t.Errorf("the query: %v", err)
		}
		m.must(m.nodes["a"].Raise(m.within(time.Minute), api.RaiseRequest{Instance: ref, Name: "item", Data: history.Payload("1")}))
		m.endsSoon(ref)
	})
}

func TestPreflightThatEndsTheProcess(t *testing.T) {
	withMortals(t, &mortals{size: 1}, func(t *testing.T, m *mortals) {
		m.armed.Store(false)
		m.launch(m.nodes["a"], startOf("lethal", "open", "replay"))
		m.armed.Store(true)
		m.program, m.tune = "second", func(c *cluster.Config) { c.Preflight = true }
		m.restartAll()
		m.supervise(20 * time.Second)
		m.diedAtMost(4)
		m.run(m.nodes["a"], m.nodes["a"], startOf("chain", "another name", 3))
		if got := m.heldSeries(); !strings.Contains(got, `preflight of orchestrator \"lethal\"`) {
			t.Errorf("the metrics are %q", got)
		}
	})
}

func TestInnocentCodeSurvivesAStormOfKills(t *testing.T) {
	dose.FullOnly(t, "it starts many nodes")
	withMortals(t, &mortals{size: 3, restartAfter: 200 * time.Millisecond}, func(t *testing.T, m *mortals) {
		var all []api.InstanceRef
		for i := range 200 {
			all = append(all, m.insistOnStart(fmt.Sprint(i), "slow"))
			if m.supervise(200 * time.Millisecond); i%8 == 0 {
				name := m.names()[i%3]
				m.kill(name, m.lifeOf(name))
			}
		}
		m.supervise(90 * time.Second) // one that is quarantined by mistake has its try
		m.hasEnded(all...)
	})
}

func TestEpisodeThatEndsWorkersIsHeld(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		var all []*puppet
		for i := range 8 {
			all = append(all, w.puppet(fmt.Sprint("n", 1+i%3), workers.Hello{}))
		}
		ref := w.submit(startOf("script", "culprit", 0))
		deaths := 0
		for range 300 {
			time.Sleep(100 * time.Millisecond) // until a worker has the item
			for _, p := range all {
				if len(p.items) > 0 {
					p.next()
					p.leave()
					deaths++
				}
			}
		}
		if causes := w.status(w.nodes["n1"], ref).Causes; deaths != 4 || causes[0].State != history.CodeEndsProcess {
			t.Errorf("%d workers have ended, and the instance waits for %v", deaths, causes)
		}
	})
}
