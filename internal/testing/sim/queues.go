//go:build long

package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// simQueues are the queues of the simulation. Only the runs of the first [leavingQueues] call WithoutPlace.
var simQueues = []reprise.Queue{
	reprise.NewQueue("sim.waits", reprise.PerKey(2), reprise.InAll(3)),
	reprise.NewQueue("sim.newest", reprise.PerKey(1), reprise.CancelWithoutPlace()),
	reprise.NewQueue("sim.frees", reprise.PerKey(1), reprise.InAll(1), reprise.FreeWhileWaiting()),
	reprise.NewQueue("sim.freesnewest", reprise.PerKey(1), reprise.CancelWithoutPlace(), reprise.FreeWhileWaiting()),
	reprise.NewQueue("sim.short", reprise.PerKey(1), reprise.MaxWaiting(2)),
	reprise.NewQueue("sim.refuses", reprise.PerKey(1), reprise.RefuseWhenFull()),
	reprise.NewQueue("sim.evicts", reprise.PerKey(1), reprise.CancelOldest()),
}

const leavingQueues = 3

// rankTag has the priority with which a run was started, so that [placeWatch] can see whether it keeps it.
const rankTag = "rank"

var queueKeys = []string{"k0", "k1"}

// The runs of queues use a few IDs again and again. Those from clientRuns on are children.
const (
	queuedPrefix = "queued-"
	clientRuns   = 24
	queuedRuns   = 32
)

func queuedRef(n int) api.InstanceRef {
	return api.InstanceRef{Hub: "sim", ID: history.InstanceID(fmt.Sprint(queuedPrefix, n))}
}

// stay is the input of a run in a queue.
type stay struct {
	Queue    int // in simQueues
	Key      string
	Nap      time.Duration
	Leaves   bool // it gives its place up for a while
	Asks     bool // it waits for a knock, until a deadline
	Priority int32
	Again    bool // it continues as new
	Fails    bool
	Lodges   bool // it is a run of one of the lodgers
	Child    int  // only for its parent: the number of its ID
}

var (
	guest = reprise.NewOrchestrator[stay, reprise.None]("sim.guest")
	usher = reprise.NewOrchestrator[stay, reprise.None]("sim.usher")
	knock = reprise.NewEvent[reprise.None]("sim.knock")
)

// lodgers are guests that declare their queue, by its index. Their starts name none.
var lodgers = map[int]reprise.Orchestrator[stay, reprise.None]{
	0: reprise.NewOrchestrator[stay, reprise.None](lodgerPrefix + "waits"),
	2: reprise.NewOrchestrator[stay, reprise.None](lodgerPrefix + "frees"),
	5: reprise.NewOrchestrator[stay, reprise.None](lodgerPrefix + "refuses"),
	6: reprise.NewOrchestrator[stay, reprise.None](lodgerPrefix + "evicts"),
}

const lodgerPrefix = "sim.lodger."

func (s stay) orchestrator() reprise.Orchestrator[stay, reprise.None] {
	if s.Lodges {
		return lodgers[s.Queue]
	}
	return guest
}

func bindQueues(r *reprise.Registry) {
	reprise.Bind(r, guest, runGuest)
	for i, q := range simQueues {
		if d, ok := lodgers[i]; ok {
			reprise.Bind(r, d.InQueue(q, func(s stay) reprise.Place { return reprise.Place{Key: s.Key, Priority: int(s.Priority)} }), runGuest)
		}
	}
	reprise.Bind(r, usher, func(o *reprise.Orchestration, s stay) (reprise.None, error) {
		if s.Lodges {
			return s.orchestrator().Call(o, s, reprise.ChildID(queuedRef(s.Child).ID), reprise.ChildTags(s.tags()))
		}
		return guest.Call(o, s, reprise.InQueue(simQueues[s.Queue], s.Key), reprise.ChildID(queuedRef(s.Child).ID),
			reprise.Priority(s.Priority), reprise.ChildTags(s.tags()))
	})
}

func (s stay) tags() map[string]string { return map[string]string{rankTag: fmt.Sprint(s.Priority)} }

func runGuest(o *reprise.Orchestration, s stay) (none reprise.None, err error) {
	if err = o.Sleep(s.Nap); err == nil && s.Leaves {
		o.WithoutPlace(func() { err = o.Sleep(s.Nap) })
	}
	if err == nil && s.Asks {
		if _, err = reprise.WithTimeout(o, 2*s.Nap, knock.Receive(o)); errors.Is(err, reprise.ErrTimeout) {
			err = nil
		}
	}
	if err == nil {
		_, err = work.Call(o, job{Takes: 10 * time.Millisecond})
	}
	switch {
	case err != nil:
		return none, err
	case s.Again:
		s.Again = false
		return none, s.orchestrator().ContinueAsNew(o, s)
	case s.Fails:
		return none, errFatal
	}
	return none, nil
}

// queueManager has the methods of a node for queues.
type queueManager interface {
	Queues(context.Context, history.TaskHub) ([]history.QueueState, error)
	ChangeQueue(context.Context, history.TaskHub, history.QueueChange, api.RequestIdentity) (history.QueueState, error)
}

// useQueues starts runs in queues, and does to them whatever operators can do. [placeWatch] checks what happens.
func (c *client) useQueues(ctx context.Context) {
	c.patience = 5 * time.Second
	for pause(ctx, time.Duration(c.rng.IntN(1000))*time.Millisecond) {
		if seen := c.world.places.problem(); seen != "" {
			c.complain("G36: %s", seen)
			return
		}
		who, send := c.identity(), c.queueRequest()
		_, _ = c.ask(&who, func(ctx context.Context, node caller) error { // each outcome is allowed
			err := send(ctx, node, who)
			for _, final := range []error{api.ErrQueueFull, api.ErrNoQueue, api.ErrNotRewindable, api.ErrNotForkable, cluster.ErrNeedsUpgrade} {
				if errors.Is(err, final) {
					return nil
				}
			}
			return err
		})
	}
}

