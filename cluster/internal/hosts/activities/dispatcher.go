package activities

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// Dispatcher gives attempts of activities to nodes with room for them, for all leaders on this
// node. It implements [leader.Dispatcher]. It is safe for concurrent use.
type Dispatcher struct {
	cfg    Config
	runner *Runner // the other side on this node

	indexing sync.Mutex // held while inGo is replaced
	inGo     atomic.Pointer[goIndex]

	Whereabouts Whereabouts
	Functions   FunctionTracer

	restart  atomic.Pointer[restartGrace] // by the last survey
	requests atomic.Uint64                // the number of the last [runStamp]

	mu           sync.Mutex // guards all below
	targets      map[peer.NodeID]*target
	drained      []peer.NodeID // also those that are no targets yet
	attempts     map[contract.AttemptID]*dispatched
	durations    durations
	processors   int                  // GOMAXPROCS as of the last nudge: asking for it takes the lock of Go's scheduler
	sendingBytes int                  // of the large inputs on their way to other nodes
	starved      bool                 // a leader was told that there is no room
	audits       map[peer.NodeID]bool // audits that run; true: another one must follow
	searches     searches
	once         onceWindows
	losses       nodeLosses
}

// dispatched is an attempt that was given to a node.
type dispatched struct {
	to peer.NodeID // empty during a search
	// taken is true after the node has said that it runs the attempt.
	taken bool
	// ended is true after the result has arrived: the attempt needs no room any more. It stays
	// in the table until the result is recorded, because it is lost if the node dies before
	// that.
	ended bool
	// canceled is nil unless the attempt was canceled. The node may have got the cancellation
	// first, so it is told again after it has taken the attempt.
	canceled *cancellation
	// forWorker is true if a worker of the node runs it. Of an adopted attempt, work has only the task hub. news is that of
	// [targetWorkers] when it was dispatched.
	forWorker bool
	work      history.Work
	news      uint64
	// roomNews is that of the target when it was dispatched.
	roomNews uint64
	// goWork is set if this dispatcher has given it to Go workers.
	goWork goWork
	// claimable is true if a Go worker has it.
	claimable bool
}

func (a *dispatched) user() slots.User { return slots.User{Hub: a.work.Hub, Activity: a.work.Name} }

var _ leader.Dispatcher = (*Dispatcher)(nil)

func newDispatcher(cfg Config) *Dispatcher {
	d := &Dispatcher{
		cfg: cfg, durations: make(durations), processors: runtime.GOMAXPROCS(0), losses: nodeLosses{own: time.Now()},
		targets: make(map[peer.NodeID]*target), attempts: make(map[contract.AttemptID]*dispatched), audits: make(map[peer.NodeID]bool),
		searches: searches{all: make(map[contract.AttemptID]*search), wake: make(chan struct{}, 1)}, once: make(onceWindows),
	}
	d.Whereabouts = Whereabouts{cfg: &d.cfg, healthy: d.isHealthy, changed: d.searches.wake}
	d.Functions = FunctionTracer{cfg: &d.cfg, dispatcher: d}
	d.inGo.Store(&goIndex{})
	return d
}

// Dispatch implements [leader.Dispatcher].
func (d *Dispatcher) Dispatch(task contract.ActivityTask) bool {
	for {
		if taken, again := d.dispatch(task); !again {
			return taken
		}
	}
}

// dispatch gives an attempt to a node. again is true if the chosen node has no room for this
// attempt: another node may take it.
func (d *Dispatcher) dispatch(task contract.ActivityTask) (taken, again bool) {
	m := d.demandOf(userOf(&task), task.Options)
	d.mu.Lock()
	t := d.place(&task, &m)
	if t == nil {
		d.starved = true
		d.mu.Unlock()
		return false, false
	}
	if t.name != d.cfg.Self && !d.maySend(t, &task) {
		d.mu.Unlock()
		return false, true
	}
	task.Process, t.probe = t.process, t.probe && task.ForWorker
	a := &dispatched{to: t.name, forWorker: task.ForWorker, work: task.Work(), news: t.workers.news, roomNews: t.roomNews}
	if task.ForGoWorker {
		a.goWork, a.claimable = goWorkOf(userOf(&task), task.Options), true
	}
	d.attempts[task.Attempt] = a
	t.count(a, 1)
	if t.name != d.cfg.Self {
		t.queue = append(t.queue, task)
		t.offers.offered(userOf(&task))
		d.countSending(t, &task, 1)
		start := !t.sending
		t.sending = true
		d.mu.Unlock()
		if start {
			d.cfg.Tasks.Go(func() { d.send(t) })
		}
		return true, false
	}
	a.taken = true
	wasLimited := len(t.limited) > 0 || len(t.holds)+len(t.goHolds) > 0 || t.full || len(d.once) > 0
	d.mu.Unlock()
	if v := d.runner.take(d.cfg.Self, []contract.ActivityTask{task})[0]; v != verdictTaken {
		c := d.runner.explain(v, &task)
		d.mu.Lock()
		d.drop(task.Attempt)
		t.refused(v, task, a)
		t.crowded(c, a)
		d.once.answered(&task, v)
		d.starved = true
		d.mu.Unlock()
		return false, v == verdictLimited || v == verdictHubFull || v == verdictNoWorker || v == verdictNoSlot || v == verdictNoMemory
	}
	if wasLimited {
		d.mu.Lock()
		t.took(task)
		moreRoom := d.once.answered(&task, verdictTaken) && d.starved
		d.mu.Unlock()
		if moreRoom {
			d.tellRoom()
		}
	}
	return true, false
}

