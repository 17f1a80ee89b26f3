//go:build long

package nodetest

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// All waits in this file are in the bubble's time.

var (
	shopOrder  = reprise.NewOrchestrator[string, string]("shop.order")
	shopCharge = reprise.NewActivity[string, string]("shop.charge")
	shopCart   = reprise.NewEntity[string]("shop.cart")
	shopPut    = reprise.NewOperation[string, reprise.None](shopCart, "put")
	shopSwap   = reprise.NewOperation[string, reprise.None](shopCart, "swap")
	// The program "wrong" has carts of another type.
	shopPutWrong = reprise.NewOperation[string, reprise.None](reprise.NewEntity[int]("shop.cart"), "put")
)

// shopFleet is a cluster without code, and the workers of a shop. Its programs:
//
//	first     has begun most orders
//	wrong     does not fit those of first, and cannot decode its carts
//	repaired  is like first, and has a further operation
//	v1, v2    are like first, but bind only that version
//	deadly    is like first, but ends its process where an input says so
type shopFleet struct {
	*testCluster
	started int
	deaths  atomic.Int32
	runs    atomic.Int32 // of the orchestrator, from its beginning
}

type shopCopy struct {
	*testGoWorker
	name, program string
	preflight     bool
	kill          func()
	dead          atomic.Bool
}

func newShopFleet(w *testCluster) *shopFleet {
	w.bindsNothing = true
	for _, name := range []string{"n1", "n2", "n3"} {
		w.start(name, 3)
	}
	w.ready()
	return &shopFleet{testCluster: w}
}

func (f *shopFleet) code(c *shopCopy) *reprise.Registry {
	r := reprise.NewRegistry(reprise.WithLogger(slog.New(slog.DiscardHandler)))
	dieIf := func(deadly bool) {
		if deadly && c.program == "deadly" && !c.dead.Swap(true) {
			f.deaths.Add(1)
			c.kill()
		}
	}
	reprise.Bind(r, shopCharge, func(_ context.Context, input string) (string, error) {
		dieIf(input == "deadly activity")
		return c.program, nil
	})
	order := func(o *reprise.Orchestration, input string) (_ string, err error) {
		//reprisevet:ignore it counts replays
		f.runs.Add(1)
		//reprisevet:ignore it stands for the end of the process
		dieIf(input == "deadly orchestrator" || input == "wait")
		switch {
		case input == "slow":
			//reprisevet:ignore a kill must meet the episode
			time.Sleep(300 * time.Millisecond)
		case c.program == "wrong":
			err = o.Sleep(time.Second)
		default:
			_, err = shopCharge.Call(o, input)
		}
		if err == nil && input == "wait" {
			err = waitFor(o)
		}
		return c.program, err
	}
	if version, ok := strings.CutPrefix(c.program, "v"); ok {
		reprise.Bind(r, shopOrder.Version(version), order)
	} else {
		reprise.Bind(r, shopOrder, order)
	}
	put := func(_ *reprise.EntityContext, cart *string, item string) (reprise.None, error) {
		dieIf(item == "deadly operation")
		*cart = item
		return reprise.None{}, nil
	}
	if c.program == "wrong" {
		reprise.Bind(r, shopPutWrong, func(*reprise.EntityContext, *int, string) (reprise.None, error) { return reprise.None{}, nil })
	} else {
		reprise.Bind(r, shopPut, put)
	}
	if c.program == "repaired" {
		reprise.Bind(r, shopSwap, put)
	}
	return r
}

// add starts a worker, on one node after the other.
func (f *shopFleet) add(program string, preflight bool) *shopCopy {
	f.t.Helper()
	f.started++
	c := &shopCopy{name: fmt.Sprint(program, "-", f.started), program: program, preflight: preflight}
	known := make(chan struct{})
	c.kill = func() {
		<-known // its code may run before goWorker has returned
		c.moveTo(nil)
	}
	c.testGoWorker = f.goWorker(c.name, fmt.Sprint("n", f.started%3+1), f.code(c), func(cfg *goworker.Config) {
		cfg.Program, cfg.Preflight = program, preflight
	})
	close(known)
	return c
}

