//go:build long

package sim

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// manager has the methods of a node with which instances are managed.
type manager interface {
	Suspend(context.Context, api.SuspendRequest) error
	Resume(context.Context, api.ResumeRequest) error
	Restart(context.Context, cluster.AnewRequest) (api.StartAnswer, error)
	Purge(ctx context.Context, req api.PurgeRequest, children bool) (int64, error)
	Rewind(context.Context, api.RewindRequest) error
	Preview(context.Context, api.InstanceRef, history.Change) (history.Preview, error)
	Fork(context.Context, cluster.AnewRequest) (int64, error)
	RetryNow(context.Context, api.RetryNowRequest) error
	Resolve(context.Context, api.ResolveRequest) error
	Instances(context.Context, cluster.InstancesQuery) (cluster.InstancesList, error)
	CountInstances(context.Context, cluster.CountQuery) (api.InstanceCounts, error)
}

// Operations on shared IDs. Most are those that show or change who owns the ID.
var (
	allActions = []action{
		actStart, actStart, actTerminate, actTerminate, actStatus, actStatus, actStatus, actStatus,
		actSuspend, actResume, actPurge, actRestart,
	}
)

// touchRegister runs an operation on an ID that several clients share. Each ID gets only few operations,
// because the checker is slow.
func (c *client) touchRegister() {
	c.touch(fmt.Sprintf("reg-%d-%d", int(time.Since(c.began)/(2*time.Minute)), c.rng.IntN(3)))
}

// watch runs many operations on a few IDs whenever a fault begins. Stale reads and lost answers are most
// likely while leadership changes.
func (l *workload) watch(ctx context.Context, seed uint64) {
	for burst := 0; ; burst++ {
		select {
		case <-ctx.Done():
			return
		case <-l.world.strikes:
		}
		var callers sync.WaitGroup
		repeat := func(number, operations int, operate func(c *client)) {
			callers.Go(func() {
				c := l.client(1000*(burst+1)+number, seed)
				// With the usual timeouts, clients would wait for a node that is cut off.
				c.patience, c.turn = time.Second, 150*time.Millisecond
				for range operations {
					operate(c)
					pause(ctx, time.Duration(c.rng.IntN(60))*time.Millisecond)
				}
			})
		}
		for i := range watchers {
			repeat(i, watcherOperations, func(c *client) { c.touch(fmt.Sprintf("watch-%d-%d", burst, c.rng.IntN(watched))) })
		}
		for i := range readers {
			repeat(watchers+i, beaconOperations, (*client).readBeacon)
		}
		for i := range raisers {
			repeat(watchers+readers+i, beaconOperations, (*client).raiseBeacon)
		}
		callers.Wait()
	}
}

// The size of a burst of operations: about 17 on each ID.
const (
	watchers          = 8
	watched           = 18
	watcherOperations = 40
	readers           = 4
	raisers           = 2
	beaconOperations  = 60
)

// touch runs a random operation on an ID.
func (c *client) touch(name string) {
	id := history.InstanceID(name)
	c.mu.Lock()
	r := c.registers[id]
	if r == nil {
		r = &register{begin: c.began}
		c.registers[id] = r
	}
	c.mu.Unlock()
	in := asked{action: allActions[c.rng.IntN(len(allActions))], execution: c.newExecution()}
	end := r.call(c.number, in)
	if end == nil {
		return
	}
	end(c.operate(api.InstanceRef{Hub: "sim", ID: id}, in))
}

// operate runs an operation on an ID.
func (c *client) operate(ref api.InstanceRef, in asked) answered {
	identity := c.identity()
	var out answered
	execution := in.execution
	tries := 0
	err, known := c.ask(&identity, func(ctx context.Context, node caller) error {
		tries++
		switch in.action {
		case actStart:
			execution = tried(execution)
			_, err := node.StartInstance(ctx, api.StartRequest{
				Instance: ref, Execution: execution, Name: hold.Name(), Tags: map[string]string{"digit": lastDigit(ref.ID)},
				Reuse: api.DefaultReuse(), Identity: identity,
			})
			return err
		case actRestart:
			execution = tried(execution)
			_, err := node.Restart(ctx, cluster.AnewRequest{Undone: allowRepeats, Instance: ref, As: ref.ID, Execution: execution, Identity: identity})
			return err
		case actTerminate:
			return node.Terminate(ctx, api.TerminateRequest{Instance: ref, Identity: identity})
		case actSuspend:
			return node.Suspend(ctx, api.SuspendRequest{Instance: ref, Identity: identity})
		case actResume:
			return node.Resume(ctx, api.ResumeRequest{Instance: ref, Identity: identity})
		case actPurge:
			_, err := node.Purge(ctx, api.PurgeRequest{Instance: ref, Identity: identity}, false)
			return err
		default:
			got, err := node.Status(ctx, api.StatusRequest{Instance: ref})
			out.saw = stateOf(got)
			return err
		}
	})
	if in.action == actRestart && err != nil && tries > 1 {
		known = false // a restart reads first, so its second try can fail because of what came after the first one
	}
	switch {
	case err == nil:
		return out
	case !known:
		return answered{unknown: true}
	case errors.Is(err, api.ErrExists), errors.Is(err, api.ErrNotEnded):
		return answered{refused: true}
	case errors.Is(err, api.ErrNotFound):
		return answered{missing: true}
	default:
		return answered{nothing: true}
	}
}

// stateOf returns what an answer says of an instance.
func stateOf(in api.Instance) idState {
	return idState{startOf(in.Execution), in.Status.Ended(), in.Status == history.Suspended}
}
