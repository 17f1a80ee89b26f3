package activities

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/gateway"
	"github.com/reprise-run/reprise/cluster/internal/hosts/nearby"
	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/leader"
)

// An activity that Go workers bind goes where room is: to a node that binds it, too, or to the Go workers of a node.
// The dispatcher chooses the node, and that node's gateway the worker. Workers of other SDKs do not get it.

// goIndex says what the Go workers of the cluster run, so that a dispatch need not look at each. It does not change.
type goIndex struct {
	groups map[slots.User]goGroup
	scopes map[string]*goScope // see golimits.go
}

// goGroup has the Go workers of a task hub that bind an activity, by their node.
type goGroup map[peer.NodeID]*goWorkers

type goWorkers struct {
	all      []*history.Worker
	capacity int             // of them all
	has      map[string]bool // their processes
	nearness nearby.Nearness
	// withoutDetours is the capacity without that of the workers which this node also reaches directly.
	withoutDetours int
	// hubSlots counts the slots of all Go workers of the task hub at that node.
	hubSlots *int
}

// goWork stands for the attempts that the same Go workers can run.
type goWork struct {
	slots.User
	labels string
}

func goWorkOf(u slots.User, options *history.TaskOptions) goWork {
	if options == nil || len(options.Nodes) == 0 {
		return goWork{User: u}
	}
	return goWork{u, history.DescribeLabels(options.Nodes)}
}

// GoWorkersChanged is called after Go workers have come, gone or changed their offers.
func (d *Dispatcher) GoWorkersChanged() {
	d.indexing.Lock()
	all := d.cfg.GoWorkers()
	d.Whereabouts.StoreSightings() // before a new worker gets an attempt
	unchanged := len(all) == 0 && len(d.inGo.Load().groups) == 0
	d.inGo.Store(newGoIndex(d.cfg.Self, all, d.cfg.Nearness))
	d.indexing.Unlock()
	if unchanged {
		return
	}
	d.mu.Lock()
	for _, t := range d.targets {
		t.roomNews++
		clear(t.goHolds)
	}
	d.starved = false
	d.mu.Unlock()
	chans.Signal(d.runner.moreShares)
	d.tellRoom()
}

func newGoIndex(self peer.NodeID, workers []history.Worker, nearness func(peer.NodeID) nearby.Nearness) *goIndex {
	var all []gateway.Connection
	for _, w := range workers {
		all = append(all, gateway.ByNode(w)...)
	}
	x := &goIndex{groups: make(map[slots.User]goGroup), scopes: make(map[string]*goScope)}
	hubSlots := make(map[[2]string]*int)
	for i := range all {
		w, node := &all[i].Worker, peer.NodeID(all[i].Node)
		hubAtNode := [2]string{string(w.Hub), w.Node}
		if hubSlots[hubAtNode] == nil {
			hubSlots[hubAtNode] = new(int)
		}
		*hubSlots[hubAtNode] += w.Limits[history.ActivityWork]
		for _, name := range w.Names[history.ActivityWork] {
			if !all[i].Runs(name) {
				continue
			}
			u := slots.User{Hub: w.Hub, Activity: name}
			if x.groups[u] == nil {
				x.groups[u] = make(goGroup)
			}
			at := x.groups[u][node]
			if at == nil {
				at = &goWorkers{hubSlots: hubSlots[hubAtNode], has: make(map[string]bool)}
				if nearness != nil {
					at.nearness = nearness(node)
				}
				x.groups[u][node] = at
			}
			at.all, at.capacity = append(at.all, w), at.capacity+capacityOf(w)
			at.has[w.Go.Process] = true
			x.addLimit(u, node, w.Go.ActivityLimits[name].PerCluster)
		}
	}
	for _, group := range x.groups {
		group.countDetours(self)
	}
	return x
}

func (g goGroup) countDetours(self peer.NodeID) {
	for node, at := range g {
		for _, w := range at.all {
			if node == self || g[self] == nil || len(w.Go.Sides) == 0 || !g[self].has[w.Go.Process] {
				at.withoutDetours += capacityOf(w)
			}
		}
	}
}

