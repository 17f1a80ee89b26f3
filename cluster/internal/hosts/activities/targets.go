package activities

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/leader"
)

// target is a node that runs activities.
type target struct {
	liveness
	name         peer.NodeID
	process      uint64
	names        []string // of the activities, sorted
	labels       map[string]string
	capacity     int
	drained      bool
	ours         int // attempts that this node's leaders have there
	oursByUser   map[slots.User]int
	others       int      // attempts that run there for other nodes, as last heard
	probe        bool     // one attempt may go there in spite of others: only an answer says how many are left
	full         bool     // it was full, and has not had room since
	holders      crowding // who had its slots at its last refusal
	holds        map[slots.User]hold
	roomNews     uint64               // how often it has said that an activity has room
	fullUntil    time.Time            // it was full; it says when it has room again
	limited      map[string]time.Time // likewise by activity or task hub, for those that have reached their limits
	overdue      map[string]int       // functions that run on after their attempt, as last heard
	offers       offerWindows
	queue        []contract.ActivityTask
	sending      bool
	sendingBytes int // of the large inputs in the queue and on their way
	workers      targetWorkers
	goOurs       map[goWork]int // like ours and holds, for its Go workers
	goOursInHub  map[history.TaskHub]int
	goHolds      map[goWork]hold
}

func newTarget(name peer.NodeID) *target {
	return &target{
		name: name, limited: make(map[string]time.Time), overdue: make(map[string]int),
		oursByUser: make(map[slots.User]int), holds: make(map[slots.User]hold), offers: make(offerWindows),
		goOurs: make(map[goWork]int), goOursInHub: make(map[history.TaskHub]int), goHolds: make(map[goWork]hold),
		workers: targetWorkers{ours: make(map[history.Work]int), fullUntil: make(map[history.Work]time.Time)},
	}
}

// fullPause is how long a full node gets no work, unless it says earlier that it has room.
const fullPause = time.Second

// takesNoWork reports whether a node takes no more work; see [Dispatcher.RemoveTarget] and [Dispatcher.SetDrained].
func (t *target) takesNoWork() bool { return t.capacity == 0 || t.drained }

// binds reports whether a node has an activity.
func (t *target) binds(name string) bool {
	_, binds := slices.BinarySearch(t.names, name)
	return binds
}

func (t *target) hasLabels(options *history.TaskOptions) bool {
	if options == nil {
		return true
	}
	for k, v := range options.Nodes {
		if has, ok := t.labels[k]; !ok || has != v {
			return false
		}
	}
	return true
}

// room returns how many more attempts a node runs itself, as far as this node knows.
func (t *target) room(m *demand, now time.Time) int {
	if !m.runsOn(t) {
		return 0
	}
	u, scope, spare := m.User, m.scope, m.spare
	if t.avoided || now.Before(t.fullUntil) || now.Before(t.limited[u.Activity]) || now.Before(t.limited[scope]) || t.isHeld(u, now) || t.takesNoWork() {
		return 0
	}
	room := t.slotsFor(u, spare, t.others)
	if room == 0 && t.probe {
		room = min(t.slotsFor(u, spare, 0), 1)
	}
	return t.offers.bound(u, room, now)
}

// slotsFor returns how many slots a node would give to an activity, if so many attempts ran there for other nodes.
// It is an estimate: the node decides.
func (t *target) slotsFor(u slots.User, spare, others int) int {
	free := t.capacity - t.ours - others
	if spare > 0 {
		return max(free+spare, 0)
	}
	return slots.Room(t.capacity, free, t.oursByUser[u])
}

// refused notes why a node did not take an attempt.
func (t *target) refused(v verdict, task contract.ActivityTask, a *dispatched) {
	if task.ForGoWorker && v != verdictHubFull {
		return // see goRefused
	}
	if task.ForWorker && v != verdictHubFull && v != verdictNoMemory && a.news == t.workers.news {
		t.workers.fullUntil[a.work] = time.Now().Add(fullPause)
	}
	switch v {
	case verdictFull:
		t.fullUntil = time.Now().Add(fullPause)
	case verdictLimited:
		t.limited[task.Name] = time.Now().Add(fullPause)
	case verdictHubFull:
		t.limited[hubScope(task.Attempt.Hub)] = time.Now().Add(fullPause)
	}
}

// took notes that a node has taken an attempt, so its limits had room.
func (t *target) took(task contract.ActivityTask) {
	delete(t.limited, hubScope(task.Attempt.Hub))
	if task.ForGoWorker {
		delete(t.goHolds, goWorkOf(userOf(&task), task.Options))
		return
	}
	t.full = t.full && task.ForWorker
	delete(t.holds, userOf(&task))
	delete(t.limited, task.Name)
}