// supervise replaces the workers that die, for some time.
func (f *shopFleet) supervise(d time.Duration, copies []*shopCopy) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) { // as a supervisor polls
		for i, c := range copies {
			if c.dead.Load() {
				copies[i] = f.add(c.program, c.preflight)
			}
		}
	}
}

// order starts so many orders, and lets them come as far as they can.
func (f *shopFleet) order(n int, prefix, input string) (refs []api.InstanceRef) {
	for i := range n {
		refs = append(refs, f.submit(startOf(shopOrder.Name(), fmt.Sprint(prefix, i), input)))
	}
	time.Sleep(2 * time.Second) // until they have taken their first steps
	return refs
}

func (f *shopFleet) proceed(refs ...api.InstanceRef) {
	f.t.Helper()
	for _, ref := range refs {
		if err := f.nodes["n1"].Raise(f.within(time.Minute), api.RaiseRequest{Instance: ref, Name: proceed.Name()}); err != nil {
			f.t.Fatal(err)
		}
	}
	time.Sleep(2 * time.Second) // until they have taken their next steps
}

func (f *shopFleet) allEndIn(program string, refs ...api.InstanceRef) {
	f.t.Helper()
	for _, ref := range refs {
		f.endsAs(ref, history.Completed, fmt.Sprintf("%q", program))
	}
}

func (f *shopFleet) waitsAs(ref api.InstanceRef, ok func(history.Cause) bool) {
	f.t.Helper()
	if in := f.status(f.nodes["n1"], ref); !slices.ContainsFunc(in.Causes, ok) || in.OnWorker {
		f.t.Fatalf("%s is %v, on a worker of an SDK: %t, and waits for %q", ref.ID, in.Status, in.OnWorker, in.Waiting)
	}
}

func inState(state history.CauseState) func(history.Cause) bool {
	return func(c history.Cause) bool { return c.State == state }
}

func (f *shopFleet) put(operation, item string) {
	f.t.Helper()
	f.signal(f.nodes["n1"], shopCart.Key("1").ID(), operation, item, api.RequestIdentity{})
}

func (f *shopFleet) cartHas(item string) {
	f.t.Helper()
	f.settled(f.nodes["n1"], shopCart.Key("1").ID(), func(e api.Entity) bool { return string(e.State) == fmt.Sprintf("%q", item) })
}

// withheld returns what a worker withholds after its checks have had time.
func (f *shopFleet) withheld(c *shopCopy) map[string]string {
	f.t.Helper()
	time.Sleep(3 * time.Second) // until its preflight has ended
	for _, w := range f.nodes["n1"].KnownWorkers(history.DefaultTaskHub) {
		if w.Name == c.name {
			return w.Go.Withheld
		}
	}
	f.t.Fatalf("%s is not connected", c.name)
	return nil
}

func TestInstancesFindTheReleaseOfGoWorkersThatFits(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		f := newShopFleet(w)
		first := f.add("first", false)
		orders := f.order(12, "order-", "wait")
		f.put("put", "lamp")
		f.cartHas("lamp")
		for range 3 {
			f.add("wrong", false)
		}
		f.proceed(orders[:6]...)
		f.allEndIn("first", orders[:6]...)
		f.put("put", "chair")
		f.cartHas("chair")

		first.stop()
		f.proceed(orders[6:]...)
		f.put("put", "table")
		f.put("swap", "sofa")
		f.waitsAs(orders[6], inState(history.CodeMismatch))
		f.add("repaired", false)
		f.allEndIn("repaired", orders[6:]...)
		f.cartHas("sofa")
	})
}

func TestVersionsFindTheirGoWorkers(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		f := newShopFleet(w)
		for _, program := range []string{"v1", "v1", "v1", "v2"} {
			f.add(program, false)
		}
		byVersion := make(map[string][]api.InstanceRef)
		for i := range 12 {
			req := startOf(shopOrder.Name(), fmt.Sprint("order-", i), "")
			req.Version = fmt.Sprint(i%3 + 1)
			byVersion[req.Version] = append(byVersion[req.Version], f.submit(req))
		}
		f.allEndIn("v1", byVersion["1"]...)
		f.allEndIn("v2", byVersion["2"]...)
		time.Sleep(time.Second) // until the last version is parked
		f.waitsAs(byVersion["3"][0], inState(history.CodeUnbound))
		f.add("v3", false)
		f.allEndIn("v3", byVersion["3"]...)
	})
}

