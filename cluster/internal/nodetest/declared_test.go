//go:build long

package nodetest

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
	"github.com/reprise-run/reprise/worker"
)

var billsPrice = reprise.NewOrchestrator[int, int]("bills-price")

func declarePrice(r *reprise.Registry, price int) {
	reprise.Bind(r, billsPrice, func(_ *reprise.Orchestration, price int) (int, error) { return price, nil })
	reprise.Schedule(r, "billing", billsPrice, price, reprise.Cron("@daily"))
	reprise.DeclareQueue(r, reprise.NewQueue("bills", reprise.InAll(price)))
}

// priceList is a cluster whose programs declare the schedule "billing", each with its own price. That is also their limit
// for the queue "bills".
type priceList struct{ *theatre }

// deploy starts a Go worker with a real client.
func (p priceList) deploy(release string, price int) (stop func()) {
	r, api := reprise.NewRegistry(), p.via("abc")
	declarePrice(r, price)
	ctx, cancel := context.WithCancel(p.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := worker.Run(ctx, api, r, worker.WithProgram(release), worker.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
			p.t.Error(err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	p.t.Cleanup(stop)
	return stop
}

// bills waits until all programs have looked at the schedule. It then checks the price, and whether "now" shows a difference.
func (p priceList) bills(price int, shown bool) {
	p.t.Helper()
	pass(35 * time.Second)
	v, err := p.nodes["a"].Schedule(p.within(time.Minute), "default", "billing")
	if got := string(v.Spec.Target.Input); err != nil || got != strconv.Itoa(price) {
		p.t.Errorf("the price is %s, want %d: %v", got, price, err)
	}
	o, err := p.nodes["a"].Overview(p.within(time.Minute), "default")
	if got := len(o.Troubles) == 1 && o.Troubles[0].Kind == "schedule" && o.Troubles[0].Name == "billing"; err != nil || got != shown {
		p.t.Errorf("the troubles are %+v, want the schedule: %v; %v", o.Troubles, shown, err)
	}
}

func (p priceList) operate(action schedule.Action, price int) {
	p.t.Helper()
	c := schedule.Command{Action: action}
	if price > 0 {
		c.Spec = &schedule.Spec{Name: "billing", Cron: "@daily", Target: schedule.Target{Orchestration: billsPrice.Name(), Input: history.Payload(strconv.Itoa(price))}}
	}
	if _, err := p.schedule(p.nodes["a"], c, "billing"); err != nil {
		p.t.Errorf("%s: %v", action, err)
	}
}

func (p priceList) canary(release string) {
	p.t.Helper()
	c := history.Canary{Release: release}
	if c.IsSet() {
		c.Percent = 10
	}
	if err := p.nodes["a"].SetCanary(p.within(time.Minute), "default", c); err != nil {
		p.t.Fatal(err)
	}
}

func TestScheduleFollowsTheNewestRelease(t *testing.T) {
	for name, story := range map[string]func(priceList){
		"a rollout and a rollback": func(p priceList) {
			stop := p.deploy("v2", 12)
			p.bills(12, false)
			p.deploy("v1", 10) // a replica of the old release restarts
			p.crash("c")
			p.bills(12, false)
			stop()
			p.bills(10, false)
		},
		"a canary": func(p priceList) {
			p.canary("v2")
			p.deploy("v2", 12)
			p.bills(10, false)
			p.canary("")
			p.bills(12, false)
			p.canary("v2")
			p.bills(10, false)
		},
		"an operator": func(p priceList) {
			p.deploy("v2", 12)
			p.bills(12, false)
			p.operate(schedule.Replace, 10) // v1 agrees with that, but it is not the newest
			p.bills(10, true)
			p.deploy("v3", 13)
			p.bills(10, true)
			p.operate("reset", 0)
			p.bills(13, false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				w.three()
				p := priceList{&theatre{testCluster: w, ports: map[string]theatrePort{}}}
				for name := range w.nodes {
					p.open(name)
				}
				p.deploy("v1", 10)
				p.bills(10, false)
				story(p)
			})
		})
	}
}

func TestQueueFollowsTheNewestRelease(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		p := priceList{&theatre{testCluster: w, ports: map[string]theatrePort{}}}
		for name := range w.nodes {
			p.open(name)
		}
		limitIs := func(want int, after string) {
			pass(35 * time.Second)
			if q, err := w.nodes["a"].Queue(w.within(time.Minute), "default", history.QueueQuery{Queue: "bills"}); q.Limits.InAll != want {
				t.Errorf("after %s, the limit is %d, want %d: %v", after, q.Limits.InAll, want, err)
			}
		}
		p.deploy("v1", 10)
		limitIs(10, "the first release")
		p.canary("v2")
		stop := p.deploy("v2", 12)
		limitIs(10, "a canary")
		startWith := func(limit int) {
			if _, err := client.Run(t.Context(), p.via("abc"), billsPrice, 0, client.InQueue(reprise.NewQueue("bills", reprise.InAll(limit)), "")); err != nil {
				t.Fatal(err)
			}
		}
		startWith(12)
		limitIs(10, "a start during a canary")
		p.canary("")
		limitIs(12, "the end of the canary")
		startWith(13)
		limitIs(13, "a start without a canary")
		startWith(12)
		p.deploy("v1", 10)
		limitIs(12, "a restart of the old release")
		stop()
		limitIs(10, "a rollback")
		p.deploy("v1", 11)
		limitIs(11, "a new configuration")
		if _, err := w.nodes["a"].ChangeQueue(w.within(time.Minute), "default", history.QueueChange{Queue: "bills", Delete: true}, api.RequestIdentity{ID: "delete", Sent: time.Now()}); err != nil {
			t.Fatal(err)
		}
		limitIs(0, "its deletion")
	})
}

// The node is the program here. It keeps the name of its release, as if the price came from its configuration.
func TestStoredScheduleAtTheUpgrade(t *testing.T) {
	for priceAtUpgrade, next := range map[int]int{10: 14, 12: 10} {
		bubble(t, func(t *testing.T, w *testCluster) {
			p := priceList{&theatre{testCluster: w}}
			restart := func(level, price int) {
				if w.nodes["a"] != nil {
					w.crash("a")
				}
				w.configure = func(c *cluster.Config) { c.FormatLevel, c.UpgradeAfter = level, time.Second }
				w.bind = func(r *reprise.Registry, _ string) { declarePrice(r, price) }
				w.start("a", 1)
				w.ready()
			}
			restart(older, 10)
			p.bills(10, false)
			restart(newer, priceAtUpgrade)
			p.bills(10, priceAtUpgrade != 10)
			restart(newer, 14)
			p.bills(next, next != 14)
			if log := w.logged(); strings.Contains(log, "a schedule differs") != (next != 14) || strings.Contains(log, "--input") {
				t.Errorf("the log:\n%s", log)
			}
		})
	}
}
