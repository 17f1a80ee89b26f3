package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/control"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// A node that does not serve says in its log what it waits for: soon after its start, and
// then seldom.
const (
	diagnosisPause = 5 * time.Second
	firstReminder  = 10 * time.Second
	reminderPause  = time.Minute
)

// probePatience is how long a probe waits for the replicas of a node that has served. While a leader hands a group
// over, all its replicas are without one for a moment. Kubernetes gives a probe one second by default.
const probePatience = 500 * time.Millisecond

// diagnosis finds out what keeps a node from serving. It is safe for concurrent use.
type diagnosis struct {
	self      peer.NodeID
	log       *slog.Logger
	data      *local.DataDir
	join      []string // the addresses to join
	members   *local.Members
	layouts   *local.Layouts
	replicas  *local.Replicas
	readiness *local.Readiness
	bootstrap *control.Bootstrap
	// expect is [Config].BootstrapExpect. unanswered says which addresses to join have not answered.
	expect     int
	unanswered func() []string
	// askAll asks all nodes about themselves, and describe describes the cluster.
	askAll   func(context.Context) map[peer.NodeID]*local.NodeInfo
	describe func(context.Context) (api.Cluster, error)

	mu        sync.Mutex // guards unsettled
	unsettled error      // of the last try to belong to a cluster
}

// obstacle is what a node waits for; the zero value is nothing.
type obstacle struct {
	message string
	details []any // for slog
	severe  bool  // it will not end by itself
}

// String returns the obstacle in one line.
func (o obstacle) String() string {
	var b strings.Builder
	b.WriteString(o.message)
	for i := 0; i+1 < len(o.details); i += 2 {
		fmt.Fprintf(&b, "; %v: %v", o.details[i], o.details[i+1])
	}
	return b.String()
}

func (d *diagnosis) setUnsettled(err error) {
	d.mu.Lock()
	d.unsettled = err
	d.mu.Unlock()
}

// run logs what the node waits for, until ctx is done.
func (d *diagnosis) run(ctx context.Context) {
	tick := idle.Of(ctx).Tick(diagnosisPause)
	var (
		message       string    // what the node waits for; "" for nothing
		since, logged time.Time // when that began; when it was last logged, zero if never
		waits         bool      // the log says that the node waits
	)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick():
		}
		d.readiness.Look() // so that the answer to a probe does not depend on earlier probes
		now, o := time.Now(), d.find(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case o.message != message:
			message, since, logged = o.message, now.Add(-diagnosisPause), time.Time{} // it began after the last look
			if message == "" && waits {
				waits = false
				d.log.Info("this node no longer waits")
			}
		case message != "" && now.Sub(since) >= firstReminder && now.Sub(logged) >= reminderPause:
			level := slog.LevelWarn
			if o.severe {
				level = slog.LevelError
			}
			d.log.Log(ctx, level, message, o.details...)
			logged, waits = now, true
		}
	}
}

// find returns what keeps this node, or the cluster as far as this node sees it, from serving.
func (d *diagnosis) find(ctx context.Context) obstacle {
	record := d.data.Record()
	d.mu.Lock()
	why := d.unsettled
	d.mu.Unlock()
	switch {
	case record.Cluster != "" && d.awaitsLevel():
		return d.lowLevel(why)
	case record.Cluster != "":
		return d.findLeaderless(ctx)
	case record.Bootstrap != nil:
		return d.unfinishedBootstrap(record.Bootstrap, why)
	}
	var seen []peer.NodeID
	for _, m := range d.members.Members() {
		seen = append(seen, m.Name)
	}
	slices.Sort(seen)
	if why == nil {
		why = d.bootstrap.WaitsFor()
	}
	o := obstacle{
		message: "this node belongs to no cluster yet and waits for other nodes; are they started, and do they gossip at the addresses to join?",
		details: []any{"bootstrap-expect", d.expect, "sees", seen, "join", d.join, "why", why},
	}
	if unanswered := d.unanswered(); len(unanswered) > 0 {
		o.details = append(o.details, "unanswered", unanswered)
	}
	return o
}

// awaitsLevel reports whether the node has a layout, but does not work with it until its format level has risen.
func (d *diagnosis) awaitsLevel() bool {
	return d.layouts.Newest() != nil && d.layouts.Current() == nil
}

