//go:build long

package nodetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
)

var (
	// A sale waits for "pay" if its input says so. It returns the releases of its child and of an entity.
	sale       = reprise.NewOrchestrator[string, string]("sale")
	saleChild  = reprise.NewOrchestrator[int, string]("sale.child")
	saleStep   = reprise.NewActivity[int, string]("sale.step")
	salePay    = reprise.NewEvent[int]("pay")
	tills      = reprise.NewEntity[int]("till")
	saleTill   = reprise.NewOperation[int, string](tills, "ring")
	saleRefund = reprise.NewUpdate[int, string]("refund")
)

// shop has releases that say which of them has run what.
type shop struct {
	*testCluster
	mu  sync.Mutex
	ran map[history.InstanceID]string // each release that has run an instance's code, also in a replay
}

func withShop(t *testing.T, f func(*testing.T, *shop)) {
	withPlainNodes(t, func(t *testing.T, w *testCluster) { f(t, &shop{testCluster: w, ran: map[history.InstanceID]string{}}) })
}

func (s *shop) liveNode() *testNode { return cmp.Or(s.nodes["n1"], s.nodes["n2"]) }

func (s *shop) ranOn(ref api.InstanceRef) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ran[ref.ID]
}

// release starts a worker. bug runs at the start of each sale.
func (s *shop) release(name, node string, bug func(history.InstanceID) error) *testGoWorker {
	r := reprise.NewRegistry()
	reprise.Bind(r, sale, func(o *reprise.Orchestration, mode string) (string, error) {
		//reprisevet:ignore the test notes where the code runs
		s.note(o.InstanceID(), name)
		if bug != nil {
			if err := bug(o.InstanceID()); err != nil {
				return "", err
			}
		}
		if name == "v2" {
			saleRefund.Handle(o, func(int) (string, error) { return "refunded", nil })
		}
		if mode != "quick" {
			if _, err := salePay.Await(o); err != nil {
				return "", err
			}
		}
		if mode == "again" {
			return "", sale.ContinueAsNew(o, "quick")
		}
		if on, err := saleStep.Call(o, 0); err != nil || on != name {
			return "its activity ran on " + on, err
		}
		child, err := saleChild.Call(o, 0)
		if err != nil {
			return "", err
		}
		till, err := saleTill.Call(o, tills.Key("1"), 0)
		return child + " " + till, err
	})
	reprise.Bind(r, saleStep, func(context.Context, int) (string, error) { return name, nil })
	reprise.Bind(r, saleChild, func(*reprise.Orchestration, int) (string, error) { return name, nil })
	reprise.Bind(r, saleTill, func(*reprise.EntityContext, *int, int) (string, error) { return name, nil })
	return s.goWorker(name, node, r, func(c *goworker.Config) { c.Program = name })
}

func (s *shop) note(id history.InstanceID, release string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !strings.Contains(s.ran[id], release) {
		s.ran[id] += release
	}
}

func (s *shop) canary(release string, percent float64, autoStop bool) {
	s.t.Helper()
	if err := s.liveNode().SetCanary(s.within(time.Minute), "default", history.Canary{Release: release, Percent: percent, AutoStop: autoStop}); err != nil {
		s.t.Fatal(err)
	}
	settleWork()
}

func (s *shop) sales(prefix, mode string, n int) (refs []api.InstanceRef) {
	for i := range n {
		refs = append(refs, s.launch(s.liveNode(), startOf("sale", fmt.Sprint(prefix, i), mode)))
	}
	return refs
}