// capacityOf returns how many attempts of one activity a worker takes at a time.
func capacityOf(w *history.Worker) int {
	capacity := max(w.Limits[history.ActivityWork], 0)
	switch {
	case w.Go.Stopping:
		return 0
	case gateway.KeepsReserve(w):
		return capacity - slots.Reserve(capacity)
	}
	return capacity
}

// capacity returns how many attempts with some options the workers of a node take at a time, and whether any has
// the labels. One that is stopping takes none.
func (g goGroup) capacity(node peer.NodeID, options *history.TaskOptions) (sum int, exists bool) {
	at := g[node]
	if at == nil {
		return 0, false
	}
	if options == nil || len(options.Nodes) == 0 {
		return at.capacity, true
	}
	for _, w := range at.all {
		if w.MeetsLabels(options) {
			sum, exists = sum+capacityOf(w), true
		}
	}
	return sum, exists
}

// goRoom returns how many more attempts the Go workers of a node take, as far as this node knows.
func (t *target) goRoom(group goGroup, work goWork, capacity int, now time.Time) int {
	if capacity == 0 || t.avoided || t.takesNoWork() || now.Before(t.limited[hubScope(work.Hub)]) || t.holds[work.User].sending && t.isHeld(work.User, now) {
		return 0
	}
	if h, held := t.goHolds[work]; held && now.Sub(h.since) < h.pause {
		return 0
	}
	room := min(capacity-t.goOurs[work], *group[t.name].hubSlots-t.goOursInHub[work.Hub])
	return t.offers.bound(work.User, max(room, 0), now)
}

// place chooses the node for an attempt, and notes in the task who is to run it there. It returns nil if none has
// room. Call with mu held.
func (d *Dispatcher) place(task *contract.ActivityTask, m *demand) (t *target) {
	if m.group != nil || task.Unread && d.boundInGo(m) {
		t, task.ForGoWorker = d.chooseInGo(m, task)
		task.ForWorker = task.ForGoWorker
		return t
	}
	t = d.choose(m)
	if task.ForWorker = t == nil && !d.boundInGo(m); task.ForWorker {
		t = d.chooseWorkers(task.Work(), task.Options)
	}
	return t
}

// chooseInGo returns the nearest node, or node of workers, that is not busy. Otherwise it is the one that uses the
// smallest part of its capacity. Among idle ones, the chance of each is in proportion to its capacity.
//
// The worker that is invited to an early episode comes first, unless it has much more to do. No worker is reached through
// another node while its connection to this one has room.
//
// A worker that fails at once is always idle. So a retry does not prefer near ones, and after an unread input, all with
// room have the same chance. Call with mu held.
func (d *Dispatcher) chooseInGo(m *demand, task *contract.ActivityTask) (_ *target, workers bool) {
	work, now, least, nearest := goWorkOf(m.User, m.options), time.Now(), 0.0, nearby.Far
	busyPart := busyPartOfSlots
	if d.durations.below(task.Name, shortOnWorker) {
		busyPart = busyPartIfShort
	}
	var chosen, invited candidate
	consider := func(t *target, load, capacity int, near nearby.Nearness, itsWorkers bool) {
		c := candidate{t, load, capacity}
		if process := task.Invited(); process != "" && itsWorkers && m.group[t.name].has[process] && (invited.target == nil || near == nearby.SameNode) {
			invited = c
		}
		if task.Unread || task.Number > 1 || load*busyPart >= capacity {
			near = nearby.Far
		}
		if task.Unread {
			load, capacity = 0, 1
		}
		used := (float64(load) + rand.ExpFloat64()) / float64(capacity)
		if chosen.target == nil || near > nearest || near == nearest && used < least {
			chosen, workers, least, nearest = c, itsWorkers, used, near
		}
	}
	direct := false // the workers at this node have room, so the attempt takes no detour
	if self := d.targets[d.cfg.Self]; self != nil && !task.Unread {
		capacity, _ := m.group.capacity(self.name, m.options)
		direct = self.goRoom(m.group, work, capacity, now) > 0
	}
	for _, t := range d.targets {
		if t.room(m, now) > 0 {
			near := nearby.Far
			if t.name == d.cfg.Self {
				near = nearby.SameNode
			}
			consider(t, t.ours+t.others, t.capacity, near, false)
		}
		capacity, _ := m.group.capacity(t.name, m.options)
		if direct && capacity > 0 {
			capacity = min(capacity, m.group[t.name].withoutDetours)
		}
		if t.goRoom(m.group, work, capacity, now) > 0 {
			consider(t, t.goOurs[work], capacity, m.group[t.name].nearness, true)
		}
	}
	if invited.target != nil && gateway.Prefers(invited.load, invited.capacity, chosen.load, chosen.capacity) {
		return invited.target, true
	}
	return chosen.target, workers
}