func (d *diagnosis) lowLevel(why error) obstacle {
	l := d.layouts.Newest()
	o := obstacle{
		message: "this node serves once the format level of its cluster has risen; start a majority of the nodes with this release, or all nodes with this or the previous one",
		details: []any{"level", l.FormatLevel, "needs", d.layouts.DueLevel(l), "nodes", l.Names()},
	}
	if why != nil {
		o.details = append(o.details, "why", why)
	}
	return o
}

func (d *diagnosis) unfinishedBootstrap(p *local.Proposal, why error) obstacle {
	switch {
	case why != nil:
	case p.Proposer != d.self && !p.Decided():
		why = fmt.Errorf("this node accepted the cluster, and %s has not told it yet whether all others did", p.Proposer)
	default:
		why = errors.New("it is under way")
	}
	return obstacle{
		message: "the creation of the cluster waits for a node; start it, with an empty data directory if its disk is lost. If it will never come back, stop these nodes, delete their data directories, which hold nothing yet, and start them again",
		details: []any{"nodes", p.Layout.Names(), "proposer", p.Proposer, "why", why},
	}
}

// findHere returns what keeps this node from serving: groups of which it has replicas, or shall
// have them. What happens to groups elsewhere does not matter.
func (d *diagnosis) findHere(ctx context.Context) obstacle {
	if d.data.Record().Cluster == "" || d.awaitsLevel() {
		return d.find(ctx)
	}
	if d.layouts.Current() == nil {
		return obstacle{message: "this node does not know the layout of its cluster yet"}
	}
	c := d.readiness.Look()
	for end := time.Now().Add(probePatience); c.Served && len(c.Behind) > 0 && time.Now().Before(end) && ctx.Err() == nil; c = d.readiness.Look() {
		time.Sleep(probePatience / 20) // a replica does not report that it has caught up
	}
	groups := slices.DeleteFunc(d.leaderlessHere(), func(g *raftlog.Group) bool {
		return c.Served && !slices.Contains(c.Behind, uint32(g.ID()))
	})
	if len(groups) > 0 {
		if o := d.explainLeaderless(ctx, groups); o.message != "" {
			return o
		}
	}
	return incomplete(c)
}

// incomplete names the groups whose replica on this node is not yet what the layout wants.
// Until then, the group has fewer good copies than it should have.
func incomplete(c local.Copies) obstacle {
	if !c.Member {
		return obstacle{message: "the layout of the cluster does not have this node yet"}
	}
	if len(c.Damaged) > 0 {
		return obstacle{
			message: `replicas of this node are damaged; the leaders of their groups replace them. If a group has no leader, see "reprise recover --help"`,
			details: []any{"where", local.GroupNames(c.Damaged)},
		}
	}
	var details []any
	for _, p := range []struct {
		what   string
		groups []uint32
	}{{"no data yet", c.Missing}, {"behind", c.Behind}, {"no vote yet", c.Voteless}} {
		if len(p.groups) > 0 {
			details = append(details, p.what, local.GroupNames(p.groups))
		}
	}
	if len(details) == 0 {
		return obstacle{}
	}
	return obstacle{message: "this node is still copying data from others; do not stop another node", details: details}
}

// leaderlessHere returns the groups that know no leader, of those that the layout gives this node.
// A group that has removed a replica while its node was away never talks to that replica again.
func (d *diagnosis) leaderlessHere() []*raftlog.Group {
	l := d.layouts.Current()
	return slices.DeleteFunc(d.replicas.Leaderless(), func(g *raftlog.Group) bool {
		if l == nil {
			return false
		}
		want, ok := l.Group(uint32(g.ID()))
		return ok && !slices.Contains(want.Replicas, d.self)
	})
}