// keeps reports whether this node runs an attempt of its own leaders, however little the others have to do.
func (t *target) keeps(short bool, processors int) bool {
	load := t.ours + t.others
	return 2*load < t.capacity && (short || load < processors)
}

// Offer is what the process of a node says about the activities that it runs.
type Offer struct {
	Process    uint64
	Activities []string
	Labels     map[string]string
	// Capacity is how many attempts it runs at a time.
	Capacity int
}

// SetTarget gives a node work from now on, or notes what changed about it.
func (d *Dispatcher) SetTarget(name peer.NodeID, offer Offer) {
	d.mu.Lock()
	t := d.targets[name]
	if t == nil {
		t = newTarget(name)
		d.targets[name] = t
	}
	var unsent []contract.AttemptID
	if t.process != offer.Process {
		t.fullUntil, t.full, t.avoided, unsent = time.Time{}, false, false, d.recall(t)
		clear(t.holds)
		clear(t.goHolds)
		clear(t.overdue)
	}
	t.labels, t.drained = offer.Labels, slices.Contains(d.drained, name)
	t.process, t.names, t.capacity = offer.Process, slices.Sorted(slices.Values(offer.Activities)), offer.Capacity
	d.starved = false
	d.mu.Unlock()
	d.tellRefused(unsent)
	d.tellRoom()
}

// RemoveTarget gives a node no more work. dead says that its process is gone: then the
// attempts that it ran are lost.
func (d *Dispatcher) RemoveTarget(name peer.NodeID, dead bool) {
	d.mu.Lock()
	var lost, unsent []contract.AttemptID
	if dead {
		if t := d.targets[name]; t != nil {
			unsent = d.recall(t)
			d.noteLoss(t)
		}
		for id, a := range d.attempts {
			if a.to == name && d.lose(id, nil) {
				lost = append(lost, id)
			}
		}
		delete(d.targets, name)
	} else if t := d.targets[name]; t != nil {
		t.capacity = 0
	}
	d.mu.Unlock()
	d.tellLost(name, lost)
	d.tellRefused(unsent)
}

// heard notes how many attempts a node runs for leaders on other nodes.
func (d *Dispatcher) heard(node peer.NodeID, others int) {
	d.mu.Lock()
	if t := d.targets[node]; t != nil {
		t.others = others
	}
	d.mu.Unlock()
}

// roomAt notes that a node says that it has room: for one activity or task hub or, if that is empty,
// for any.
func (d *Dispatcher) roomAt(node peer.NodeID, scope string) {
	scope, _ = activityIn(scope)
	d.mu.Lock()
	if t := d.targets[node]; t != nil {
		switch scope {
		case "":
			t.fullUntil, t.full, t.probe = time.Time{}, false, true
		case workersScope:
			clear(t.workers.fullUntil)
			t.workers.news++
		default:
			t.release(scope)
			t.probe = true
		}
		delete(t.limited, scope)
		delete(t.overdue, scope)
	}
	d.starved = false
	d.mu.Unlock()
	d.tellRoom()
}

// tellRoom tells all leaders on this node that there may be room. The order decides which of them gets it, so it
// is random.
func (d *Dispatcher) tellRoom() {
	all := d.cfg.Leaders.AllHere()
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	for _, l := range all {
		l.CapacityFreed()
	}
}

// Nudge makes leaders try again after they were told that there is no room. It is for the case
// that the message about new room was lost.
func (d *Dispatcher) Nudge() {
	processors := runtime.GOMAXPROCS(0)
	d.mu.Lock()
	d.processors = processors
	tell := d.starved
	d.starved = false
	d.once.forgetOld(time.Now())
	for _, t := range d.targets {
		t.probe = t.probe || tell
		t.forgetOldHolds(time.Now())
	}
	d.mu.Unlock()
	if tell {
		d.tellRoom()
	}
}

// choose returns the node that gets the next attempt; nil if no node has room. It is this node
// while it is nearly idle, or for a short activity while it is less than half full.
// After that it is the node that uses the smallest part of its capacity, so that a fan-out
// uses all nodes. Among equals, this node comes first. Call with mu held.
func (d *Dispatcher) choose(m *demand) (best *target) {
	now := time.Now()
	if t := d.targets[d.cfg.Self]; t != nil && t.room(m, now) > 0 {
		if best = t; t.keeps(d.durations.below(m.Activity, shortInGo), d.processors) {
			return t
		}
	}
	for _, t := range d.targets {
		if t != best && (best == nil || d.better(t, best)) && t.room(m, now) > 0 { // the load is cheaper to compare than the room
			best = t
		}
	}
	return best
}

// better reports whether choose prefers a to b.
func (d *Dispatcher) better(a, b *target) bool {
	// a.load/a.capacity < b.load/b.capacity, without fractions.
	x, y := (a.ours+a.others)*b.capacity, (b.ours+b.others)*a.capacity
	switch {
	case x != y:
		return x < y
	case a.name == d.cfg.Self || b.name == d.cfg.Self:
		return a.name == d.cfg.Self
	default:
		return a.name < b.name
	}
}

