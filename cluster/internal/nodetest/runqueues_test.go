//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/schedule"
)

// stay is a time in which a run had a place, by the clock of its code.
type stay struct{ From, To time.Time }

var (
	rooms = reprise.NewQueue("rooms", reprise.PerKey(2), reprise.InAll(5))
	// lodger stays twice, and gives its place up in between.
	lodger = reprise.NewOrchestrator[time.Duration, []stay]("lodger")
	// landlord runs a lodger as its child, for a key.
	landlord = reprise.NewOrchestrator[string, []stay]("landlord")
)

const lodgerKeys = 3

func bindLodgers(r *reprise.Registry, _ string) {
	reprise.DeclareQueue(r, rooms)
	reprise.Bind(r, lodger, func(o *reprise.Orchestration, d time.Duration) ([]stay, error) {
		first := o.Now()
		err := o.Sleep(d)
		left := o.Now()
		o.WithoutPlace(func() { err = errors.Join(err, o.Sleep(d)) })
		second := o.Now()
		err = errors.Join(err, o.Sleep(d))
		return []stay{{first, left}, {second, o.Now()}}, err
	})
	reprise.Bind(r, landlord, func(o *reprise.Orchestration, key string) ([]stay, error) {
		return lodger.Call(o, time.Second, reprise.InQueue(rooms, key))
	})
}

// lodgerStart returns the start of a run: with limits, with only the name, with tags, or as a child.
func lodgerStart(i int) api.StartRequest {
	id, key := fmt.Sprint("lodger-", i), fmt.Sprint("key-", i%lodgerKeys)
	req := startOf(lodger.Name(), id, time.Second)
	switch i % 4 {
	case 0:
		req.Queue = &history.QueueEntry{Queue: rooms.Name(), Key: key, Limits: new(rooms.Limits())}
	case 1:
		req.Queue = &history.QueueEntry{Queue: rooms.Name(), Key: key}
	case 2:
		req.Tags = map[string]string{history.QueueTag: rooms.Name(), history.QueueKeyTag: key}
	default:
		req = startOf(landlord.Name(), id, key)
	}
	return req
}

