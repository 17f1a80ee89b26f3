//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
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
	"github.com/reprise-run/reprise/internal/peer"
)

// bill is the input of "charge" in release 1. Later releases have a discount, and their orders use it.
type bill struct{ By string }

type discountedBill struct {
	By       string // the release that has called
	Discount int
}

var (
	checkout = reprise.NewOrchestrator[reprise.None, reprise.None]("checkout")
	patient  = reprise.Retry(4, time.Second)
)

// cashier has the ledger of a shop with several releases.
type cashier struct {
	*testCluster
	codec  reprise.Codec
	option reprise.ActivityOption
	broken string // the release whose charges fail
	orders []api.InstanceRef

	mu     sync.Mutex     // guards ledger
	ledger map[string]int // attempts, as "caller>release", with " in full" if the discount is lost
}

// cashierBubble has three nodes without code.
func cashierBubble(t *testing.T, f func(*testing.T, *cashier)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bindsNothing = true
		w.three()
		f(t, newCashier(w))
	})
}

func newCashier(w *testCluster) *cashier {
	return &cashier{testCluster: w, codec: reprise.JSON, option: patient, ledger: make(map[string]int)}
}

func (s *cashier) charge(release string, b discountedBill) error {
	entry := b.By + ">" + release
	if b.By != "1" && b.Discount == 0 {
		entry += " in full"
	}
	s.mu.Lock()
	s.ledger[entry]++
	s.mu.Unlock()
	if time.Sleep(time.Second); release == s.broken {
		return errors.New("a bug")
	}
	return nil
}

func (s *cashier) bindCharge(r *reprise.Registry, release string) {
	if release == "1" {
		reprise.Bind(r, reprise.NewActivity[bill, reprise.None]("charge"),
			reprise.NoOutput(func(_ context.Context, b bill) error { return s.charge(release, discountedBill{By: b.By}) }))
		return
	}
	reprise.Bind(r, reprise.NewActivity[discountedBill, reprise.None]("charge"),
		reprise.NoOutput(func(_ context.Context, b discountedBill) error { return s.charge(release, b) }))
}

func (s *cashier) bindCheckout(r *reprise.Registry, release string) {
	var input any = discountedBill{release, 10}
	if release == "1" {
		input = bill{release}
	}
	reprise.Bind(r, checkout, func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) {
		return reprise.NewActivity[any, reprise.None]("charge").Call(o, input, s.option)
	})
}

// deploy starts a worker of a release with so many slots. Without a part, it binds all.
func (s *cashier) deploy(release, node string, slots int, parts ...func(*reprise.Registry, string)) *testGoWorker {
	s.t.Helper()
	r := reprise.NewRegistry(reprise.WithCodec(s.codec), reprise.WithLogger(slog.New(slog.DiscardHandler)))
	if parts == nil {
		parts = append(parts, s.bindCharge, s.bindCheckout)
	}
	for _, bind := range parts {
		bind(r, release)
	}
	g := s.goWorker("w"+release, node, r, func(cfg *goworker.Config) { cfg.Program, cfg.Limits[history.ActivityWork] = release, slots })
	pass(time.Second) // all nodes hear of it
	return g
}

func (s *cashier) order(n int, name string) {
	s.t.Helper()
	for range n {
		req := startOf(name, fmt.Sprint("order-", len(s.orders)), nil)
		req.Input = nil
		if _, err := s.nodes["a"].StartInstance(s.within(time.Minute), req); err != nil {
			s.t.Fatal(err)
		}
		s.orders = append(s.orders, req.Instance)
	}
}

