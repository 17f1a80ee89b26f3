//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
)

var shipAgain = history.Decision{Choice: history.RunAgain, Step: "ship"}

func TestGuardedRewindReadsTheClockAgain(t *testing.T) {
	inEachOutlet(t, func(s *outlet) {
		s.fails(func(o *reprise.Orchestration) error {
			shipped := outletStep("ship").Start(o, "1")
			if _, err := outletStep("pay").Call(o, "order"); err != nil {
				return err
			}
			if o.Now().Year() > 2100 {
				return errors.New("the offer has expired")
			}
			mailErr := s.call(o, "mail", "invoice")
			_, err := shipped.Await(o)
			return errors.Join(err, mailErr)
		}, "ship 1")
		s.plans(history.PlanProposed, "ship overtaken, pay result-kept, mail unclaimed")
		s.rewind(shipAgain)
		s.completes("pay order, mail invoice, ship 1")
	})
}

// ships returns code that ships parcels, two at a time.
func (s *outlet) ships(parcels string) outletCode {
	return func(o *reprise.Orchestration) error {
		_, err := reprise.Map(o, strings.Fields(parcels), 2, func(o *reprise.Orchestration, parcel string) reprise.Future[string] {
			return outletStep("ship").Start(o, parcel)
		})
		if err != nil {
			return err
		}
		return s.call(o, "mail", "report")
	}
}

func TestGuardedRewindOfOneFailureInAMap(t *testing.T) {
	inEachOutlet(t, func(s *outlet) {
		s.fails(s.ships("1 22 333 4444"), "ship 1")
		s.plans(history.PlanProposed, "ship same-key, ship result-kept, ship unclaimed, ship unclaimed")
		s.rewind()
		s.completes("ship 22, ship 333, ship 4444, ship 1, mail report")
	})
}

func TestGuardedRewindOfAllSlotsOfAMap(t *testing.T) {
	const plan, all = "ship same-key, ship same-key, ship unclaimed, ship unclaimed", "ship 333, ship 4444, ship 1, ship 22"
	for _, changed := range []bool{false, true} {
		inEachOutlet(t, func(s *outlet) {
			s.fails(s.ships("1 22 333 4444"), "ship 1", "ship 22")
			s.plans(history.PlanProposed, plan)
			if changed {
				s.deploy(s.ships("1 22 333 other"))
			}
			s.rewind()
			if changed { // the later items stay guarded
				s.parks("ship other-input", all)
				s.rewind(history.Decision{Choice: history.KeepResult, Step: "ship"})
			}
			s.completes(all + ", mail report")
		})
	}
}

func TestGuardedRedoBeforeAnUnchangedReceipt(t *testing.T) {
	inEachOutlet(t, func(s *outlet) {
		s.fails(func(o *reprise.Orchestration) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.Step(o, &saga, outletStep("pay"), outletStep("refund"), "order").Await(o); err != nil {
				return err
			}
			if err := s.call(o, "mail", "receipt"); err != nil {
				return err
			}
			return s.call(o, "ship", "1")
		}, "ship 1")
		if p := s.preview(); !slices.Equal(p.Objections, []history.Objection{history.ObjectionUndone}) {
			s.t.Fatalf("without a choice, the objections are %v", p.Objections)
		}
		s.undone = history.RedoUndone
		s.plans(history.PlanProposed, "pay new-key, mail unclaimed, ship same-key, refund undo-forgotten")
		s.rewind()
		s.completes("pay order, mail receipt, refund order, pay order, ship 1")
	})
}

func TestGuardedRewindAfterAnotherCardHasPaid(t *testing.T) {
	inEachOutlet(t, func(s *outlet) {
		s.fails(func(o *reprise.Orchestration) error {
			declined := s.call(o, "pay", "A")
			if declined != nil {
				if err := s.call(o, "pay", "B"); err != nil {
					return err
				}
			}
			if err := s.call(o, "ship", "1"); err != nil {
				return errors.Join(declined, err)
			}
			return nil
		}, "pay A", "ship 1")
		s.undone = s.undone.AllowRepeats() // that does not switch the guard off
		s.plans(history.PlanProposed, "pay overtaken, pay unclaimed, ship same-key")
		s.rewind(history.Decision{Choice: history.KeepFailure, Step: "pay"})
		s.completes("pay B, ship 1")
	})
}

