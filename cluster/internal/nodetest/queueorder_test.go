//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

const runsInOrder = 12

var (
	orderedQueues = map[string]reprise.Queue{
		"waits":   reprise.NewQueue("waits", reprise.PerKey(1)),
		"cancels": reprise.NewQueue("cancels", reprise.PerKey(1), reprise.CancelOldest()),
		"refuses": reprise.NewQueue("refuses", reprise.PerKey(1), reprise.RefuseWhenFull()),
		"roomy":   reprise.NewQueue("roomy", reprise.PerKey(runsInOrder), reprise.InAll(1), reprise.RefuseWhenFull()),
	}
	// orderedRun sleeps. startsInOrder and startInOrder start runs of it in the queue with a name.
	orderedRun    = reprise.NewOrchestrator[time.Duration, reprise.None]("in-order")
	startsInOrder = reprise.NewOrchestrator[string, reprise.None]("starts-in-order")
	orderKeeper   = reprise.NewEntity[int]("order-keeper")
	startInOrder  = reprise.NewOperation[string, reprise.None](orderKeeper, "start")
)

func orderedID(queue, key string, i int) history.InstanceID {
	return history.InstanceID(fmt.Sprint(queue, "-", key, "-", i))
}

func bindInOrder(r *reprise.Registry, _ string) {
	reprise.Bind(r, orderedRun, func(o *reprise.Orchestration, d time.Duration) (reprise.None, error) {
		return reprise.None{}, o.Sleep(d)
	})
	reprise.Bind(r, startInOrder, func(e *reprise.EntityContext, _ *int, queue string) (none reprise.None, err error) {
		for i := 0; i < runsInOrder && err == nil; i++ {
			_, err = orderedRun.StartDetached(e, time.Second, reprise.InQueue(orderedQueues[queue], "entity"), reprise.ChildID(orderedID(queue, "entity", i)))
		}
		return none, err
	})
	reprise.Bind(r, startsInOrder, func(o *reprise.Orchestration, queue string) (none reprise.None, err error) {
		for i := range runsInOrder {
			f := orderedRun.Start(o, time.Second, reprise.InQueue(orderedQueues[queue], "parent"), reprise.ChildID(orderedID(queue, "parent", i)))
			if queue != "refuses" {
				continue
			}
			if _, err := f.Await(o); err != nil {
				return none, err
			}
		}
		return startInOrder.Call(o, orderKeeper.Key(queue), queue)
	})
}

// Lanes overtake each other, and a node crashes in the middle.
func TestQueueKeepsTheOrderOfStarts(t *testing.T) {
	for _, name := range []string{"waits", "cancels", "refuses"} {
		q := orderedQueues[name]
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				w.bind = bindInOrder
				w.three()
				w.network.SetUsual(peer.Fault{MinDelay: time.Millisecond, MaxDelay: 20 * time.Millisecond})
				end := func(id history.InstanceID) (history.Status, time.Time) {
					in, err := w.nodes["a"].Wait(w.within(5*time.Minute), api.WaitRequest{Instance: api.InstanceRef{Hub: history.DefaultTaskHub, ID: id}, Ended: true})
					if err != nil {
						t.Fatalf("%s: %v", id, err)
					}
					return in.Status, in.Completed
				}
				w.mustStart(startOf(startsInOrder.Name(), "parent", name))
				for i := range runsInOrder {
					req := startOf(orderedRun.Name(), string(orderedID(name, "client", i)), time.Second)
					req.Queue = &history.QueueEntry{Queue: name, Key: "client", Limits: new(q.Limits())}
					if w.mustStart(req); i == 1 {
						w.crash("c")
					}
					if name == "refuses" {
						end(req.Instance.ID)
					}
				}
				if status, _ := end("parent"); status != history.Completed {
					t.Fatalf("the parent is %v", status)
				}
				time.Sleep(10 * time.Second) // simulated; until all starts have arrived
				for _, key := range []string{"client", "parent", "entity"} {
					var before time.Time
					for i := range runsInOrder {
						status, at := end(orderedID(name, key, i))
						switch mayLose := name == "cancels" && i < runsInOrder-1 || name == "refuses" && key == "entity" && i > 0; {
						case status == history.Completed && at.After(before):
							before = at
						case status == history.Completed || !mayLose:
							t.Errorf("run %d of the %s is %v at %v; an earlier one has completed at %v", i, key, status, at, before)
						}
					}
				}
			})
		})
	}
}

func TestQueueOrdersStartTimesAndRewoundChildren(t *testing.T) {
	parent := reprise.NewOrchestrator[string, reprise.None]("awaits-in-order")
	child := reprise.NewOrchestrator[reprise.None, reprise.None]("fails-until-repaired")
	for _, name := range []string{"waits", "cancels", "roomy"} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				var repaired atomic.Bool
				w.bind = func(r *reprise.Registry, node string) {
					bindInOrder(r, node)
					reprise.Bind(r, child, func(o *reprise.Orchestration, none reprise.None) (reprise.None, error) {
						//reprisevet:ignore it stands for a repair of the code
						if !repaired.Load() {
							return none, errors.New("broken")
						}
						return none, o.Sleep(time.Second)
					})
					reprise.Bind(r, parent, func(o *reprise.Orchestration, queue string) (none reprise.None, err error) {
						var all []reprise.Future[reprise.None]
						for i := range runsInOrder {
							all = append(all, child.Start(o, none, reprise.InQueue(orderedQueues[queue], "rewound"), reprise.ChildID(orderedID(queue, "rewound", i))))
						}
						for _, f := range all {
							_, failed := f.Await(o)
							err = errors.Join(err, failed)
						}
						return none, err
					})
				}
				w.three()
				w.network.SetUsual(peer.Fault{MinDelay: time.Millisecond, MaxDelay: 20 * time.Millisecond})
				a, ref := w.nodes["a"], api.InstanceRef{Hub: history.DefaultTaskHub, ID: "parent"}
				w.mustStart(startOf(parent.Name(), "parent", name))
				if _, err := a.Wait(w.within(time.Minute), api.WaitRequest{Instance: ref, Ended: true}); err != nil {
					t.Fatal(err)
				}
				repaired.Store(true)
				due := time.Now().Add(10 * time.Second)
				for i := runsInOrder - 1; i >= 0; i-- {
					req := startOf(orderedRun.Name(), string(orderedID(name, "timed", i)), time.Second)
					req.Queue, req.ScheduledStart = &history.QueueEntry{Queue: name, Key: "timed"}, due.Add(time.Duration(i)*time.Millisecond)
					w.mustStart(req)
				}
				time.Sleep(time.Until(due) - time.Millisecond) // simulated; they fall due during the outage
				w.crash("c")
				if err := a.Rewind(w.within(time.Minute), api.RewindRequest{Instance: ref, Guard: decide(history.RunAgain, "fails-until-repaired")}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(10 * time.Second) // simulated; until all are rewound
				for _, key := range []string{"timed", "rewound"} {
					var before time.Time
					for i := range runsInOrder {
						ref.ID = orderedID(name, key, i)
						switch in, err := a.Wait(w.within(time.Minute), api.WaitRequest{Instance: ref, Ended: true}); {
						case err != nil:
							t.Fatalf("%s: %v", ref.ID, err)
						case in.Status == history.Completed && in.Completed.After(before):
							before = in.Completed
						case in.Status == history.Completed || name != "cancels" || i == runsInOrder-1:
							t.Errorf("%s is %v at %v; an earlier one has completed at %v", ref.ID, in.Status, in.Completed, before)
						}
					}
				}
			})
		})
	}
}