// mostAtOnce returns the largest number of stays that overlap.
func mostAtOnce(stays []stay) (most int) {
	for _, s := range stays {
		n := 0
		for _, other := range stays {
			if !other.From.After(s.From) && other.To.After(s.From) {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

// checkLodgers waits for the end of the runs, and checks that they kept to the limits and left no place taken.
func (w *testCluster) checkLodgers(n *testNode, runs []int) {
	w.t.Helper()
	var byKey [lodgerKeys][]stay
	for _, i := range runs {
		in, err := n.Wait(w.within(5*time.Minute), api.WaitRequest{Instance: lodgerStart(i).Instance, Ended: true, Payloads: true})
		var stays []stay
		if err != nil || in.Status != history.Completed || reprise.JSON.Decode(in.Output, &stays) != nil {
			w.t.Fatalf("run %d is %v: %v, %v", i, in.Status, in.Failure, err)
		}
		byKey[i%lodgerKeys] = append(byKey[i%lodgerKeys], stays...)
	}
	for key, stays := range byKey {
		if most := mostAtOnce(stays); most != rooms.Limits().PerKey {
			w.t.Errorf("key %d had %d runs at once", key, most)
		}
	}
	if most := mostAtOnce(slices.Concat(byKey[:]...)); most != rooms.Limits().InAll {
		w.t.Errorf("the queue had %d runs at once", most)
	}
	w.until("the queue is empty", func() bool {
		d, err := n.Queue(w.within(time.Minute), history.DefaultTaskHub, history.QueueQuery{Queue: rooms.Name()})
		return err == nil && d.Holding == 0 && d.Waiting == 0 && d.Keys == 0
	})
}

func TestQueueThroughCrashes(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindLodgers
		w.three()
		var runs []int
		for round, victim := range []string{"a", "b", "c"} {
			by := w.nodes[[]string{"b", "c", "a"}[round]]
			var starts sync.WaitGroup
			for i := 16 * round; i < 16*(round+1); i++ {
				runs = append(runs, i)
				starts.Go(func() {
					time.Sleep(time.Duration(i%16) * time.Millisecond) // so that the crash meets them at different steps
					if _, err := by.StartInstance(w.within(time.Minute), lodgerStart(i)); err != nil {
						t.Errorf("start %d: %v", i, err)
					}
				})
			}
			time.Sleep(10 * time.Millisecond) // see above
			w.crash(victim)
			starts.Wait()
			time.Sleep(2 * testDeathDelay) // until the others know
			w.start(victim, 0)
			w.ready()
		}
		w.checkLodgers(w.nodes["a"], runs)
	})
}

// letterStop loses the messages between partitions while it is on.
type letterStop struct {
	*peer.MemoryNode
	on *atomic.Bool
}

func (s letterStop) Request(ctx context.Context, to peer.NodeID, m peer.Method, class peer.Class, body []byte, done func([]byte, error)) {
	if m == "partition/letters" && s.on.Load() {
		done(nil, errors.New("the test has lost the message"))
		return
	}
	s.MemoryNode.Request(ctx, to, m, class, body, done)
}

// The backup is taken while runs ask for places and return them.
func TestQueueThroughRestore(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var stopped atomic.Bool
		w.configure = func(c *cluster.Config) { c.Network = letterStop{c.Network.(*peer.MemoryNode), &stopped} }
		w.bind = bindLodgers
		w.three()
		var runs []int
		for i := range 24 {
			w.mustStart(lodgerStart(i))
			runs = append(runs, i)
		}
		time.Sleep(500 * time.Millisecond) // until the first runs have their places
		stopped.Store(true)
		time.Sleep(5 * time.Second) // until they have returned them, and asked again
		backup, inTransit, _ := w.backUp(w.nodes["a"])
		if inTransit == 0 {
			t.Fatal("the backup has no message on its way")
		}
		for _, name := range []string{"a", "b", "c"} {
			w.crash(name)
		}
		stopped.Store(false)
		time.Sleep(2 * testDeathDelay) // until the old members are forgotten
		n := w.restore("new", backup)
		w.checkLodgers(n, runs)
	})
}

func TestMisspeltKeyOfAQueueIsRefused(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, _ *puppet) {
		n, ctx, start := w.nodes["n1"], w.within(time.Minute), startOf("script", "a", 0)
		start.Tags = map[string]string{history.QueueTag: "runs", "reprise.queueKey": "acme"}
		_, started := n.StartInstance(ctx, start)
		_, sent := n.Send(ctx, api.SendRequest{Start: start, Name: "go"})
		spec := &schedule.Spec{Name: "n", Cron: "0 9 * * *", Target: schedule.Target{Orchestration: "script"}, Tags: start.Tags}
		_, scheduled := w.schedule(n, schedule.Command{Action: schedule.Replace, Spec: spec}, "n")
		for i, err := range []error{started, sent, scheduled} {
			if !errors.Is(err, api.ErrInvalid) || !strings.Contains(err.Error(), `write "reprise.queue-key"`) {
				t.Errorf("request %d: %v", i, err)
			}
		}
	})
}

func TestAcceptedRunsWithAMisspeltKeyGoOn(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		// This is how release 0.4 has stored such a start.
		start := startOf("script", "a", 0)
		start.Tags = map[string]string{history.QueueTag: "runs", "reprise.queueKey": "acme"}
		start.Queue = &history.QueueEntry{Queue: "runs", Limits: &history.QueueLimits{PerKey: 1}}
		start.ScheduledStart = time.Now().Add(time.Second)
		ref := w.submit(start)
		p.decide(p.next(), endAction(history.Completed, "1"))
		w.endsAs(ref, history.Completed, "1")

		if _, err := w.nodes["n1"].Restart(w.within(time.Minute), cluster.AnewRequest{Undone: allowRepeats, Instance: ref, As: ref.ID, Execution: "again"}); err != nil {
			t.Fatal(err)
		}
		p.decide(p.next(), endAction(history.Completed, "2"))
		w.endsAs(ref, history.Completed, "2")
	})
}