var (
	errFull     = errors.New("all nodes that run it are full")
	errLimited  = fmt.Errorf("%w on all nodes that have room", leader.ErrLimited)
	errStopping = fmt.Errorf("%w: the nodes that bind it are stopping", leader.ErrNoNode)
)

// HasRoom implements [leader.Dispatcher].
func (d *Dispatcher) HasRoom(work history.Work, options *history.TaskOptions, attempts int) bool {
	m := d.demandOf(slots.User{Hub: work.Hub, Activity: work.Name}, options)
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.once.admits(m.User, options, attempts) {
		d.starved = true
		return false
	}
	room, now := 0, time.Now()
	inGo := m.group != nil || d.boundInGo(&m)
	for _, t := range d.targets {
		if room >= attempts {
			break
		}
		if !inGo {
			_, more := d.workerRoom(t, work, options)
			room += more
			continue
		}
		room += t.room(&m, now)
		if capacity, _ := m.group.capacity(t.name, options); capacity > 0 {
			room += t.goRoom(m.group, goWorkOf(m.User, options), capacity, now)
		}
	}
	d.starved = d.starved || room < attempts
	return room >= attempts
}

// Obstacle implements [leader.Dispatcher].
func (d *Dispatcher) Obstacle(work history.Work, options *history.TaskOptions) error {
	m := d.demandOf(slots.User{Hub: work.Hub, Activity: work.Name}, options)
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.nodesObstacle(work, &m)
	if m.group == nil {
		return err
	}
	inWorkers := d.goObstacle(m.group, m.User, options)
	if !d.boundInGo(&m) || inWorkers == nil || errors.Is(err, leader.ErrNoNode) {
		return inWorkers
	}
	return err
}

// nodesObstacle is [Dispatcher.Obstacle] without Go workers. Call with mu held.
func (d *Dispatcher) nodesObstacle(work history.Work, m *demand) error {
	hub, name, options := work.Hub, work.Name, m.options
	bound, runs, stopping := false, false, false
	var limited error
	var holders string
	var drained drainedError
	now := time.Now()
	for _, t := range d.targetsInOrder() {
		bound = bound || m.boundBy(t)
		if !m.runsOn(t) {
			continue
		}
		if t.drained {
			drained = append(drained, string(t.name))
			continue
		}
		if t.takesNoWork() {
			stopping = true
			continue
		}
		runs = true
		if reason, full := t.whyFull(m.User, d.cfg.onlyNamed(hub), m.spare, now); full {
			holders = cmp.Or(holders, reason)
			continue
		}
		// A limit holds until the node says that it has room again, or takes another attempt.
		if _, here := t.limited[m.scope]; here {
			limited = leader.ErrHubLimited
		} else if _, here := t.limited[name]; here {
			limited = cmp.Or(limited, errLimited)
		} else {
			return nil
		}
	}
	switch {
	case limited != nil:
		return limited
	case runs:
		return withReason(errFull, holders)
	case drained != nil:
		return drained
	case stopping:
		return errStopping
	case bound:
		why := reason.NoLabels.With(history.DescribeLabels(options.Nodes))
		return why.Mark(fmt.Errorf("%w: no node %s", leader.ErrNoNode, why.Text()))
	}
	return d.workersObstacle(work, options)
}

// targetsInOrder returns the nodes by name, so that an explanation stays the same. Call with mu held.
func (d *Dispatcher) targetsInOrder() []*target {
	return slices.SortedFunc(maps.Values(d.targets), func(a, b *target) int { return cmp.Compare(a.name, b.name) })
}

func withReason(err error, reason string) error {
	if reason == "" {
		return err
	}
	return fmt.Errorf("%w: %s", err, reason)
}

// Node implements [leader.Dispatcher].
func (d *Dispatcher) Node(attempt contract.AttemptID) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.searches.all[attempt]; s != nil {
		return string(s.node)
	}
	if a := d.attempts[attempt]; a != nil && a.taken {
		return string(a.to)
	}
	return ""
}

// Overdue implements [leader.Dispatcher].
func (d *Dispatcher) Overdue(activity string) int {
	n := d.runner.overdue(activity)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, t := range d.targets {
		n += t.overdue[activity] // never set for this node
	}
	return n
}

// isHealthy reports whether a process of a node is alive and takes work.
func (d *Dispatcher) isHealthy(node peer.NodeID, process uint64) bool {
	d.mu.Lock()
	t := d.targets[node]
	takesWork := t != nil && t.process == process && !t.takesNoWork()
	d.mu.Unlock()
	return takesWork && !d.cfg.Peers.Gone(node)
}
