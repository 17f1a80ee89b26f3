//go:build long

package sim

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// Nothing starves (G14). A processor costs no simulated time, so an ordinary run has no queues. A crowded
// run has few places for activities and episodes, and code that holds them for a while.
const (
	crowdHub = history.TaskHub("crowd")
	// The crowd always has this many orchestrations with this many activities each. That is a minute of work,
	// and much more than leaders keep in memory.
	crowdSize, crowdActivities = 60, 6
	lingerTime                 = 4 * time.Second
	// The herd becomes due at one time, and is work for more than half a minute.
	herdSize  = 900
	grazeTime = 500 * time.Millisecond
	// turnTime is how long others may take meanwhile.
	turnTime = 15 * time.Second
	// mostOvertakers is how many newer members of the crowd may end before an old one. Partitions get equal
	// shares, and at worst one of them has the whole crowd.
	mostOvertakers = simPartitions * crowdSize
)

// crowded gives a node few places.
func crowded(c *cluster.Config) {
	c.Activities = 8
	c.Limits.Episodes, c.Limits.Attempts, c.Limits.Timers, c.Limits.Runnable = 4, 16, 32, 64
}

// wishes is the input of a member of the crowd.
type wishes struct {
	Key        string
	Activities int
}

var (
	member   = reprise.NewOrchestrator[wishes, int]("sim.member")
	linger   = reprise.NewActivity[int, int]("sim.linger")
	grazer   = reprise.NewOrchestrator[int, int]("sim.grazer")
	graze    = reprise.NewActivity[int, int]("sim.graze")
	passerBy = reprise.NewOrchestrator[int, int]("sim.passer-by")
	pass     = reprise.NewActivity[int, int]("sim.pass")
)

func crowdCode(peer.NodeID) *reprise.Registry {
	r := reprise.NewRegistry(reprise.WithLogger(quiet))
	taking := func(d time.Duration) func(context.Context, int) (int, error) {
		return func(ctx context.Context, n int) (int, error) {
			pause(ctx, d)
			return n, context.Cause(ctx)
		}
	}
	reprise.Bind(r, linger, taking(lingerTime))
	reprise.Bind(r, graze, taking(grazeTime))
	reprise.Bind(r, pass, taking(0))
	reprise.Bind(r, member, func(o *reprise.Orchestration, v wishes) (int, error) {
		all := make([]reprise.Future[int], v.Activities)
		for i := range all {
			all[i] = linger.Start(o, i, reprise.FairnessKey(v.Key))
		}
		results, err := reprise.All(o, all...)
		return len(results), err
	})
	reprise.Bind(r, grazer, func(o *reprise.Orchestration, n int) (int, error) { return graze.Call(o, n, reprise.Local()) })
	reprise.Bind(r, passerBy, func(o *reprise.Orchestration, n int) (int, error) {
		if err := o.Sleep(time.Second); err != nil {
			return 0, err
		}
		return pass.Call(o, n)
	})
	return r
}

// RunCrowded simulates a cluster that has more work than places. The crowd comes under faults. When those
// have ended, everybody must get a turn, although the crowd goes on. Call it in a synctest bubble.
func RunCrowded(o Options) Report {
	if o.Logger == nil {
		o.Logger = quiet
	}
	world := newWorld(o.Seed, o.Nodes, simPartitions, crowdCode, o.Bug, o.Logger)
	world.tune = crowded
	defer time.Sleep(time.Minute) // until no message is under way
	defer world.close()
	cr := &crowd{workload: newWorkload(world, o.Problems), seed: o.Seed, open: map[api.InstanceRef]bool{}}
	hurt := &nemesis{World: world, drains: &drainWatch{}, probe: func(context.Context, string) {}, done: map[string]int{}, only: o.Faults}
	if err := cr.run(hurt, o.Life); err != nil {
		cr.complain("%v", err)
	}
	return Report{Options: o, Acked: int(cr.ended.Load()), Leaderships: world.leaderships.count(), Faults: hurt.done, Problems: cr.problems}
}

// crowd keeps the activities of a cluster busy.
type crowd struct {
	*workload
	seed  uint64
	ended atomic.Int64 // members

	openMu sync.Mutex // guards open
	open   map[api.InstanceRef]bool
}

func (cr *crowd) run(hurt *nemesis, life time.Duration) error {
	if err := cr.world.calm(); err != nil {
		return err
	}
	ctx, leave := context.WithCancel(context.Background())
	var members sync.WaitGroup
	defer members.Wait()
	defer leave()
	for i := range crowdSize {
		members.Go(func() { cr.keepComing(ctx, cr.client(i+1, cr.seed)) })
	}
	faults, cancel := context.WithTimeout(ctx, life)
	defer cancel()
	if err := errors.Join(hurt.run(faults), cr.world.calm()); err != nil {
		return err
	}
	pause(ctx, 2*noticeTime)
	var checks sync.WaitGroup
	checks.Go(func() { cr.checkOldestFirst(ctx) })
	checks.Go(func() {
		cr.checkTurns("the crowd")
		cr.checkHerd()
	})
	checks.Wait()
	return nil
}