// findLeaderless names the groups without a leader: those of which this node has a replica,
// or else those for which it cannot find a leader.
func (d *diagnosis) findLeaderless(ctx context.Context) obstacle {
	if groups := d.leaderlessHere(); len(groups) > 0 {
		return d.explainLeaderless(ctx, groups)
	}
	cluster, err := d.describe(ctx)
	if err != nil {
		return obstacle{message: "this node does not know the layout of its cluster yet", details: []any{"why", err}}
	}
	var unled, damaged []uint32
	missing := make(map[string]bool)
	for _, p := range cluster.Partitions {
		if p.Leader != "" {
			continue
		}
		unled = append(unled, p.ID)
		for _, r := range p.Replicas {
			if r.Damage != "" && r.Node == string(d.self) {
				damaged = append(damaged, p.ID)
				missing[fmt.Sprint(r.Node, " ", damagedVoter(r.Damage))] = true
			}
		}
	}
	switch {
	case len(unled) == 0:
		return obstacle{}
	case len(damaged) > 0:
		return groupsDown(damaged, missing)
	}
	return obstacle{
		message: "groups have no leader that this node knows of; requests for them wait",
		details: []any{"where", local.GroupNames(unled)},
	}
}

// presence says whether a voter is there, as far as this node can tell.
type presence string

const (
	voterAlive  presence = ""
	voterSilent presence = "does not answer"
	voterCutOff presence = "runs, but this node cannot connect to it"
	voterLost   presence = "runs without its replica: the disk was lost or wiped"
)

// damagedVoter is the presence of a voter whose node runs, but not the replica.
func damagedVoter(reason string) presence { return presence("has a damaged replica: " + reason) }

// maxMissingShown bounds the missing voters in a message. Each damaged replica has its own reason.
const maxMissingShown = 8

// groupsDown is the obstacle of groups that have lost their majority.
func groupsDown(groups []uint32, missing map[string]bool) obstacle {
	absent := slices.Sorted(maps.Keys(missing))
	if more := len(absent) - maxMissingShown; more > 0 {
		absent = append(absent[:maxMissingShown], fmt.Sprintf("and %d more", more))
	}
	return obstacle{
		message: `GROUPS HAVE NO LEADER and serve nothing: a majority of their voters is missing. Start the missing nodes, with their disks. If they run, this node is cut off: repair the network. If disks are lost for ever or damaged, the groups stay down until you recover them: see "reprise recover --help"`,
		details: []any{"where", local.GroupNames(groups), "missing", strings.Join(absent, ", ")},
		severe:  true,
	}
}

// explainLeaderless says why groups have no leader; nothing if they have one by now. Groups
// that have lost a majority of their voters come first, because a person must act.
func (d *diagnosis) explainLeaderless(ctx context.Context, groups []*raftlog.Group) obstacle {
	founding := d.bootstrap.Telling() // then nodes without a replica have not lost one
	told := d.askAll(ctx)
	var down, slow []uint32
	missing := make(map[string]bool)
	for _, group := range groups {
		voters, absent := 0, 0
		for _, s := range group.Configuration() {
			if !s.Voter {
				continue
			}
			voters++
			p := presenceOf(told[s.ID.Node()], group.ID(), s.ID)
			if _, alive := d.members.Get(s.ID.Node()); alive && p == voterSilent {
				p = voterCutOff
			}
			if p != voterAlive && !(p == voterLost && founding) {
				missing[string(s.ID.Node())+" "+string(p)] = true
				if p != voterCutOff { // it may well serve the group
					absent++
				}
			}
		}
		switch leader, _ := group.Leader(); {
		case leader != "" || voters == 0:
		case voters-absent <= voters/2:
			down = append(down, uint32(group.ID()))
		default:
			slow = append(slow, uint32(group.ID()))
		}
	}
	absent := strings.Join(slices.Sorted(maps.Keys(missing)), ", ")
	switch {
	case len(down) > 0:
		return groupsDown(down, missing)
	case len(slow) > 0:
		return obstacle{
			message: "groups have no leader that this node can reach, though a majority of their voters runs. Do not recover them. Check the certificates of all nodes and the network between them, and read their logs",
			details: []any{"where", local.GroupNames(slow), "missing", absent},
		}
	}
	return obstacle{}
}

// presenceOf returns the presence of a voter by what its node says; nil: the node did not answer.
func presenceOf(info *local.NodeInfo, g raftlog.GroupID, id raftlog.ServerID) presence {
	switch {
	case info == nil:
		return voterSilent
	case info.Damaged[uint32(g)] != "":
		return damagedVoter(info.Damaged[uint32(g)])
	case slices.ContainsFunc(info.Replicas, func(r local.ReplicaInfo) bool { return r.Group == uint32(g) && r.Server == id }):
		return voterAlive
	}
	return voterLost
}
