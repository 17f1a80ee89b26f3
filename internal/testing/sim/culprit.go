//go:build long

package sim

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// A culprit is an activity that ends its process, or an episode that does so in a local activity. It must be held after
// at most five deaths, whatever else runs, and go on with its first attempt after a retry.

const (
	mostDeaths = 5
	// findTime is how long it may take to hold a culprit.
	findTime = 5 * time.Minute
)

var (
	blowUp   = reprise.NewOrchestrator[bool, int]("sim.blow-up")
	detonate = reprise.NewActivity[reprise.None, int]("sim.detonate", reprise.Retry(3, time.Second))
)

// fuse connects the culprit with the nemesis, which alone may end processes.
type fuse struct {
	exits atomic.Pointer[chan peer.NodeID] // nil: the activity is repaired
}

func (f *fuse) bind(r *reprise.Registry, node peer.NodeID) {
	reprise.Bind(r, blowUp, func(o *reprise.Orchestration, local bool) (int, error) {
		if local {
			return detonate.Call(o, reprise.None{}, reprise.Local())
		}
		return detonate.Call(o, reprise.None{})
	})
	reprise.Bind(r, detonate, func(ctx context.Context, _ reprise.None) (int, error) {
		if exits := f.exits.Load(); exits != nil {
			*exits <- node
			<-ctx.Done()
		}
		return reprise.Attempt(ctx).Number, ctx.Err()
	})
}

// strikeCulprit starts a culprit, and acts as the supervisor of the nodes.
func (m *nemesis) strikeCulprit(_ context.Context, _ strike) error {
	if m.placement == InGoWorkers {
		return errQuiet // only nodes bind it
	}
	if err := m.calm(); err != nil {
		return err
	}
	exits, found := make(chan peer.NodeID, 100), make(chan func(deaths, most int), 1)
	m.fuse.exits.Store(&exits)
	defer m.fuse.exits.Store(nil)
	local, most := m.rng.IntN(2) == 0, mostDeaths
	if local && slices.ContainsFunc(m.nodes, func(n *node) bool { return n.oldCode != m.nodes[0].oldCode }) {
		most *= 2 // each program has its own evidence against an episode
	}
	go func() { found <- m.findCulprit(local) }()
	var down []*node
	var restart <-chan time.Time // for the first of them
	for deaths := 0; ; {
		over := found
		if len(down) > 0 {
			if over = nil; restart == nil {
				restart = time.After(m.span(100*time.Millisecond, 2*time.Second))
			}
		}
		select {
		case name := <-exits: // at once, or a process that has ended would still vote
			if n := m.nodes[slices.IndexFunc(m.nodes, func(n *node) bool { return n.name == name })]; !slices.Contains(down, n) {
				m.exit(n)
				down = append(down, n)
				deaths++
			}
		case <-restart:
			if err := m.start(down[0]); err != nil {
				return err
			}
			down, restart = down[1:], nil
		case check := <-over:
			m.fuse.exits.Store(nil)
			check(deaths, most)
			return nil
		}
	}
}

// findCulprit starts a culprit, and waits until it is held. Call the returned function after the repair.
func (l *workload) findCulprit(local bool) (check func(deaths, most int)) {
	c := l.client(3000, uint64(time.Now().UnixNano()))
	c.ahead = 0
	ref, started := c.startIn("sim", fmt.Sprintf("culprit-%d-", time.Now().UnixNano()), blowUp.Name(), local)
	var got api.Instance
	want := history.ActivityHeld
	if local {
		want = history.CodeEndsProcess
	}
	held := func() bool { return len(got.Causes) == 1 && got.Causes[0].State == want }
	for deadline := time.Now().Add(findTime); started && !held() && time.Now().Before(deadline); time.Sleep(time.Second) { // polls, in simulated time
		_, _ = c.ask(nil, func(ctx context.Context, node caller) (err error) { // it is asked again
			got, err = node.Status(ctx, api.StatusRequest{Instance: ref})
			return err
		})
	}
	return func(deaths, most int) {
		if !started {
			return
		}
		if !held() || deaths > most {
			l.complain("after %d deaths, the culprit %s waits for %q", deaths, ref.ID, got.Waiting)
			return
		}
		task := api.PendingActivity{Instance: ref, TaskID: history.NoID}
		if !local {
			task.TaskID = *got.Causes[0].Task
		}
		identity := c.identity()
		identity.ID = "retry-" + string(ref.ID)
		_, _ = c.byHand(&identity, func(ctx context.Context, node caller) error { // otherwise it goes on by itself
			return node.RetryNow(ctx, api.RetryNowRequest{Activity: task, Identity: identity})
		})
		if end, err := c.awaitEnd(ref); err != nil || string(end.Output) != "1" {
			l.complain("the repaired culprit %s is %v after attempt %s, and waits for %q: %v", ref.ID, end.Status, end.Output, end.Waiting, err)
		}
	}
}