// drop forgets an attempt. Call with mu held.
func (d *Dispatcher) drop(id contract.AttemptID) {
	a := d.attempts[id]
	if a == nil {
		return
	}
	delete(d.attempts, id)
	d.free(a)
}

// free gives the room of an attempt back. Call with mu held.
func (d *Dispatcher) free(a *dispatched) {
	if t := d.targets[a.to]; t != nil && !a.ended {
		t.count(a, -1)
	}
	a.ended = true
}

// count adds to the attempts that this node's leaders have on a node.
func (t *target) count(a *dispatched, n int) {
	if !a.forWorker {
		t.ours = max(t.ours+n, 0)
		slots.Add(t.oursByUser, a.user(), n)
	} else if a.goWork.Activity != "" {
		slots.Add(t.goOurs, a.goWork, n)
		slots.Add(t.goOursInHub, a.goWork.Hub, n)
	} else if t.workers.ours[a.work] += n; t.workers.ours[a.work] <= 0 {
		delete(t.workers.ours, a.work)
	}
}

// finished notes that the result of an attempt has arrived.
func (d *Dispatcher) finished(id contract.AttemptID, took time.Duration) {
	d.mu.Lock()
	if a := d.attempts[id]; a != nil {
		d.durations.note(a.work.Name, took)
		d.free(a)
		if t := d.targets[a.to]; t != nil {
			t.fullUntil, t.full = time.Time{}, false
			if a.forWorker {
				t.releaseFull(a.work.Hub)
			}
		}
	}
	tell := d.starved
	d.starved = false
	d.mu.Unlock()
	if tell {
		d.tellRoom()
	}
}

// recorded notes that the result of an attempt is recorded, or not wanted.
func (d *Dispatcher) recorded(id contract.AttemptID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.drop(id)
}

// ForgetPartition drops the attempts of a partition, because another leader adopts them.
func (d *Dispatcher) ForgetPartition(partition uint32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id := range d.attempts {
		if id.Partition == partition {
			d.drop(id)
		}
	}
	for _, t := range d.targets {
		d.unqueue(t, func(id contract.AttemptID) bool { return id.Partition == partition })
	}
}

// tellLeaders tells the leaders on this node what happened to attempts.
func (d *Dispatcher) tellLeaders(ids []contract.AttemptID, tell func(*leader.Leader, []contract.AttemptID)) {
	by := make(map[uint32][]contract.AttemptID)
	for _, id := range ids {
		by[id.Partition] = append(by[id.Partition], id)
	}
	for partition, ids := range by {
		if l, _ := d.cfg.Leaders.Here(partition); l != nil {
			tell(l, ids)
		}
	}
}

func (d *Dispatcher) tellLost(node peer.NodeID, lost []contract.AttemptID) {
	d.tellLeaders(lost, func(l *leader.Leader, ids []contract.AttemptID) { l.AttemptsLost(string(node), ids) })
}

// Cancel implements [leader.Dispatcher].
func (d *Dispatcher) Cancel(id contract.AttemptID, reason string) {
	d.cancel(cancellation{Attempt: id, Reason: reason})
}

// cancel tells the host of an attempt. If the attempt has not left this node yet, it drops it and returns true.
func (d *Dispatcher) cancel(c cancellation) (queued bool) {
	id := c.Attempt
	d.mu.Lock()
	a := d.attempts[id]
	if a == nil {
		d.mu.Unlock()
		return false
	}
	to, claimable := a.to, a.claimable
	if t := d.targets[to]; t != nil && !a.taken {
		queued = d.unqueue(t, func(other contract.AttemptID) bool { return other == id })
	}
	switch {
	case queued:
		d.drop(id)
	case a.canceled == nil || !c.Awaited:
		a.canceled = &c
	}
	d.mu.Unlock()
	switch {
	case queued:
	case claimable:
		d.stopOnWorkers(to, c)
	case to != "": // otherwise the worker hears of it at its next heartbeat
		d.stop(to, c)
	}
	return queued
}

// stop tells a node of a cancellation.
func (d *Dispatcher) stop(node peer.NodeID, c cancellation) {
	if node == d.cfg.Self {
		d.runner.takeCancellation(c)
		return
	}
	d.sendCancel(node, c)
}

// Survey implements [leader.Dispatcher].
func (d *Dispatcher) Survey(ctx context.Context, partition uint32, epoch uint64) []contract.AttemptID {
	ctx, cancel := context.WithTimeout(ctx, surveyPatience)
	defer cancel()
	var mu sync.Mutex
	var answers []surveyAnswer
	var wg sync.WaitGroup
	for node := range d.cfg.Peers.Processes() {
		wg.Go(func() {
			found := d.surveyNode(ctx, node, partition, epoch)
			d.adoptSurveyed(node, found)
			mu.Lock()
			answers = append(answers, found)
			mu.Unlock()
		})
	}
	wg.Wait()
	d.restart.Store(restartGraceOf(answers))
	var all []contract.AttemptID
	var witnessed []local.Witnessed
	var answered []uint64
	for _, found := range answers {
		all, witnessed, answered = append(all, found.Attempts...), append(witnessed, found.Witnessed...), append(answered, found.Process)
	}
	return append(all, d.adoptWitnessed(witnessed, answered)...)
}

// adopt notes attempts that a node runs for an earlier leader, unless they are known.
func (d *Dispatcher) adopt(node peer.NodeID, ids []contract.AttemptID, forWorker bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range ids {
		if d.attempts[id] != nil {
			continue
		}
		d.attempts[id] = &dispatched{to: node, taken: true, forWorker: forWorker, work: history.Work{Hub: id.Hub}}
		if t := d.targets[node]; t != nil {
			t.count(d.attempts[id], 1)
		}
	}
}