// keepComing starts a member of the crowd whenever the last one has ended.
func (cr *crowd) keepComing(ctx context.Context, c *client) {
	for ctx.Err() == nil {
		ref, ok := c.startIn(crowdHub, "member-", member.Name(), wishes{"crowd", crowdActivities})
		if !ok {
			pause(ctx, time.Second)
			continue
		}
		cr.setOpen(ref, true)
		got, err := c.awaitEnd(ref)
		for err != nil && !errors.Is(err, api.ErrNotFound) && ctx.Err() == nil {
			got, err = c.awaitEnd(ref)
		}
		if err != nil || string(got.Output) != fmt.Sprint(crowdActivities) {
			cr.complain("G14: %s was acknowledged, and is %v with output %s; %v, failure %+v", ref.ID, got.Status, got.Output, err, got.Failure)
		}
		cr.setOpen(ref, false)
		cr.ended.Add(1)
	}
}

func (cr *crowd) setOpen(ref api.InstanceRef, open bool) {
	cr.openMu.Lock()
	defer cr.openMu.Unlock()
	if open {
		cr.open[ref] = true
	} else {
		delete(cr.open, ref)
	}
}

// stillOpen returns the open members among some, or among all if some is nil.
func (cr *crowd) stillOpen(some map[api.InstanceRef]bool) map[api.InstanceRef]bool {
	cr.openMu.Lock()
	defer cr.openMu.Unlock()
	open := map[api.InstanceRef]bool{}
	for ref := range cr.open {
		if some == nil || some[ref] {
			open[ref] = true
		}
	}
	return open
}

// checkOldestFirst checks that the members that are open now end, while new ones keep coming.
func (cr *crowd) checkOldestFirst(ctx context.Context) {
	old := cr.stillOpen(nil)
	if len(old) < crowdSize/2 {
		cr.complain("the run is void: only %d members of the crowd are open", len(old))
	}
	before, deadline := cr.ended.Load()+int64(len(old)), time.Now().Add(10*time.Minute)
	for ; len(old) > 0 && pause(ctx, time.Second); old = cr.stillOpen(old) {
		if newer := cr.ended.Load() + int64(len(old)) - before; newer > mostOvertakers || time.Now().After(deadline) {
			for ref := range old {
				cr.complain("G14: %s still waits after %d newer members of the crowd have ended: %s", ref.ID, newer, cr.waits(ref))
			}
			return
		}
	}
}

// waits says what an instance waits for.
func (cr *crowd) waits(ref api.InstanceRef) string {
	var got api.Instance
	err, _ := cr.client(0, cr.seed).ask(nil, func(ctx context.Context, node caller) (err error) {
		got, err = node.Status(ctx, api.StatusRequest{Instance: ref})
		return err
	})
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%+v", got.Causes)
}

// checkTurns checks that others end soon, on all partitions.
func (cr *crowd) checkTurns(behind string) {
	var all sync.WaitGroup
	for i, other := range []struct {
		who   string
		hub   history.TaskHub
		name  string
		input any
	}{
		{"another task hub", "other", passerBy.Name(), 1},
		{"the same activity in another task hub", "other", member.Name(), wishes{"crowd", 1}},
		{"another name", crowdHub, passerBy.Name(), 1},
		{"another fairness key", crowdHub, member.Name(), wishes{"other", 1}},
	} {
		for j := range simPartitions {
			c := cr.client(1000+i*simPartitions+j, cr.seed)
			all.Go(func() {
				began := time.Now()
				ref, ok := c.startIn(other.hub, fmt.Sprint(began.UnixNano(), "-"), other.name, other.input)
				if !ok {
					cr.complain("G14: behind %s, %s cannot start", behind, other.who)
					return
				}
				if got, err := c.awaitEnd(ref); err != nil || string(got.Output) != "1" || time.Since(began) > turnTime {
					cr.complain("G14: behind %s, %s is %v after %v; %v, waits for %q", behind, other.who, got.Status, time.Since(began), err, got.Waiting)
				}
			})
		}
	}
	all.Wait()
}

// checkHerd lets many starts become due at once. Others must get their turns, and the herd must end, too.
func (cr *crowd) checkHerd() {
	c := cr.client(2000, cr.seed)
	c.ahead = 0
	due := time.Now().Add(time.Minute)
	var herd []api.InstanceRef
	for i := range herdSize {
		identity := c.identity()
		req := api.StartRequest{
			Instance:  api.InstanceRef{Hub: crowdHub, ID: history.InstanceID("grazer-" + identity.ID)},
			Execution: c.newExecution(), Name: grazer.Name(), Input: history.Payload(fmt.Sprint(i)), ScheduledStart: due, Identity: identity,
		}
		err, _ := c.ask(&req.Identity, func(ctx context.Context, node caller) error {
			req.Execution = tried(req.Execution)
			_, err := node.StartInstance(ctx, req)
			return err
		})
		if err != nil {
			cr.complain("G14: %s cannot be scheduled: %v", req.Instance.ID, err)
			return
		}
		herd = append(herd, req.Instance)
	}
	time.Sleep(time.Until(due) + time.Second) // until the herd is due
	cr.checkTurns("the herd")
	for i, ref := range herd {
		if got, err := c.awaitEnd(ref); err != nil || string(got.Output) != fmt.Sprint(i) {
			cr.complain("G14: %s is %v with output %s; %v, parked %q, waits for %q", ref.ID, got.Status, got.Output, err, got.Parked, got.Waiting)
			return
		}
	}
}