// candidate is a node, or its Go workers, with room for an attempt.
type candidate struct {
	target         *target
	load, capacity int
}

// Workers are busy when an activity has one in so many of their slots. By default, that is one attempt for each
// processor, or eight short ones.
const busyPartOfSlots, busyPartIfShort = 64, 8

// goRefused notes why the Go workers of a node did not take an attempt.
func (t *target) goRefused(c crowding, a *dispatched) {
	h := hold{since: time.Now(), pause: fullPause, reason: c.Reason, verdict: c.Verdict}
	switch {
	case !slices.Contains([]verdict{verdictLimited, verdictNoWorker, verdictNoSlot, verdictNoMemory}, c.Verdict):
		return
	case a.roomNews != t.roomNews: // the news of room may have overtaken the refusal
		h.pause = 0
	case c.Verdict == verdictNoMemory:
		h.pause = memoryPause
	}
	t.goHolds[a.goWork] = h
}

// releaseFull ends the holds of all activities that found the Go workers of a node full. They end together, so that
// the priority decides which gets the free slot.
func (t *target) releaseFull(hub history.TaskHub) {
	maps.DeleteFunc(t.goHolds, func(w goWork, h hold) bool { return w.Hub == hub && h.verdict == verdictNoWorker })
}

var (
	errWorkersLimited    = fmt.Errorf("%w on all workers that have room", leader.ErrLimited)
	errGoWorkersStopping = fmt.Errorf("%w: the workers that bind it are stopping", leader.ErrNoNode)
	errGoWorkersBlocked  = fmt.Errorf("%w: %s", leader.ErrNoNode, reason.WorkersBlocked.Text())
)

// goObstacle is [Dispatcher.Obstacle] for Go workers alone. Call with mu held.
func (d *Dispatcher) goObstacle(group goGroup, u slots.User, options *history.TaskOptions) error {
	var limited, full, stopping error
	var drained drainedError
	work, now := goWorkOf(u, options), time.Now()
	for _, t := range d.targetsInOrder() {
		capacity, exists := group.capacity(t.name, options)
		h, held := t.goHolds[work]
		switch _, hubLimited := t.limited[hubScope(u.Hub)]; {
		case !exists:
		case t.drained:
			drained = append(drained, string(t.name))
		case t.takesNoWork():
			stopping = errWorkersStopping
		case capacity == 0 && slices.ContainsFunc(group[t.name].all, func(w *history.Worker) bool { return w.Go.Blocked }):
			stopping = errGoWorkersBlocked
		case capacity == 0:
			stopping = errGoWorkersStopping
		case hubLimited:
			limited = leader.ErrHubLimited
		case h.verdict == verdictLimited:
			limited = cmp.Or(limited, errWorkersLimited)
		case held || t.goRoom(group, work, capacity, now) == 0:
			full = cmp.Or(full, withReason(errWorkersFull, cmp.Or(t.whyAvoided(), h.reason, t.whyGoWorkersFull(u.Hub))))
		default:
			return nil
		}
	}
	switch err := cmp.Or(limited, full); {
	case err != nil:
		return err
	case drained != nil:
		return drained
	case stopping != nil:
		return stopping
	case options != nil && len(options.Nodes) > 0:
		why := reason.NoLabels.With(work.labels)
		return why.Mark(fmt.Errorf("%w: no worker or node %s", leader.ErrNoNode, why.Text()))
	}
	return errWorkersStopping // their nodes are no targets any more
}

// whyGoWorkersFull says who has the slots of a node's Go workers, as far as this node knows.
func (t *target) whyGoWorkersFull(hub history.TaskHub) string {
	held := make(map[slots.User]int)
	for work, n := range t.goOurs {
		if work.Hub == hub {
			held[work.User] += n
		}
	}
	return describeWorkers(t.name, held)
}
