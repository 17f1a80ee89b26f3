//go:build long

package nodetest

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/oldruns"
)

// cutOff lets a node run on, while the others neither reach it nor see it as a member.
func (w *testCluster) cutOff(name peer.NodeID) (heal func()) {
	for other := range w.nodes {
		if other != string(name) {
			w.network.Isolate([]peer.NodeID{name}, []peer.NodeID{peer.NodeID(other)})
		}
	}
	pass(testDeathDelay)
	w.members.mu.Lock()
	defer w.members.mu.Unlock()
	view := w.members.views[name]
	view.leave()
	return func() {
		w.network.Heal()
		w.members.mu.Lock()
		defer w.members.mu.Unlock()
		w.members.views[name] = view
		w.members.tell()
	}
}

// slowFirstCharge is a bank whose first call ignores its context, and acts after a while. Others succeed at once.
func slowFirstCharge(book *ledger, began *atomic.Bool, takes time.Duration) func(context.Context, int) (int, error) {
	return func(context.Context, int) (int, error) {
		if !began.Swap(true) {
			time.Sleep(takes)
			book.write("charge")
		}
		return 0, nil
	}
}

// The saga has a grace of five minutes. Its undo waits until the host is back, and no longer.
func TestUndoWaitsForAHostThatIsCutOff(t *testing.T) {
	type options = []reprise.ActivityOption
	onC, once := reprise.OnNodes("node=c"), reprise.AtMostOnce()
	for name, c := range map[string]struct {
		leader        string
		options       options
		worker, whole bool // whole: nobody can tell when the function has ended
	}{
		"node, at most once":   {leader: "a", options: options{onC, once}},
		"node, timeout":        {leader: "a", options: options{onC, reprise.ScheduleToClose(4 * time.Second)}},
		"leader, at most once": {leader: "c", options: options{onC, once}},
		"leader, repeated":     {leader: "c"},
		"leader, local":        {leader: "c", options: options{reprise.Local(), reprise.Timeout(time.Minute)}, whole: true},
		"worker, at most once": {leader: "a", options: options{once}, worker: true},
		"worker, repeated":     {leader: "a", worker: true},
		"worker and its node":  {leader: "a", options: options{once}, worker: true, whole: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				var book ledger
				var began atomic.Bool
				bind, r := bindCharges(&book, slowFirstCharge(&book, &began, 50*time.Second), c.options...), reprise.NewRegistry()
				if w.configure = labelByName; !c.worker {
					w.bind = bind
				}
				w.three()
				var first *testGoWorker
				if c.worker {
					bind(r, "")
					first = w.goWorker("w1", "c", r)
				}
				ref := w.launch(w.nodes["a"], startOf("charges", w.idLedBy(c.leader, "x"), 1))
				w.until("the card is being charged", began.Load)
				heal := func() { first.moveTo(w.nodes["a"]) }
				if c.worker {
					w.goWorker("w2", "b", r)
					if first.moveTo(nil); c.whole {
						w.crash("c")
					}
				} else {
					heal = w.cutOff("c")
				}
				pass(time.Minute)
				heal()
				in := w.end("a", ref)
				if took := in.Completed.Sub(in.Created); !slices.Equal(book.read(), []string{"charge", "refund 0"}) || !c.whole && took > 2*time.Minute {
					t.Errorf("got %q after %v of simulated time", book.read(), took)
				}
			})
		})
	}
}

// The node is lost before the time limit cancels the step, or after that.
func TestCallWaitsForANodeThatIsCutOff(t *testing.T) {
	for name, c := range map[string]struct {
		limit  time.Duration
		option reprise.ActivityOption
	}{
		"canceled, then lost": {time.Second, reprise.Timeout(time.Hour)},
		"lost, then canceled": {5 * time.Second, reprise.Timeout(time.Hour)},
		"at most once":        {time.Hour, reprise.AtMostOnce()},
	} {
		bubble(t, func(t *testing.T, w *testCluster) {
			var book ledger
			var began atomic.Bool
			charge := reprise.NewActivity[int, int]("charge-card", reprise.OnNodes("node=c"), c.option)
			w.configure = labelByName
			w.bind = func(r *reprise.Registry, _ string) {
				reprise.Bind(r, charge, slowFirstCharge(&book, &began, 10*time.Second))
				reprise.Bind(r, reprise.NewOrchestrator[int, bool]("job"), func(o *reprise.Orchestration, _ int) (bool, error) {
					_, err := reprise.WithTimeout(o, c.limit, charge.Start(o, 0))
					return errors.Is(err, reprise.ErrOutcomeUnknown), nil
				})
			}
			w.three()
			ref := w.launch(w.nodes["a"], startOf("job", w.idLedBy("a", "x"), 0))
			w.until("the card is being charged", began.Load)
			defer w.cutOff("c")()
			if unknown := string(w.end("a", ref).Output); unknown != "true" || len(book.read()) == 0 {
				t.Errorf("%s: the call has returned after %q; its outcome is unknown: %s", name, book.read(), unknown)
				pass(10 * time.Second)
			}
		})
	}
}