// queueRequest returns a random request.
func (c *client) queueRequest() func(context.Context, caller, api.RequestIdentity) error {
	s := stay{
		Queue: c.rng.IntN(len(simQueues)+1) % len(simQueues), Key: queueKeys[c.rng.IntN(len(queueKeys))], Nap: time.Duration(1+c.rng.IntN(8000)) * time.Millisecond,
		Again: c.rng.IntN(5) == 0, Fails: c.rng.IntN(3) == 0, Child: clientRuns + c.rng.IntN(queuedRuns-clientRuns),
	}
	s.Leaves = s.Queue < leavingQueues && c.rng.IntN(2) == 0
	s.Asks = simQueues[s.Queue].Limits().FreeWhileWaiting && c.rng.IntN(4) > 0
	s.Priority = []int32{0, 0, 0, -100, 1, 100}[c.rng.IntN(6)]
	_, declares := lodgers[s.Queue]
	s.Lodges = declares && c.rng.IntN(2) == 0
	input, err := json.Marshal(s)
	if err != nil {
		panic(err)
	}
	q, execution := simQueues[s.Queue], c.newExecution()
	own, some := queuedRef(c.rng.IntN(clientRuns)), queuedRef(c.rng.IntN(queuedRuns))
	entry := &history.QueueEntry{Queue: q.Name(), Key: s.Key, Priority: int(s.Priority)}
	if c.rng.IntN(5) > 0 {
		entry.Limits = new(q.Limits())
	}
	if s.Lodges {
		entry = nil
	}
	change := history.QueueChange{Queue: q.Name(), Paused: new(c.rng.IntN(4) == 0), Reset: true}
	if c.rng.IntN(2) == 0 {
		change.Key = &s.Key
	}
	if c.rng.IntN(3) == 0 {
		change.PerKey = new(1) // never more than the code allows
	}
	if change.Key == nil {
		change.Declared = new(q.Limits()) // or the queue could lack its limit for all keys
	}
	n := c.rng.IntN(30)
	forkAt := 3 + c.rng.Int64N(2) // the end of the first turn, under old rules and under new ones
	return func(ctx context.Context, node caller, who api.RequestIdentity) (err error) {
		execution = tried(execution)
		switch n {
		case 0:
			err = node.Terminate(ctx, api.TerminateRequest{Instance: some, Identity: who})
		case 1:
			err = node.Cancel(ctx, api.CancelRequest{Instance: some, Identity: who})
		case 2, 3:
			_, err = node.Purge(ctx, api.PurgeRequest{Instance: some, Identity: who}, false)
		case 4, 5:
			err = node.Rewind(ctx, api.RewindRequest{Instance: own, Identity: who})
		case 6:
			_, err = node.Restart(ctx, cluster.AnewRequest{Undone: allowRepeats, Instance: own, As: own.ID, Execution: execution, Identity: who})
		case 7, 8:
			_, err = node.Fork(ctx, cluster.AnewRequest{Instance: some, Event: forkAt, Undone: allowRepeats, As: own.ID, Execution: execution, Identity: who})
		case 9, 10:
			_, err = node.ChangeQueue(ctx, "sim", change, who)
		case 11, 12, 13:
			ref := api.InstanceRef{Hub: "sim", ID: history.InstanceID("usher-" + who.ID)}
			_, err = node.StartInstance(ctx, api.StartRequest{Instance: ref, Name: usher.Name(), Input: input, Execution: execution, Identity: who})
		case 14, 15, 16:
			for _, ref := range []api.InstanceRef{own, some} {
				err = node.Raise(ctx, api.RaiseRequest{Instance: ref, Name: knock.Name(), Identity: who})
			}
		default:
			_, err = node.StartInstance(ctx, api.StartRequest{Instance: own, Name: s.orchestrator().Name(), Input: input, Execution: execution, Identity: who, Tags: s.tags(), Queue: entry, Reuse: api.DefaultReuse()})
		}
		return err
	}
}

// checkQueues ends all pauses. Then every run must end, and no place may be held (G36).
func (l *workload) checkQueues() {
	c := l.client(0, 9)
	problem := "the queues were never read"
	for deadline := time.Now().Add(healTime); time.Now().Before(deadline); time.Sleep(time.Second) { // polls, in simulated time
		if problem = c.busyQueue(); problem == "" || l.world.places.problem() != "" {
			break
		}
	}
	if seen := l.world.places.problem(); seen != "" {
		l.complain("G36: %s", seen)
	} else if problem != "" {
		l.complain("G36: %v after the last fault: %s", healTime, problem)
	}
}

// busyQueue resumes the queues that have runs, and describes one of them or an open run. It returns "" if there is none.
func (c *client) busyQueue() (problem string) {
	err, _ := c.ask(nil, func(ctx context.Context, node caller) error {
		queues, err := node.Queues(ctx, "sim")
		problem = c.world.places.openRun()
		for _, q := range queues {
			if q.Holding+q.Waiting == 0 {
				continue
			}
			problem = fmt.Sprintf("queue %s has %d holders and %d waiters", q.Name, q.Holding, q.Waiting)
			for _, key := range []*string{nil, &queueKeys[0], &queueKeys[1]} {
				_, failed := node.ChangeQueue(ctx, "sim", history.QueueChange{Queue: q.Name, Key: key, Paused: new(false)}, api.RequestIdentity{})
				err = errors.Join(err, failed)
			}
		}
		return err
	})
	if err != nil {
		return err.Error()
	}
	return problem
}