func (s *shop) pay(refs ...api.InstanceRef) {
	s.t.Helper()
	for _, ref := range refs {
		req := api.RaiseRequest{Instance: ref, Name: "pay", Data: history.Payload("0"), Identity: api.RequestIdentity{ID: "pay " + string(ref.ID), Sent: time.Now()}}
		if err := s.liveNode().Raise(s.within(time.Minute), req); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *shop) outcome(ref api.InstanceRef) string {
	s.t.Helper()
	in, err := s.liveNode().Wait(s.within(2*time.Minute), api.WaitRequest{Instance: ref, Ended: true, Payloads: true})
	if err != nil {
		s.t.Fatalf("%s: %v; it waits for %q", ref.ID, err, s.status(s.liveNode(), ref).Waiting)
	}
	return fmt.Sprint(in.Status, " ", strings.Trim(string(in.Output), `"`))
}

func (s *shop) wantOutcome(want string, refs ...api.InstanceRef) {
	s.t.Helper()
	for _, ref := range refs {
		if got := s.outcome(ref); got != fmt.Sprint(history.Completed, " ", want) {
			s.t.Errorf("%s is %s, want the output %s", ref.ID, got, want)
		}
	}
}

func (s *shop) releases() (history.Canary, map[string]history.ReleaseUse) {
	s.t.Helper()
	r, err := s.liveNode().Releases(s.within(time.Minute), "default")
	if err != nil {
		s.t.Fatal(err)
	}
	byName := make(map[string]history.ReleaseUse)
	for _, u := range r.All {
		byName[u.Release] = u
	}
	return r.Canary, byName
}

func TestABrokenCanaryStopsItself(t *testing.T) {
	for name, bug := range map[string]func(history.InstanceID) error{
		"fails":  func(history.InstanceID) error { return errors.New("broken") },
		"panics": func(history.InstanceID) error { panic("broken") },
	} {
		t.Run(name, func(t *testing.T) {
			withShop(t, func(t *testing.T, s *shop) {
				d, err := s.liveNode().Describe(s.within(time.Minute))
				if err != nil {
					t.Fatal(err)
				}
				judge := d.Partitions[0].Leader
				old := s.release("v1", judge, nil)
				open := s.sales("open", "waits", 20)
				s.canary("v2", 10, true)
				bad := s.release("v2", judge, bug)
				var all []api.InstanceRef
				for round := range 30 {
					if round == 3 { // before there is proof; both releases lose their node
						s.crash(judge)
						bad.moveTo(s.liveNode())
						time.Sleep(5 * time.Second)
						old.moveTo(s.liveNode())
					}
					all = append(all, s.sales(fmt.Sprint("sale", round, "-"), "quick", 10)...)
					time.Sleep(time.Second)
				}
				s.pay(open...)
				s.wantOutcome("v1 v1", open...)
				tried := 0
				for i, ref := range all {
					switch got, ran := s.outcome(ref), s.ranOn(ref); {
					case ran == "v1", name == "panics" && ran == "v2v1": // nothing of it was recorded
						s.wantOutcome("v1 v1", ref)
					case ran != "v2" || !strings.HasPrefix(got, history.Failed.String()):
						t.Errorf("%s ran on %s, and is %s", ref.ID, ran, got)
					}
					if s.ranOn(ref) != "v1" {
						if tried++; i >= 200 {
							t.Errorf("the canary still got run %d", i)
						}
					}
				}
				s.start(judge, 3)
				s.ready()
				settleWork() // the node starts with the canary that it knew, and then hears of the stop
				c, uses := s.releases()
				if tried < 5 || tried > 20 || c.Percent != 0 || c.Stopped.IsZero() || !strings.Contains(c.Why, `runs of "sale" failed or were stuck, and 0 of`) {
					t.Errorf("after %d runs, the canary is %+v", tried, c)
				}
				if v1, v2 := uses["v1"], uses["v2"]; v1.Failed != 0 || v1.Needed == "" || v2.Needed != "" || name == "fails" && v2.Failed != int64(tried) {
					t.Errorf("the releases are %+v", uses)
				}
				if err := s.liveNode().SetCanary(s.within(time.Minute), "default", history.Canary{}); !errors.Is(err, manage.ErrHubRefused) {
					t.Errorf("the end of a stopped canary with workers: %v", err)
				}
			})
		})
	}
}

func TestRunsStayWithTheirRelease(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		old := s.release("v1", "n1", nil)
		earlier, again := s.sales("earlier", "waits", 2), s.sales("again", "again", 1)
		settleWork()
		s.canary("v2", 50, false)
		canary := s.release("v2", "n2", nil)
		settleWork()
		on := map[string][]api.InstanceRef{}
		mixed := s.sales("mixed", "waits", 40)
		settleWork()
		for _, ref := range mixed {
			on[s.ranOn(ref)] = append(on[s.ranOn(ref)], ref)
		}
		if _, uses := s.releases(); len(on["v1"]) < 12 || len(on["v2"]) < 12 || uses["v2"].Open != int64(len(on["v2"])) || uses["v1"].Open != int64(len(on["v1"])+3) {
			t.Fatalf("the runs are on %v, and the releases are %+v", on, uses)
		}

		// Without a share, the canary keeps its runs through a restart of its node. Entities stay away from it.
		s.canary("v2", 0, false)
		s.wantOutcome("v1 v1", s.sales("none", "quick", 10)...)
		canary.moveTo(nil)
		s.crash("n2")
		s.start("n2", 3)
		s.ready()
		s.pay(on["v2"][1:]...)
		settleWork()
		s.whySays(on["v2"][1], "it belongs to release v2")
		canary.moveTo(s.nodes["n2"])
		s.wantOutcome("v2 v1", on["v2"][1:]...)
		s.pay(on["v1"][1:]...)
		s.wantOutcome("v1 v1", on["v1"][1:]...)
		for release, refs := range on {
			for _, ref := range refs {
				if ran := s.ranOn(ref); ran != release {
					t.Errorf("%s of %s ran on %s", ref.ID, release, ran)
				}
			}
		}

		s.canary("v2", 100, false)
		s.pay(again...)
		s.wantOutcome("v2 v1", again...)
		last := s.sales("last", "waits", 1)
		settleWork()

		// When a release is gone, its runs move, except to the canary. Those of the canary wait for a decision.
		old.stop()
		s.pay(earlier...)
		time.Sleep(time.Minute)
		settleWork()
		s.whySays(earlier[0], "only the canary v2 binds it")
		s.release("v3", "n3", nil)
		s.wantOutcome("v3 v3", earlier...)
		canary.stop()
		s.pay(last...)
		settleWork()
		s.whySays(last[0], "it belongs to release v2")
		s.moveRuns("v2")
		s.wantOutcome("v3 v3", last...)
	})
}

