//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// bindDeaf binds a run that handles the update "ping", waits for the events "Go" and "dry", and then polls for "stop".
func bindDeaf(r *reprise.Registry) {
	reprise.Bind(r, reprise.NewOrchestrator[int, reprise.None]("deaf"), reprise.NoOutput(func(o *reprise.Orchestration, _ int) error {
		reprise.NewUpdate[string, int]("ping").Handle(o, func(string) (int, error) { return 1, nil })
		_, err := reprise.NewEvent[string]("Go").Await(o)
		if err == nil {
			_, err = reprise.NewEvent[int]("Dry").Await(o)
		}
		for stop := false; !stop && err == nil; {
			if err = o.Sleep(time.Second); err == nil {
				_, stop, err = reprise.NewEvent[string]("stop").TryReceive(o)
			}
		}
		return err
	}))
}

func TestUnreadEventsLockOutOnlyTheirName(t *testing.T) {
	for _, size := range []int{1, 2000} { // their number is at its limit, or their bytes
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				w.configure = func(c *cluster.Config) { c.Limits.Events, c.Limits.UntakenBytes = 30, 10_000 }
				w.bind = func(r *reprise.Registry, _ string) { bindDeaf(r) }
				n := w.start("a", 1)
				w.ready()
				ref, data := w.launch(n, startOf("deaf", "d", 0)), strconv.Quote(strings.Repeat("x", size))
				raise := func(name, data string) error {
					pass(100 * time.Millisecond)
					return n.Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref, Name: name, Data: history.Payload(data)})
				}
				var err error
				for i := 0; i <= 30 && err == nil; i++ {
					err = raise("Noise", data)
				}
				if again := raise("noise", data); !errors.Is(err, api.ErrFull) || !errors.Is(again, api.ErrFull) {
					t.Fatalf("the unread name gets %v, and %v", err, again)
				}
				_, err = w.update(n, "d", "ping", data, "u")
				if err := errors.Join(err, raise("go", data), raise("dry", "1"), raise("stop", data)); err != nil {
					t.Fatal(err)
				}
				if w.end("a", ref); w.status(n, ref).Status != history.Completed {
					t.Errorf("it is %v", w.status(n, ref).Status)
				}
			})
		})
	}
}

// Orchestrations have sent so many unread events that one more would fail the run.
func TestAwaitedEventFloodsNoRun(t *testing.T) {
	underEachRules(t, func(t *testing.T, rules rules) {
		bubble(t, func(t *testing.T, w *testCluster) {
			w.options = rules.options()
			w.configure = func(c *cluster.Config) { c.Limits.Events, c.Limits.FullEvents = 5, 10 }
			w.bind = func(r *reprise.Registry, _ string) { bindDeaf(r); floodedSaga(r, nil, 10) }
			n := w.start("a", 1)
			w.ready()
			ref := w.launch(n, startOf("deaf", "swamped", 0))
			w.run(n, n, startOf("swamp.sender", "rain", "rain"))
			pass(time.Second)
			if err := n.Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref, Name: "go", Data: history.Payload(`""`)}); err != nil {
				t.Fatal(err)
			}
			w.run(n, n, startOf("swamp.sender", "dry", "dry"))
			pass(time.Second)
			if in := w.status(n, ref); in.Status != history.Running || len(in.Untaken) != 10 {
				t.Errorf("it is %v with the untaken %v", in.Status, in.Untaken)
			}
		})
	})
}

func TestWaitingEventDoesNotLockOutItsName(t *testing.T) {
	for _, names := range []int{1, 100} {
		t.Run(fmt.Sprint(names), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				w.configure = func(c *cluster.Config) { c.Limits.Events = 100 }
				w.bind = func(r *reprise.Registry, _ string) { bindDeaf(r) }
				n := w.start("a", 1)
				w.ready()
				ref := w.launch(n, startOf("deaf", "d", 0))
				for i := range 103 {
					name := fmt.Sprint("noise-", i%names)
					if pass(10 * time.Millisecond); i >= 100 {
						name = "stop"
					}
					if err := n.Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref, Name: name}); err != nil {
						t.Fatalf("event %d: %v", i, err)
					}
				}
			})
		})
	}
}