// wantLedger waits for the end of all orders. The ledger must have exactly these entries then.
func (s *cashier) wantLedger(want ...string) map[string]int {
	s.t.Helper()
	for _, ref := range s.orders {
		if _, err := s.nodes["a"].Wait(s.within(7*time.Minute), api.WaitRequest{Instance: ref, Ended: true}); err != nil {
			s.t.Fatalf("wait for %s: %v", ref.ID, err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Sort(want); !slices.Equal(slices.Sorted(maps.Keys(s.ledger)), want) {
		s.t.Errorf("the ledger has %v, want %q", s.ledger, want)
	}
	return maps.Clone(s.ledger)
}

func (s *cashier) dropped() []history.Trouble {
	s.t.Helper()
	o, err := s.nodes["a"].Overview(s.within(time.Minute), history.DefaultTaskHub)
	if err != nil {
		s.t.Fatal(err)
	}
	return slices.DeleteFunc(o.Troubles, func(t history.Trouble) bool { return t.Kind != history.TroubleDropped })
}

// kill is a crash in which the node does not say that it leaves.
func (w *testCluster) kill(name string) {
	w.members.mu.Lock()
	last := &testView{hub: w.members, self: w.members.views[peer.NodeID(name)].self, changed: func() {}}
	w.members.views[last.self.Name] = last
	w.members.mu.Unlock()
	w.crash(name)
	_ = last.Close()
}

// Release 2 has a backlog when its node dies, and is away for a while. An encrypted input tells a new leader nothing.
func TestNoDiscountIsLostOnGoWorkers(t *testing.T) {
	_, encrypted := keyFiles(t)
	for _, codec := range []reprise.Codec{reprise.JSON, encrypted} {
		cashierBubble(t, func(t *testing.T, s *cashier) {
			s.codec = codec
			s.deploy("1", "b", 64)
			second := s.deploy("2", "c", 1)
			s.order(80, "checkout")
			pass(2 * time.Second)
			s.kill("c")
			pass(10 * time.Second)
			second.moveTo(s.nodes["b"])
			s.wantLedger("1>1", "2>2")
			if found := s.dropped(); len(found) > 0 {
				t.Errorf("the overview has %+v", found)
			}
		})
	}
}

func TestNoDiscountIsLostOnNodes(t *testing.T) {
	_, encrypted := keyFiles(t)
	bubble(t, func(t *testing.T, w *testCluster) {
		s, releases := newCashier(w), map[string]string{"a": "1", "b": "1", "c": "2"}
		w.options = []reprise.RegistryOption{reprise.WithCodec(encrypted)}
		w.bind = func(r *reprise.Registry, node string) {
			s.bindCharge(r, releases[node])
			s.bindCheckout(r, releases[node])
		}
		w.configure = func(c *cluster.Config) {
			if c.Program = releases[c.Name]; c.Name == "c" {
				c.Activities = 2
			}
		}
		w.three()
		s.order(60, "checkout")
		pass(2 * time.Second)
		w.kill("c")
		pass(10 * time.Second)
		w.start("c", 3)
		s.wantLedger("1>1", "2>2")
	})
}

func TestNoDiscountIsLostByAnotherProgram(t *testing.T) {
	_, encrypted := keyFiles(t)
	for _, codec := range []reprise.Codec{reprise.JSON, encrypted} {
		cashierBubble(t, func(t *testing.T, s *cashier) {
			s.codec, s.option = codec, reprise.AtMostOnce() // for which a leader first asks for room
			s.deploy("front", "a", 1, s.bindCheckout)
			s.deploy("1", "b", 64, s.bindCharge)
			s.deploy("2", "c", 1, s.bindCharge)
			s.order(12, "checkout")
			pass(time.Second / 2)
			if !slices.ContainsFunc(s.orders, func(ref api.InstanceRef) bool {
				in, err := s.nodes["a"].Status(s.within(time.Minute), api.StatusRequest{Instance: ref})
				return err == nil && len(in.Causes) == 1 && strings.Contains(in.Causes[0].Reason, "other releases do not get it")
			}) {
				t.Error("no order says why it waits")
			}
			s.wantLedger("front>2")
		})
	}
}

func TestCallsOverflowToAReleaseThatKeepsTheirInput(t *testing.T) {
	cashierBubble(t, func(t *testing.T, s *cashier) {
		s.deploy("1", "b", 1)
		s.deploy("2", "c", 64)
		s.order(40, "checkout")
		s.wantLedger("1>1", "1>2", "2>2")
	})
}

// The orders are older than the other releases, so nothing says who has called.
func TestRepairedReleaseGetsTheRetries(t *testing.T) {
	cashierBubble(t, func(t *testing.T, s *cashier) {
		s.broken, s.option = "2", reprise.Retry(40, 5*time.Second, reprise.Backoff(1))
		s.deploy("2", "a", 64)
		s.order(10, "checkout")
		s.deploy("1", "b", 64)
		s.deploy("3", "c", 64)
		s.wantLedger("2>2", "2>3")
	})
	cashierBubble(t, func(t *testing.T, s *cashier) {
		s.broken = "2"
		s.deploy("1", "b", 64)
		s.deploy("2", "a", 64)
		s.deploy("3", "c", 64)
		s.order(60, "checkout")
		if got := s.wantLedger("1>1", "2>2", "2>3", "3>3"); got["2>2"] != got["2>3"] {
			t.Errorf("not each second attempt went to the repair: %v", got)
		}
	})
}

// Without the canary, release 2 would take the overflow of release 1, and release 3 the retries of release 2.
func TestChargesOfACanaryStayWithIt(t *testing.T) {
	cashierBubble(t, func(t *testing.T, s *cashier) {
		s.broken = "2"
		s.deploy("1", "b", 1)
		if err := s.nodes["a"].SetCanary(s.within(time.Minute), history.DefaultTaskHub, history.Canary{Release: "2", Percent: 30}); err != nil {
			t.Fatal(err)
		}
		s.deploy("2", "a", 64)
		s.deploy("3", "c", 64, s.bindCharge)
		s.order(30, "checkout")
		s.wantLedger("1>1", "2>2")
	})
}

func TestNoDiscountIsLostByAPlannedRestart(t *testing.T) {
	cashierBubble(t, func(t *testing.T, s *cashier) {
		s.deploy("1", "b", 64)
		second := s.deploy("2", "c", 1)
		s.order(30, "checkout")
		pass(time.Second / 2)
		second.stop()
		pass(2 * time.Minute)
		s.deploy("2", "c", 8)
		s.wantLedger("1>1", "2>2")
	})
}

func TestCallsWaitForAReleaseThatKnowsTheirInput(t *testing.T) {
	_, encrypted := keyFiles(t)
	for name, c := range map[string]struct {
		codec reprise.Codec
		kill  bool
	}{"stopped": {reprise.JSON, false}, "encrypted": {encrypted, false}, "killed": {reprise.JSON, true}} {
		t.Run(name, func(t *testing.T) {
			cashierBubble(t, func(t *testing.T, s *cashier) {
				s.codec = c.codec
				s.deploy("1", "b", 64)
				second := s.deploy("2", "c", 1)
				s.order(40, "checkout")
				if pass(time.Second / 2); c.kill {
					second.moveTo(nil)
				} else {
					second.stop()
				}
				pass(6 * time.Minute)
				s.deploy("2", "a", 64)
				s.wantLedger("1>1", "2>2")
				if found := s.dropped(); len(found) > 0 {
					t.Errorf("the overview has %+v", found)
				}
			})
		})
	}
}

// Release 2 restarts once, and is then rolled back while its children sleep.
func TestChildrenWaitForTheirRelease(t *testing.T) {
	cashierBubble(t, func(t *testing.T, s *cashier) {
		bindChild := func(r *reprise.Registry, release string) {
			if release == "1" {
				reprise.Bind(r, reprise.NewOrchestrator[bill, int]("bill"), func(o *reprise.Orchestration, _ bill) (int, error) { return 0, o.Sleep(time.Minute) })
				return
			}
			child := reprise.NewOrchestrator[discountedBill, int]("bill")
			reprise.Bind(r, child, func(o *reprise.Orchestration, b discountedBill) (int, error) { return b.Discount, o.Sleep(time.Minute) })
			reprise.Bind(r, checkout, func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) {
				discount, err := child.Call(o, discountedBill{release, 10})
				return reprise.None{}, errors.Join(err, s.record(o, discount))
			})
		}
		s.deploy("1", "b", 1, bindChild)
		second := s.deploy("2", "c", 1, bindChild, s.bindCharge)
		s.order(3, "checkout")
		pass(5 * time.Second)
		second.stop()
		pass(2 * time.Minute)
		second = s.deploy("2", "c", 1, bindChild, s.bindCharge)
		s.wantLedger("2>2")
		if found := s.dropped(); len(found) > 0 {
			t.Errorf("after a restart the overview has %+v", found)
		}

		s.order(3, "checkout")
		pass(5 * time.Second)
		second.stop()
		pass(5*time.Minute + 10*time.Second)
		s.crash("b")
		s.start("b", 3)
		pass(10 * time.Second)
		if found := s.dropped(); len(found) > 0 {
			t.Errorf("after a rollback the overview has %+v", found)
		}
		s.deploy("2", "c", 1, bindChild, s.bindCharge)
		s.wantLedger("2>2")
	})
}

func (s *cashier) record(o *reprise.Orchestration, discount int) error {
	_, err := reprise.NewActivity[discountedBill, reprise.None]("charge").Call(o, discountedBill{"2", discount})
	return err
}

// The type of the second service has all fields of the first one's, and it has room.
func TestServicesKeepTheirActivitiesApart(t *testing.T) {
	cashierBubble(t, func(t *testing.T, s *cashier) {
		refund := func(r *reprise.Registry, release string) {
			reprise.Bind(r, reprise.NewOrchestrator[reprise.None, reprise.None]("refund"), func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) {
				return reprise.NewActivity[discountedBill, reprise.None]("charge").Call(o, discountedBill{release, 10})
			})
		}
		first := s.deploy("1", "b", 1)
		other := s.deploy("other", "c", 8, s.bindCharge, refund)
		s.order(10, "checkout")
		s.order(30, "refund")
		pass(time.Second / 2)
		other.stop()
		pass(6 * time.Minute)
		s.deploy("other", "c", 8, s.bindCharge, refund)
		s.order(10, "checkout")
		pass(time.Second / 2)
		first.stop()
		pass(time.Minute)
		s.deploy("1", "b", 8)
		s.wantLedger("1>1", "other>other")
	})
}

func TestActivityLeavesTheGoWorkerThatCannotReadItsInput(t *testing.T) {
	old, next := keyFiles(t)
	cashierBubble(t, func(t *testing.T, s *cashier) {
		s.codec = next
		s.deploy("front", "a", 1, s.bindCheckout)
		s.deploy("2", "b", 16, s.bindCharge)
		r := reprise.NewRegistry(reprise.WithCodec(old))
		s.bindCharge(r, "2")
		// With so many slots, it always looks idle.
		s.goWorker("keyless", "b", r, func(cfg *goworker.Config) { cfg.Program, cfg.Limits[history.ActivityWork] = "2", 1<<20 })
		s.order(3, "checkout")
		s.wantLedger("front>2")
	})
}

// Without its orchestrators, the other service would look like a pool to which the activity has moved.
func TestAWorkerInPreflightStaysInItsService(t *testing.T) {
	cashierBubble(t, func(t *testing.T, s *cashier) {
		refund := reprise.NewOrchestrator[reprise.None, reprise.None]("refund")
		waiting := func(d time.Duration) func(*reprise.Registry, string) {
			return func(r *reprise.Registry, _ string) {
				reprise.Bind(r, refund, func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) {
					return reprise.None{}, o.Sleep(d)
				})
			}
		}
		s.deploy("before", "a", 1, waiting(time.Minute))
		s.order(1, "refund")
		s.deploy("1", "b", 1)
		unfit := reprise.NewRegistry(reprise.WithLogger(slog.New(slog.DiscardHandler)))
		s.bindCharge(unfit, "other")
		waiting(time.Hour)(unfit, "other")
		s.goWorker("other", "c", unfit, func(cfg *goworker.Config) { cfg.Program, cfg.Preflight = "other", true })
		pass(time.Second)
		s.order(10, "checkout")
		s.wantLedger("1>1")
	})
}