// No release counts a start that has not begun, so the old one may be switched off before it.
func TestACanaryTakesAnEarlierStartThatNoOtherReleaseCan(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		old := s.release("v1", "n1", nil)
		req := startOf("sale", "later", "quick")
		req.ScheduledStart = time.Now().Add(90 * time.Second)
		if _, err := s.liveNode().StartInstance(s.within(time.Minute), req); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		s.canary("v2", 100, false)
		s.release("v2", "n2", nil)
		settleWork()
		if _, uses := s.releases(); uses["v1"].Needed != "" {
			t.Fatalf("the releases are %+v", uses)
		}
		old.stop()
		s.wantOutcome("v2 v2", req.Instance)
	})
}

// A rewind to the start leaves no episode. That does not make a new run.
func TestARewoundRunStaysWithItsRelease(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		var repaired atomic.Bool
		s.release("v1", "n1", func(history.InstanceID) error {
			if repaired.Load() {
				return nil
			}
			return errors.New("broken")
		})
		failing := func(prefix string) api.InstanceRef {
			ref := s.sales(prefix, "quick", 1)[0]
			if got := s.outcome(ref); !strings.HasPrefix(got, history.Failed.String()) {
				t.Fatalf("%s is %s", ref.ID, got)
			}
			return ref
		}
		before := failing("before the canary")
		time.Sleep(time.Second) // simulated; so that the canary is younger than the run
		s.canary("v2", 100, false)
		during := failing("before its workers")
		s.release("v2", "n2", nil)
		settleWork()
		repaired.Store(true)
		for _, ref := range []api.InstanceRef{before, during} {
			if err := s.liveNode().Rewind(s.within(time.Minute), api.RewindRequest{Instance: ref}); err != nil {
				t.Fatal(err)
			}
			s.wantOutcome("v1 v1", ref)
		}
		s.wantOutcome("v2 v1", s.sales("new", "quick", 1)...)
	})
}

