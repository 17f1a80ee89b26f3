package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

var methodFitness = rpc.Declare[uint32, fitnessAnswer]("cluster/fitness", rpc.JSON)

const (
	// fitnessPause is how often a node checks itself.
	fitnessPause = 5 * time.Second
	// giveAwayPatience is how long a node with a slow disk may take to finish its last entry.
	giveAwayPatience = 15 * time.Second
	// After this node has failed to lead a group, it does not lead it for firstLeadPause, and for
	// twice as long after each further failure, up to maxLeadPause. If no other node can lead it,
	// this one waits for at most maxLonelyPause.
	firstLeadPause = time.Second
	maxLeadPause   = 10 * time.Minute
	maxLonelyPause = 30 * time.Second
	// failureMemory is how long a failure counts. A leadership that has lasted proves nothing:
	// perhaps there was no work.
	failureMemory = time.Hour
	// offerPause is how often such a group is offered to other nodes.
	offerPause = time.Second
)

// Fitness knows what this node should not lead, and gives it away:
//   - everything, while its disk is slow or has a damaged file;
//   - all partitions, while its clock is wrong, and until the format level has risen (see [local.Layouts]);
//   - for a while, a group that it has failed to lead;
//   - groups with a replica on a node that this one cannot connect to. A node that reaches all
//     replicas leaves none behind.
//
// A node asks another one before it hands leadership over, so nothing comes back too early. If no
// other node can lead, this one does. It is safe for concurrent use.
type Fitness struct {
	self     peer.NodeID
	log      *slog.Logger
	rpc      *rpc.Endpoint
	members  *local.Members
	layouts  *local.Layouts
	replicas *local.Replicas
	relay    *peer.Relay
	clocks   *Clocks
	disk     *DiskSpeed
	host     *raftlog.Host
	changed  *local.Broadcast
	isolated func() bool

	mu     sync.Mutex // guards failed
	failed map[uint32]failedLead
}

// failedLead is the last failure of this node to lead a group.
type failedLead struct {
	err   error
	at    time.Time
	pause time.Duration
}

// fitnessAnswer is what a node answers when it is asked whether it should lead a group.
type fitnessAnswer struct {
	Reason string        // empty: it should
	Fsync  time.Duration // how long its fsyncs take; 0 if that is unknown
	// MayStandIn is set if a damaged file is the only reason. The group may not need that file.
	MayStandIn bool `json:",omitempty"`
}

// Run checks this node until ctx is done.
func (f *Fitness) Run(ctx context.Context) {
	tick := idle.Of(ctx).Tick(fitnessPause)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick():
		}
		f.clocks.compare(ctx)
		f.disk.compare(func() []time.Duration { return f.askDisks(ctx) })
		f.giveAway(ctx)
		if f.disk.Problem() != "" {
			f.host.ProbeDisk() // or an idle node would never see its disk recover
		}
	}
}

// reason says why this node should not lead a group; "" if it should.
func (f *Fitness) reason(g uint32) string { return cmp.Or(f.hindrance(g), f.host.FileProblem()) }

// hindrance says why this node would lead a group badly; "" if nothing shows that.
func (f *Fitness) hindrance(g uint32) string {
	if text := f.disk.Problem(); text != "" && !f.finishesCopy(g) {
		return text
	}
	if f.lacksLayout(g) {
		return "it has no layout with which it can work"
	}
	if g != layout.SystemGroup && f.clocks.State().Wrong {
		return "its clock is wrong"
	}
	if r := f.replicas.Get(g); r != nil {
		far := f.relay.Detours()
		for _, s := range r.Group.Configuration() {
			if slices.Contains(far, s.ID.Node()) {
				return noConnection(s.ID.Node())
			}
		}
	}
	return f.failure(g)
}

// lacksLayout reports whether this node must not lead a group yet, even if no other node can.
func (f *Fitness) lacksLayout(g uint32) bool {
	return g != layout.SystemGroup && f.layouts.Current() == nil
}

// failure says how this node has failed to lead a group; "" if it may try again.
func (f *Fitness) failure(g uint32) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if last, ok := f.failed[g]; ok && time.Since(last.at) < last.pause {
		return last.text(g)
	}
	return ""
}

// finishesCopy reports whether a slow disk is borne until a follower has caught up. Reading a snapshot may be what
// makes it slow. The next leader would begin again, and become as slow.
func (f *Fitness) finishesCopy(g uint32) bool {
	fsync, known := f.disk.quartile(ownQuartile, time.Time{})
	r := f.replicas.Get(g)
	return known && fsync <= urgentFsync && r != nil && r.Group.Copies()
}

func noConnection(node peer.NodeID) string { return "it cannot connect to " + string(node) }

