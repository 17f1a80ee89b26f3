//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
)

// All waits in this file are in the bubble's time.

// troubledShop is a shop whose charge fails in the program "bad", unless the bank is back.
type troubledShop struct {
	shopFleet
	backsOff   bool // it asks for no short waits
	bankIsBack atomic.Bool
	attempts   atomic.Int32
}

func (s *troubledShop) fill(r *reprise.Registry, program string) *reprise.Registry {
	reprise.Bind(r, shopCharge, func(context.Context, string) (string, error) {
		if s.attempts.Add(1); program == "bad" && !s.bankIsBack.Load() {
			if s.backsOff {
				return "", errors.New("503")
			}
			return "", reprise.RetryAfter(errors.New("503"), time.Millisecond) // a day of three nodes takes too long
		}
		return program, nil
	})
	reprise.Bind(r, shopOrder, func(o *reprise.Orchestration, in string) (string, error) {
		if in == "local" {
			return shopCharge.Call(o, in, reprise.Local())
		}
		return shopCharge.Call(o, in)
	})
	return r
}

func (s *troubledShop) job(id, prefix string, change history.Change) {
	filter := history.Filter{IDPrefix: history.InstanceID(prefix), WaitsFor: "activity:" + shopCharge.Name()}
	_, err := s.nodes["n1"].StartJob(s.within(time.Minute), manage.JobRequest{
		ID: history.InstanceID(id), Execution: "01", Hub: history.DefaultTaskHub, Filter: filter, Change: change, Identity: requestNow(id),
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

func TestTroubleWaitsForAReleaseOrAJob(t *testing.T) {
	for _, onWorkers := range []bool{false, true} {
		t.Run(fmt.Sprint("workers=", onWorkers), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				s, program, stopWorker := &troubledShop{shopFleet: shopFleet{testCluster: w}}, "bad", func() {}
				if w.bindsNothing = onWorkers; !onWorkers {
					w.configure = func(c *cluster.Config) { c.Program = program }
					w.bind = func(r *reprise.Registry, _ string) { s.fill(r, program) }
				}
				restart := func(names ...string) {
					for _, name := range names {
						w.crash(name)
						w.start(name, 3)
						w.ready()
					}
				}
				startWorker := func() {
					stopWorker()
					stopWorker = s.goWorker(program, "n1", s.fill(reprise.NewRegistry(), program), func(cfg *goworker.Config) { cfg.Program = program }).stop
				}
				for _, name := range []string{"n1", "n2", "n3"} {
					w.start(name, 3)
				}
				if w.ready(); onWorkers {
					startWorker()
				}
				orders := make(map[string][]api.InstanceRef)
				for _, group := range []string{"retry", "resolve", "release"} {
					for _, in := range []string{"local", "ordinary"} {
						id := group + "-" + in
						w.launch(w.nodes["n1"], startOf(shopOrder.Name(), id, in))
						orders[group] = append(orders[group], refOf(id))
					}
				}
				time.Sleep(time.Minute)
				restart("n2", "n3")
				time.Sleep(time.Minute)
				if got := s.attempts.Load(); got != 6*history.DefaultAttempts {
					t.Fatalf("%d attempts for 6 orders", got)
				}
				answer, err := w.nodes["n1"].Why(s.within(time.Minute), orders["retry"][1])
				if text := fmt.Sprint(answer, answer.Advice); err != nil || !strings.Contains(text, "keeps failing") || !strings.Contains(text, "--waits-for") {
					t.Errorf("why: %s, %v", text, err)
				}

				s.job("a", "resolve-", history.Change{Action: history.Resolve, Data: history.JSONPayload(`"by hand"`)})
				s.allEndIn("by hand", orders["resolve"]...)
				s.bankIsBack.Store(true)
				s.job("b", "retry-", history.Change{Action: history.RetryNow})
				s.allEndIn("bad", orders["retry"]...)
				if got := s.attempts.Load(); got != 6*history.DefaultAttempts+2 {
					t.Errorf("%d attempts after the retry of 2 orders", got)
				}

				s.bankIsBack.Store(false)
				if program = "repaired"; onWorkers {
					startWorker()
				} else {
					restart("n1", "n2", "n3")
				}
				s.allEndIn("repaired", orders["release"]...)
			})
		})
	}
}

func TestAReleaseEndsALongBackOff(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		s, program := &troubledShop{shopFleet: shopFleet{testCluster: w}, backsOff: true}, "bad"
		w.configure = func(c *cluster.Config) { c.Program = program }
		w.bind = func(r *reprise.Registry, _ string) { s.fill(r, program) }
		start := func() {
			w.start("n1", 1)
			w.ready()
			time.Sleep(10 * time.Second) // simulated; the cluster settles
		}
		start()
		w.launch(w.nodes["n1"], startOf(shopOrder.Name(), "order", "ordinary"))
		for s.attempts.Load() < 9 { // it then waits for more than four minutes
			time.Sleep(time.Second) // simulated; polls
		}
		time.Sleep(time.Second) // simulated; the last failure is recorded
		answer, err := w.nodes["n1"].Why(s.within(time.Minute), refOf("order"))
		if text := fmt.Sprint(answer.Advice); err != nil || !strings.Contains(text, "--waits-for") || !strings.Contains(text, "--failure") {
			t.Errorf("why: %s, %v", text, err)
		}
		for _, c := range []struct {
			program  string
			attempts int32
		}{{"bad", 9}, {"repaired", 10}} {
			w.crash("n1")
			program = c.program
			if start(); s.attempts.Load() != c.attempts {
				t.Fatalf("%d attempts after a start of the %s program, want %d", s.attempts.Load(), program, c.attempts)
			}
		}
		s.allEndIn("repaired", refOf("order"))
	})
}