func TestQueueWaitsForANodeThatIsCutOff(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var book ledger
		var began atomic.Bool
		charge := reprise.NewActivity[int, int]("charge-card", reprise.OnNodes("node=c"), reprise.AtMostOnce())
		w.configure = labelByName
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, charge, slowFirstCharge(&book, &began, 20*time.Second))
			reprise.Bind(r, reprise.NewOrchestrator[bool, int]("job"), func(o *reprise.Orchestration, calls bool) (int, error) {
				if !calls {
					return 0, nil
				}
				return charge.Call(o, 0)
			})
		}
		w.three()
		old, next := startOf("job", w.idLedBy("a", "old"), true), startOf("job", w.idLedBy("a", "next"), false)
		old.Queue = &history.QueueEntry{Queue: "waits", Key: "k", Limits: new(orderedQueues["waits"].Limits())}
		next.Queue = old.Queue
		w.mustStart(old)
		w.mustStart(next)
		w.until("the card is being charged", began.Load)
		defer w.cutOff("c")()
		if w.end("a", next.Instance); len(book.read()) == 0 {
			t.Error("the next run has ended before the charge")
			pass(history.QueueGrace)
		}
	})
}

// bindLateCleanup binds "cleanup", which sleeps, makes a call that fails, and returns how long the call and its grace
// of a minute took.
func bindLateCleanup(r *reprise.Registry, step reprise.Activity[int, int]) {
	reprise.Bind(r, reprise.NewOrchestrator[time.Duration, string]("cleanup"), func(o *reprise.Orchestration, sleep time.Duration) (string, error) {
		if err := o.Sleep(sleep); err != nil {
			return "", err
		}
		began, f := o.Now(), step.Start(o, 0)
		if _, err := f.Await(o); err == nil {
			return "", errors.New("the step has succeeded")
		}
		oldruns.AwaitEnd(o, time.Minute, f)
		return o.Now().Sub(began).Round(10 * time.Second).String(), nil
	})
}

func withGraceOfAMinute(t *testing.T, f func(*testing.T, *testCluster)) {
	underEachRules(t, func(t *testing.T, rules rules) {
		bubble(t, func(t *testing.T, w *testCluster) {
			w.options = append(rules.options(), reprise.WithGrace(time.Minute))
			f(t, w)
		})
	})
}

func TestSilentNodeDelaysNoLaterStep(t *testing.T) {
	withGraceOfAMinute(t, func(t *testing.T, w *testCluster) {
		step := reprise.NewActivity[int, int]("step", reprise.Timeout(time.Second), reprise.Retry(1, 0))
		w.bind = func(r *reprise.Registry, _ string) {
			bindLateCleanup(r, step)
			reprise.Bind(r, step, func(context.Context, int) (int, error) { time.Sleep(2 * time.Second); return 0, nil })
		}
		w.three()
		ref := w.launch(w.nodes["a"], startOf("cleanup", w.idLedBy("a", "x"), 40*time.Second))
		defer w.cutOff("c")()
		if got := string(w.end("a", ref).Output); got != `"0s"` {
			t.Errorf("the step took %s", got)
		}
	})
}

func TestGraceGoesOnForALostWorkerOfAnotherSDK(t *testing.T) {
	withGraceOfAMinute(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			bindLateCleanup(r, reprise.NewActivity[int, int]("step", reprise.AtMostOnce()))
		}
		w.three()
		ctx, cut := context.WithCancel(t.Context())
		p := w.puppetIn(ctx, "b", workers.Hello{})
		ref := w.launch(w.nodes["a"], startOf("cleanup", w.idLedBy("a", "x"), 0))
		p.next()
		cut()
		if got := string(w.end("a", ref).Output); got != `"1m30s"` { // the worker has 30 seconds to answer
			t.Errorf("the step took %s", got)
		}
	})
}

// Only the last process of the node has seen the worker go. A step that begins later is not delayed.
func TestGraceGoesOnForAWorkerThatWasLostBeforeARestart(t *testing.T) {
	withGraceOfAMinute(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			bindLateCleanup(r, reprise.NewActivity[int, int]("step", reprise.ScheduleToClose(2*time.Minute)))
		}
		w.start("a", 1)
		w.ready()
		p := w.puppet("a", workers.Hello{})
		ref := w.launch(w.nodes["a"], startOf("cleanup", "early", 0))
		p.next()
		p.leave()
		pass(40 * time.Second)
		w.crash("a")
		w.start("a", 1)
		w.ready()
		if got := string(w.end("a", ref).Output); got != `"3m0s"` {
			t.Errorf("the step took %s", got)
		}
		p, ref = w.puppet("a", workers.Hello{}), w.launch(w.nodes["a"], startOf("cleanup", "late", 0))
		it := p.next()
		pass(2*time.Minute + time.Second)
		p.finish(it, "1")
		if got := string(w.end("a", ref).Output); got != `"2m0s"` {
			t.Errorf("a later step took %s", got)
		}
	})
}