// pays returns code that pays, even if the parcel has not been shipped.
func (s *outlet) pays(amount string) outletCode {
	return func(o *reprise.Orchestration) error {
		_, shipped := outletStep("ship").Call(o, "1")
		if _, err := outletStep("mail").Call(o, "invoice"); err != nil {
			return err
		}
		return errors.Join(shipped, s.call(o, "pay", amount))
	}
}

func TestGuardedRewindWithAnotherInput(t *testing.T) {
	t.Parallel()
	for name, repair := range map[string]func(*outlet){
		"decision": func(s *outlet) { s.rewind(history.Decision{Choice: history.KeepResult, Step: "pay"}) },
		"rollback": func(s *outlet) { s.deploy(s.pays("100")) },
	} {
		t.Run(name, func(t *testing.T) {
			inEachOutlet(t, func(s *outlet) {
				s.fails(s.pays("100"), "ship 1")
				s.deploy(s.pays("119"))
				s.rewind(shipAgain)
				pay := s.parks("pay other-input", "mail invoice, pay 100, ship 1").Steps[0]
				if string(pay.Input) != `"100"` || string(pay.NewInput) != `"119"` || !slices.Contains(pay.Choices, history.KeepResult) {
					s.t.Errorf("the inputs are %s and %s, and the choices %v", pay.Input, pay.NewInput, pay.Choices)
				}
				repair(s)
				s.completes("mail invoice, pay 100, ship 1")
			})
		})
	}
}

// outlet has one order on three nodes, and the services that it uses.
type outlet struct {
	*testCluster
	outletKind
	undone   history.Undone
	worker   *testGoWorker
	requests int

	services sync.Mutex // guards the fields below
	down     []string   // the effects that fail
	keys     map[string]bool
	effects  []string
}

type outletKind struct {
	rules    rules
	onWorker bool
	calls    []reprise.ActivityOption // for [outlet.call]
}

type outletCode func(*reprise.Orchestration) error

var (
	outletOrder = api.InstanceRef{Hub: history.DefaultTaskHub, ID: "order"}
	outletNodes = []string{"n1", "n2", "n3"}
)

func inEachOutlet(t *testing.T, test func(*outlet)) {
	local := []reprise.ActivityOption{reprise.Local()}
	for name, kind := range map[string]outletKind{
		"embedded":              {},
		"old rules on a worker": {rules: oldRules, onWorker: true},
		"local on a worker":     {onWorker: true, calls: local},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble(t, func(_ *testing.T, w *testCluster) {
				w.bindsNothing, w.options = kind.onWorker, kind.rules.options()
				test(&outlet{testCluster: w, outletKind: kind, keys: map[string]bool{}})
			})
		})
	}
}

func outletStep(name string) reprise.Activity[string, string] {
	return reprise.NewActivity[string, string](name)
}

func (s *outlet) call(o *reprise.Orchestration, step, input string) error {
	_, err := outletStep(step).Call(o, input, s.calls...)
	return err
}

// serve has an effect once for each key. A longer input takes longer, which fixes the order of parallel steps.
func (s *outlet) serve(ctx context.Context, step, input string) (string, error) {
	time.Sleep(time.Duration(len(input)) * 50 * time.Millisecond) // of simulated time
	effect, key := step+" "+input, reprise.Attempt(ctx).Key
	s.services.Lock()
	defer s.services.Unlock()
	if slices.Contains(s.down, effect) {
		return "", reprise.NonRetryable(errors.New("cannot " + effect))
	}
	if !s.keys[key] {
		s.keys[key], s.effects = true, append(s.effects, effect)
	}
	return key, nil
}

// deploy replaces the worker, or each node in turn.
func (s *outlet) deploy(code outletCode) {
	s.t.Helper()
	s.bind = func(r *reprise.Registry, _ string) {
		for _, step := range []string{"pay", "refund", "mail", "ship"} {
			reprise.Bind(r, outletStep(step), func(ctx context.Context, in string) (string, error) { return s.serve(ctx, step, in) })
		}
		reprise.Bind(r, reprise.NewOrchestrator[int, int]("order"), func(o *reprise.Orchestration, n int) (int, error) { return n, code(o) })
	}
	release := s.newName()
	s.configure = func(c *cluster.Config) {
		if c.Partitions = 1; !s.onWorker {
			c.Program = release
		}
	}
	for _, name := range outletNodes {
		if s.nodes[name] == nil {
			s.start(name, 3)
		} else if !s.onWorker {
			s.killAndStart(name)
		}
	}
	if s.ready(); !s.onWorker {
		return
	}
	if s.worker != nil {
		s.worker.stop()
	}
	r := reprise.NewRegistry(append(s.rules.options(), reprise.WithLogger(slog.New(slog.DiscardHandler)))...)
	s.bind(r, "")
	s.worker = s.goWorker(release, "n1", r, func(c *goworker.Config) { c.Program = release })
}