func (l failedLead) text(g uint32) string {
	return fmt.Sprintf("it failed to lead %s: %v", local.GroupNames([]uint32{g}), l.err)
}

// Problems says what is wrong with this node, except its clock.
func (f *Fitness) Problems() (texts []string) {
	if text := f.host.FileProblem(); text != "" {
		texts = append(texts, text)
	}
	if text := f.disk.Problem(); text != "" {
		texts = append(texts, text)
	}
	for _, node := range f.relay.Detours() {
		texts = append(texts, noConnection(node))
	}
	return append(texts, f.Failures()...)
}

// Failures names the groups that this node has failed to lead recently, each with the reason.
func (f *Fitness) Failures() (texts []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, g := range slices.Sorted(maps.Keys(f.failed)) {
		if last := f.failed[g]; time.Since(last.at) < maxLeadPause {
			if f.isolated() { // the error may name an instance, and probes need no identity
				last.err = errors.New("its log has the error")
			}
			texts = append(texts, last.text(g))
		}
	}
	return texts
}

// handle answers another node that wants to hand leadership over.
func (f *Fitness) handle(_ context.Context, _ peer.NodeID, g uint32) (fitnessAnswer, error) {
	fsync, _ := f.disk.quartile(toldQuartile, time.Time{})
	mayStandIn := f.host.FileProblem() != "" && f.hindrance(g) == "" && f.host.Damaged()[raftlog.GroupID(g)] == ""
	return fitnessAnswer{Reason: f.reason(g), Fsync: fsync, MayStandIn: mayStandIn}, nil
}

// ask asks another node whether it should lead a group.
func (f *Fitness) ask(ctx context.Context, node peer.NodeID, g uint32) (fitnessAnswer, error) {
	return methodFitness.Call(ctx, f.rpc.Briefly(), node, g)
}

// askDisks returns how long fsyncs take on other nodes, as far as they know.
func (f *Fitness) askDisks(ctx context.Context) (times []time.Duration) {
	for _, m := range f.members.Others() {
		if o, err := f.ask(ctx, m.Name, layout.SystemGroup); err == nil && o.Fsync > 0 {
			times = append(times, o.Fsync)
		}
	}
	return times
}

// giveAway gives away what this node leads and should not.
func (f *Fitness) giveAway(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, giveAwayPatience)
	defer cancel()
	var wg sync.WaitGroup
	for g, r := range f.replicas.All() {
		if r.Leads && f.reason(g) != "" {
			wg.Go(func() { f.offer(ctx, r.Group, "") })
		}
	}
	wg.Wait()
}

// offer hands a group over to a voter that should lead it. It reports whether one has taken it. The log has the
// reason why this node is unfit, or otherwise.
func (f *Fitness) offer(ctx context.Context, group *raftlog.Group, otherwise string) bool {
	g := uint32(group.ID())
	for _, s := range f.successors(group) {
		m, alive := f.members.Get(s.ID.Node())
		if !s.Voter || !alive || m.Leaving || !group.CaughtUp(s.ID) {
			continue
		}
		if o, err := f.ask(ctx, m.Name, g); err != nil || o.Reason != "" && !(o.MayStandIn && f.failure(g) != "") {
			continue
		}
		reason := cmp.Or(f.reason(g), otherwise)
		if err := f.replicas.Transfer(ctx, group, s.ID); err != nil {
			f.log.Warn("could not give leadership away", "group", g, "to", m.Name, "reason", reason, "error", err)
			continue
		}
		f.log.Info("gave leadership away", "group", g, "to", m.Name, "reason", reason)
		return true
	}
	return false
}

// await returns at the begin of a leadership. After a failure, or without a layout, it first offers the group to
// others. This node leads only after a pause, and with a layout. It returns false if the leadership is over.
func (f *Fitness) await(ctx context.Context, group *raftlog.Group) bool {
	g := uint32(group.ID())
	f.mu.Lock()
	last := f.failed[g]
	f.mu.Unlock()
	for ctx.Err() == nil {
		changed, rest := f.changed.Wait(), offerPause
		if !f.lacksLayout(g) {
			changed, rest = nil, time.Until(last.at.Add(min(last.pause, maxLonelyPause)))
		}
		if rest <= 0 {
			return true
		}
		if f.offer(ctx, group, "") {
			<-ctx.Done() // a moment later
			break
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(min(rest, offerPause)):
		}
	}
	return false
}

// fail notes that this node has failed to lead a group.
func (f *Fitness) fail(g uint32, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	pause := firstLeadPause
	if last, ok := f.failed[g]; ok && time.Since(last.at) < failureMemory {
		pause = min(2*last.pause, maxLeadPause)
	}
	f.failed[g] = failedLead{err, time.Now(), pause}
}