func TestANewUpdateFindsTheNewRelease(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.release("v1", "n1", nil)
		open := s.sales("open", "waits", 3)
		settleWork()
		s.release("v2", "n2", nil)
		settleWork()
		if _, err := s.update(s.nodes["n3"], "open0", "refnud", "0", "r0"); err == nil || !strings.Contains(err.Error(), "does not handle") {
			t.Errorf("an update that no release has: %v", err)
		}
		if got, err := s.update(s.nodes["n3"], "open1", "refund", "0", "r1"); got != `"refunded"` || err != nil {
			t.Errorf("the new update: %s, %v", got, err)
		}

		// The update comes in one episode with an event.
		if err := s.nodes["n3"].Suspend(s.within(time.Minute), api.SuspendRequest{Instance: open[2]}); err != nil {
			t.Fatal(err)
		}
		go func() {
			settleWork()
			s.pay(open[2])
			if err := s.nodes["n3"].Resume(s.within(time.Minute), api.ResumeRequest{Instance: open[2]}); err != nil {
				t.Error(err)
			}
		}()
		if got, err := s.update(s.nodes["n3"], "open2", "refund", "0", "r2"); got != `"refunded"` || err != nil {
			t.Errorf("the new update among other messages: %s, %v", got, err)
		}
		s.allComplete(time.Minute, open[2])
	})
}

// An event that leads to a local activity comes in one episode with the update, before it or behind it.
func TestANewUpdateBesideALocalActivity(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		var steps atomic.Int32
		release := func(name, node string) {
			r := reprise.NewRegistry()
			reprise.Bind(r, saleStep, func(context.Context, int) (string, error) {
				steps.Add(1)
				time.Sleep(3 * time.Second) // the work
				return name, nil
			})
			reprise.Bind(r, sale, func(o *reprise.Orchestration, _ string) (_ string, err error) {
				paid := 0
				if name == "v2" {
					saleRefund.Handle(o, func(int) (string, error) { return fmt.Sprint(paid), nil })
				}
				for ; err == nil; paid++ {
					if _, err = salePay.Await(o); err == nil {
						_, err = saleStep.Call(o, 0, reprise.Local())
					}
				}
				return "", err
			})
			s.goWorker(name, node, r, func(c *goworker.Config) { c.Program = name })
		}
		release("v1", "n1")
		open, n := s.sales("open", "", 2), s.nodes["n3"]
		settleWork()
		release("v2", "n2")
		settleWork()
		for before, ref := range open {
			pay := func(id string) {
				req := api.RaiseRequest{Instance: ref, Name: "pay", Data: history.Payload("0"), Identity: api.RequestIdentity{ID: id, Sent: time.Now()}}
				if err := n.Raise(s.within(time.Minute), req); err != nil {
					t.Error(err)
				}
			}
			go pay("first") // the other messages gather during its local activity
			time.AfterFunc(time.Duration(1500-1000*before)*time.Millisecond, func() { pay("second") })
			time.Sleep(time.Second) // the local activities begin
			if got, err := s.update(n, string(ref.ID), "refund", "0", "r"); got != fmt.Sprintf(`"%d"`, 1+before) || err != nil {
				t.Errorf("the update after %d payments: %s, %v", 1+before, got, err)
			}
		}
		if time.Sleep(10 * time.Second); steps.Load() != 4 { // the run goes on
			t.Errorf("four local activities have run %d times", steps.Load())
		}
	})
}

func TestAChildKeepsTheFieldsOfItsInput(t *testing.T) {
	type plain struct{ Price int }
	type discounted struct{ Price, Discount int }
	withShop(t, func(t *testing.T, s *shop) {
		old, newer := reprise.NewRegistry(), reprise.NewRegistry()
		reprise.Bind(old, reprise.NewOrchestrator[plain, int]("bill"), func(o *reprise.Orchestration, in plain) (int, error) {
			return in.Price, o.Sleep(time.Minute)
		})
		bill := reprise.NewOrchestrator[discounted, int]("bill")
		reprise.Bind(newer, bill, func(o *reprise.Orchestration, in discounted) (int, error) {
			return in.Price - in.Discount, o.Sleep(time.Minute)
		})
		reprise.Bind(newer, reprise.NewOrchestrator[string, int]("sale"), func(o *reprise.Orchestration, _ string) (int, error) {
			return bill.Call(o, discounted{10, 3})
		})
		s.goWorker("old", "n1", old)
		g := s.goWorker("new", "n2", newer, func(c *goworker.Config) { c.Program = "2" })
		settleWork()
		sales := s.sales("sale", "", 20)
		time.Sleep(57 * time.Second)
		g.moveTo(nil) // the timers fire while it reconnects
		time.Sleep(6 * time.Second)
		g.moveTo(s.nodes["n3"])
		s.wantOutcome("7", sales...)

		sales = s.sales("replayed", "", 20)
		settleWork()
		s.crash("n2")
		s.wantOutcome("7", sales...)
	})
}