func (s *outlet) newName() string {
	s.requests++
	return fmt.Sprint("r", s.requests)
}

func (s *outlet) killAndStart(name string) {
	s.t.Helper()
	if s.kill(name); s.worker != nil && name == "n1" {
		s.worker.moveTo(s.nodes["n2"])
		defer func() { s.worker.moveTo(s.nodes["n1"]) }()
	}
	time.Sleep(2 * testDeathDelay) // until another node leads
	s.start(name, 3)
	s.ready()
}

func (s *outlet) leaderOfOrder() (name string) {
	s.t.Helper()
	s.until("the order has a leader", func() bool {
		return slices.ContainsFunc(outletNodes, func(node string) bool {
			name = node
			p, _ := s.nodes[node].Router.PartitionOf(outletOrder)
			return s.nodes[node].Replicas.Leads(p)
		})
	})
	return name
}

// fails runs the order while some effects fail. Afterwards all services work.
func (s *outlet) fails(code outletCode, down ...string) {
	s.t.Helper()
	s.down = down
	s.deploy(code)
	s.eventually(s.nodes["n1"], "leaders are spread", spreadAsPreferred)
	s.endsAs(s.submit(startOf("order", "order", 1)), history.Failed, "")
	s.services.Lock()
	defer s.services.Unlock()
	s.down = nil
}

// rewind kills the leader as soon as it has accepted the request, and then repeats that, like a client without an answer.
func (s *outlet) rewind(decisions ...history.Decision) {
	s.t.Helper()
	req := api.RewindRequest{Instance: outletOrder, Undone: s.undone, Identity: requestNow(s.newName())}
	if len(decisions) > 0 {
		req.Guard = &history.Guard{Decisions: decisions}
	}
	name := s.leaderOfOrder()
	if err := s.nodes[name].Rewind(s.within(time.Minute), req); err != nil {
		s.t.Fatalf("rewind: %v", err)
	}
	s.killAndStart(name)
	if err := s.nodes[name].Rewind(s.within(time.Minute), req); err != nil {
		s.t.Fatalf("repeat the rewind: %v", err)
	}
}

func (s *outlet) preview() *history.Plan {
	s.t.Helper()
	p, err := s.nodes["n1"].Preview(s.within(time.Minute), outletOrder, history.Change{Action: history.Rewind, Undone: s.undone})
	if err != nil || p.Plan == nil {
		s.t.Fatalf("there is no plan: %+v, %v", p, err)
	}
	return p.Plan
}

// plans checks the name and the reason of each step.
func (s *outlet) plans(stage history.PlanStage, want string) *history.Plan {
	s.t.Helper()
	p := s.preview()
	var steps []string
	for _, step := range p.Steps {
		steps = append(steps, fmt.Sprint(step.Name, " ", step.Reason))
	}
	if got := strings.Join(steps, ", "); got != want || p.Stage != stage || !p.Guarded || len(p.Objections) > 0 != strings.Contains(want, "overtaken") {
		s.t.Errorf("want the %s plan %q, got %q: %+v", stage, want, got, p)
	}
	return p
}

// parks checks that the order parks, and that a new leader changes nothing about that.
func (s *outlet) parks(plan, effects string) *history.Plan {
	s.t.Helper()
	s.until("the order is parked", func() bool { return s.preview().Stage == history.PlanParked })
	s.killAndStart(s.leaderOfOrder())
	time.Sleep(3 * time.Second) // of simulated time, until the worker is back, and has tried it again
	s.hasEffects(effects)
	s.checkRows()
	return s.plans(history.PlanParked, plan)
}

func (s *outlet) completes(effects string) {
	s.t.Helper()
	s.endsAs(outletOrder, history.Completed, "1")
	s.hasEffects(effects)
	s.checkRows()
}

// hasEffects ignores the order, which a kill may change.
func (s *outlet) hasEffects(want string) {
	s.t.Helper()
	s.services.Lock()
	defer s.services.Unlock()
	if !slices.Equal(slices.Sorted(slices.Values(s.effects)), slices.Sorted(strings.SplitSeq(want, ", "))) {
		s.t.Fatalf("the effects are %q, want %q", s.effects, want)
	}
}
