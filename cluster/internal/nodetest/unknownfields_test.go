//go:build long

package nodetest

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
)

// namesField fails unless "why" and "now" say that some work waits for code with a field, and "why" has the ways out.
func (w *testCluster) namesField(ref api.InstanceRef, field, command string) {
	w.t.Helper()
	a, err := w.nodes["a"].Why(w.within(time.Minute), ref)
	if advice := fmt.Sprint(a.Advice); err != nil || !strings.Contains(a.String(), `field "`+field+`"`) ||
		!strings.Contains(advice, `reprise:"ignore=`+field+`"`) || !strings.Contains(advice, "reprise "+command) {
		w.t.Errorf("why %s: %s %s, %v", ref.ID, a.String(), advice, err)
	}
	o, err := w.nodes["a"].Overview(w.within(time.Minute), history.DefaultTaskHub)
	if err != nil || slices.ContainsFunc(o.Troubles, func(t history.Trouble) bool { return t.Kind == history.TroubleDropped }) ||
		!slices.ContainsFunc(o.Troubles, func(t history.Trouble) bool { return t.Code == "unknown-field" && t.Subject == field }) {
		w.t.Errorf("troubles: %+v, %v", o.Troubles, err)
	}
}

func TestCallsOutlastARollback(t *testing.T) {
	asChild := func(s *cashier) func(*reprise.Registry, string) {
		return func(r *reprise.Registry, release string) {
			if release == "1" {
				//reprisevet:ignore the child stands in for an activity, and only notes its input
				reprise.Bind(r, reprise.NewOrchestrator[bill, reprise.None]("pay"),
					reprise.NoOutput(func(_ *reprise.Orchestration, b bill) error { return s.charge(release, discountedBill{By: b.By}) }))
				return
			}
			//reprisevet:ignore the child stands in for an activity, and only notes its input
			reprise.Bind(r, reprise.NewOrchestrator[discountedBill, reprise.None]("pay"),
				reprise.NoOutput(func(_ *reprise.Orchestration, b discountedBill) error { return s.charge(release, b) }))
		}
	}
	for _, child := range []bool{false, true} {
		t.Run(fmt.Sprint("child=", child), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				w.bindsNothing = true
				w.start("a", 1)
				w.ready()
				s := newCashier(w)
				s.option = reprise.AtMostOnce()
				caller, callee := s.bindCheckout, s.bindCharge
				if child {
					callee, caller = asChild(s), func(r *reprise.Registry, release string) {
						reprise.Bind(r, checkout, func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) {
							in := map[string]any{"1": bill{release}, "2": discountedBill{release, 10}}[release]
							return reprise.NewOrchestrator[any, reprise.None]("pay").Call(o, in)
						})
					}
				}
				newer := s.deploy("2", "a", 4, caller)
				s.order(1, "checkout")
				pass(time.Second)
				newer.stop()
				s.deploy("1", "a", 4, caller, callee)
				pass(6 * time.Minute)
				s.namesField(s.orders[0], "Discount", "terminate")

				s.order(1, "checkout") // other calls of the same name go on
				if _, err := s.nodes["a"].Wait(s.within(10*time.Second), api.WaitRequest{Instance: s.orders[1], Ended: true}); err != nil {
					t.Fatal(err)
				}
				s.deploy("3", "a", 4, callee)
				s.wantLedger("1>1", "2>3")
			})
		})
	}
}

func TestAnUnknownFieldParks(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, reprise.NewActivity[bill, reprise.None]("note"), reprise.NoOutput(func(context.Context, bill) error { return nil }))
			reprise.Bind(r, reprise.NewOrchestrator[bill, reprise.None]("pay"), func(o *reprise.Orchestration, _ bill) (reprise.None, error) {
				return reprise.NewActivity[discountedBill, reprise.None]("note").Call(o, discountedBill{"2", 10}, reprise.Local())
			})
		}
		w.start("a", 1)
		w.ready()
		for id, input := range map[string]string{"own": `{"Discount":10}`, "local": `{}`} {
			req := startOf("pay", id, nil)
			req.Input = history.Payload(input)
			if _, err := w.nodes["a"].StartInstance(w.within(time.Minute), req); err != nil {
				t.Fatal(err)
			}
			pass(time.Second)
			w.namesField(req.Instance, "Discount", "terminate")
		}
	})
}