func TestPreflightStopsARolloutOfGoWorkers(t *testing.T) {
	dose.FullOnly(t, "it keeps a dozen workers connected for a minute")
	bubble(t, func(t *testing.T, w *testCluster) {
		f := newShopFleet(w)
		first := f.add("first", true)
		orders := f.order(12, "order-", "wait")
		f.put("put", "lamp")
		f.cartHas("lamp")

		before := f.runs.Load()
		var wrong []*shopCopy
		for range 9 {
			wrong = append(wrong, f.add("wrong", true))
		}
		got := f.withheld(wrong[8])
		if !strings.HasPrefix(got["shop.order"], "it would park 12 of its open instances, at goreleases_test.go:") || !strings.HasPrefix(got["@shop.cart"], "it cannot decode 1 of") {
			t.Fatalf("the bad release withholds %q", got)
		}
		if replays := int(f.runs.Load() - before); replays > 3*len(orders) {
			t.Errorf("nine copies on three nodes have replayed %d orders %d times", len(orders), replays)
		}
		if !strings.Contains(w.logged(), "preflight failed, so this worker does not run the code") {
			t.Error("the worker does not log the differences")
		}
		f.allEndIn("first", f.order(6, "new-", "")...)

		// The release that ran last is not checked, also from zero workers.
		first.stop()
		late := f.order(1, "late-", "")
		f.waitsAs(late[0], history.Cause.Withheld)
		before = f.runs.Load()
		f.add("first", true)
		f.allEndIn("first", late...)
		if replays := int(f.runs.Load() - before); replays >= len(orders) {
			t.Errorf("the restart has replayed %d orders", replays)
		}

		repaired := f.add("repaired", true)
		if got := f.withheld(repaired); len(got) > 0 {
			t.Errorf("a release that fits withholds %q", got)
		}
		f.proceed(orders...)
		f.allComplete(time.Minute, orders...)
		time.Sleep(30 * time.Second) // until the failed check is repeated
		if got := f.withheld(wrong[0]); len(got) != 1 || got["@shop.cart"] == "" {
			t.Errorf("without open orders, the bad release withholds %q", got)
		}
	})
}

func TestPreflightOfAGoWorkerTakesALongHistoryInPieces(t *testing.T) {
	dose.FullOnly(t, "it needs a history of more than a thousand events")
	bubble(t, func(t *testing.T, w *testCluster) {
		f := newShopFleet(w)
		release := func(program string, steps int) *shopCopy {
			r := reprise.NewRegistry()
			reprise.Bind(r, shopOrder, func(o *reprise.Orchestration, _ string) (string, error) {
				for range steps {
					if err := o.Sleep(time.Millisecond); err != nil {
						return "", err
					}
				}
				return "", waitFor(o)
			})
			f.goWorker(program, "n2", r, func(cfg *goworker.Config) { cfg.Program, cfg.Preflight = program, true })
			return &shopCopy{name: program}
		}
		release("first", 400)
		ref := f.order(1, "order-", "")[0]
		w.until("the order waits", func() bool { return f.status(f.nodes["n1"], ref).HistoryEvents > 1200 })
		if got := f.withheld(release("same", 400)); len(got) != 0 {
			t.Errorf("a release that fits withholds %q", got)
		}
		if got := f.withheld(release("shorter", 399)); len(got) != 1 {
			t.Errorf("a release that differs in the last piece withholds %q", got)
		}
	})
}