func TestEntitiesKeepTheirFields(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		d, id := newDiaries(w, "none", "none", "none"), history.EntityID("diary", "a")
		w.start("a", 1)
		w.ready()
		deploy := func(program string, bind func(*reprise.Registry)) *testGoWorker {
			r := reprise.NewRegistry()
			bind(r)
			return d.goWorker(program, "a", r, func(c *goworker.Config) { c.Program = program })
		}
		release := func(name string) func(*reprise.Registry) {
			return func(r *reprise.Registry) { (&diaries{release: map[string]string{"": name}}).bindRelease(r, "") }
		}
		deploy("1", release("v1")).stop()
		running := deploy("2", release("v2"))
		d.send(id, "star 1")
		d.has(id, 0, "star 1")
		running.stop()

		running = deploy("1", release("v1"))
		d.send(id, "write 2")
		pass(time.Minute)
		d.hasStars(id, 1, 1, "star 1")
		w.namesField(entityRef(id), "Stars", "purge")
		if a, err := w.nodes["a"].Why(w.within(time.Minute), entityRef(id)); err != nil || strings.Contains(a.String(), "decode") {
			t.Errorf("why blames the decoding: %s, %v", a.String(), err)
		}
		running.stop()

		type hotfix struct{ Lines []string } // it counts as the newest
		deploy("1 with a hotfix", func(r *reprise.Registry) { bindDiary(r, "write", func(s *hotfix, _ int) { s.Lines = nil }) })
		d.hasStars(id, 1, 1, "star 1")
		running = deploy("2", release("v2"))
		d.hasStars(id, 1, 0, "star 1", "write 2")
		running.stop()

		d.send(id, "write 3")
		d.hasStars(id, 1, 1, "star 1", "write 2")
		deploy("3", func(r *reprise.Registry) {
			bindDiary(r, "write", func(s *diaryV3, n int) { s.Lines = append(s.Lines, fmt.Sprint("write ", n)) })
		})
		d.hasStars(id, 0, 0, "star 1", "write 2", "write 3")
	})
}

func TestAnOperationThatNoCodeRunsCanBeWithdrawn(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		d, id, misspelt := newDiaries(w, "", "", ""), history.EntityID("diary", "a"), history.EntityID("dairy", "a")
		w.bind = func(r *reprise.Registry, _ string) {
			bindDiary(r, "write", func(s *diaryV1, b bill) { s.Lines = append(s.Lines, b.By) })
		}
		w.start("a", 1)
		w.ready()
		withdraw := func(id history.InstanceID) error {
			d.sent++
			return w.nodes["a"].Resolve(w.within(time.Minute), api.ResolveRequest{
				Activity: api.PendingActivity{Instance: entityRef(id), TaskID: history.NoID},
				Failure:  &history.Failure{Message: "a typo"}, Identity: requestNow("withdraw", d.sent),
			})
		}
		d.send(id, `wirte {}`, `write {"By":"2","Discount":10}`, `write {"By":"1"}`)
		d.has(id, 3)
		if err := withdraw(id); err != nil {
			t.Fatal(err)
		}
		d.has(id, 2)
		w.namesField(entityRef(id), "Discount", "resolve")
		if err := withdraw(id); err != nil {
			t.Fatal(err)
		}
		d.has(id, 0, "1")

		d.signal(w.nodes["a"], misspelt, "write", json.RawMessage(`{}`), requestNow("misspelt", 0))
		d.has(misspelt, 1)
		if err := withdraw(misspelt); err != nil {
			t.Fatal(err)
		}
		d.has(misspelt, 0)
		if o, err := w.nodes["a"].Overview(w.within(time.Minute), history.DefaultTaskHub); err != nil ||
			slices.ContainsFunc(o.Troubles, func(t history.Trouble) bool { return t.Kind == history.TroubleUnbound }) {
			t.Errorf("troubles: %+v, %v", o.Troubles, err)
		}
	})
}

func TestASagaDoesNotUndoAWithdrawnOperation(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		d, id, diary := newDiaries(w, "", "", ""), history.EntityID("diary", "a"), reprise.NewEntity[diaryV1]("diary")
		w.bind = func(r *reprise.Registry, _ string) {
			bindDiary(r, "refund", func(s *diaryV1, _ int) { s.Lines = append(s.Lines, "refund") })
			operation := func(name string) reprise.Operation[diaryV1, int, reprise.None] {
				return reprise.NewOperation[int, reprise.None](diary, name)
			}
			reprise.Bind(r, checkout, func(o *reprise.Orchestration, _ reprise.None) (_ reprise.None, err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				return reprise.Step(o, &saga, operation("charge").On(diary.Key("a")), operation("refund").On(diary.Key("a")), 1).Await(o)
			})
		}
		w.start("a", 1)
		w.ready()
		s := newCashier(w)
		s.order(1, "checkout")
		pass(time.Second)
		d.has(id, 1)
		if err := w.nodes["a"].Resolve(w.within(time.Minute), api.ResolveRequest{
			Activity: api.PendingActivity{Instance: entityRef(id), TaskID: history.NoID},
			Failure:  &history.Failure{Message: "no code"}, Identity: requestNow("withdraw"),
		}); err != nil {
			t.Fatal(err)
		}
		if _, err := w.nodes["a"].Wait(w.within(time.Minute), api.WaitRequest{Instance: s.orders[0], Ended: true}); err != nil {
			t.Fatal(err)
		}
		d.has(id, 0)
	})
}