func TestCodeThatEndsGoWorkersIsHeld(t *testing.T) {
	dose.FullOnly(t, "it waits for the pauses between many deaths")
	for input, held := range map[string]history.CauseState{
		"deadly orchestrator": history.CodeEndsProcess, "deadly operation": history.CodeEndsProcess, "deadly activity": history.ActivityHeld,
	} {
		t.Run(input, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				f := newShopFleet(w)
				copies := []*shopCopy{f.add("deadly", false), f.add("deadly", false)}
				var culprit []api.InstanceRef
				if input == "deadly operation" {
					f.put("put", input)
				} else {
					culprit = f.order(1, "culprit-", input)
				}
				f.supervise(50*time.Second, copies)
				if culprit == nil {
					f.settled(f.nodes["n1"], shopCart.Key("1").ID(), func(e api.Entity) bool { return slices.ContainsFunc(e.Causes, inState(held)) })
				} else {
					f.waitsAs(culprit[0], inState(held))
				}
				if deaths := f.deaths.Load(); deaths > 5 {
					t.Errorf("it has ended %d workers", deaths)
				}
				f.allEndIn("deadly", f.order(6, "innocent-", "")...)

				for _, c := range copies {
					c.stop()
				}
				f.add("repaired", false)
				if culprit == nil {
					f.cartHas(input)
				}
				f.allEndIn("repaired", culprit...) // sooner than its next try
			})
		})
	}
}

func TestPreflightThatEndsGoWorkersIsHeld(t *testing.T) {
	dose.FullOnly(t, "it waits for the pauses between many deaths")
	bubble(t, func(t *testing.T, w *testCluster) {
		f := newShopFleet(w)
		f.add("first", true)
		orders := f.order(1, "order-", "wait")
		copies := []*shopCopy{f.add("deadly", true)}
		f.supervise(20*time.Second, copies)
		if got, deaths := f.withheld(copies[0]), f.deaths.Load(); !strings.HasPrefix(got["shop.order"], "the check is held") || deaths > 5 {
			t.Errorf("after %d deaths, the release withholds %q", deaths, got)
		}
		f.proceed(orders...)
		f.allEndIn("first", orders...)
	})
}

func TestKillsOfGoWorkersBlameNobody(t *testing.T) {
	dose.FullOnly(t, "it runs many orders through many kills")
	bubble(t, func(t *testing.T, w *testCluster) {
		f := newShopFleet(w)
		last := f.add("first", false)
		for round := range 8 {
			refs := []api.InstanceRef{f.submit(startOf(shopOrder.Name(), fmt.Sprint("order-", round), "slow"))}
			next := f.add("first", false)
			time.Sleep(100 * time.Millisecond) // so that the kill meets the slow episode
			last.kill()
			f.allComplete(2*time.Second, refs...)
			last = next
		}
		if strings.Contains(w.logged(), "suspect") {
			t.Errorf("kills have made a suspect:\n%s", w.logged())
		}
	})
}

func TestSDKWorkersDoNotGetTheNamesOfGoWorkers(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		f := newShopFleet(w)
		w.crash("n3") // it never sees the Go worker
		first := f.add("first", false)
		f.allEndIn("first", f.order(1, "early-", "")...)
		first.stop()
		for _, name := range []string{"n3", "n1", "n2"} {
			if name != "n3" {
				w.crash(name)
			}
			w.start(name, 3)
			w.ready()
			time.Sleep(5 * time.Second) // until the node has learned the names of the others
		}
		sdk := w.sdkWorker("n3", sdk{limit: 8})
		defer sdk.kill()
		orders := f.order(12, "order-", "")
		for _, ref := range orders {
			f.waitsAs(ref, inState(history.CodeUnbound))
		}
		shouted := history.WorkOf(history.DefaultTaskHub, "SHOP.ORDER", "")
		if got := w.nodes["n3"].BoundSpellings(shouted); !slices.Equal(got, []string{"shop.order"}) {
			t.Errorf("%v may mean %q", shouted, got)
		}
		if w.nodes["n3"].MayBind(history.WorkOf("other", "shop.order", "")) {
			t.Error("the name is taken in another task hub, too")
		}
		f.add("first", false)
		f.allEndIn("first", orders...)
		f.allComplete(time.Minute, f.submit(startOf("naps", "naps", naps{Count: 1})))
	})
}
