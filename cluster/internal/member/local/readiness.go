package local

import (
	"slices"
	"sync"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/raftlog"
)

// Readiness compares the replicas of this node with the layout. A new process needs all of them, which holds a
// rolling restart back. After that, a replica counts only once it has been complete: when a node is lost, all others
// get further replicas at the same time, and must keep their clients. It is safe for concurrent use.
type Readiness struct {
	layouts  *Layouts
	members  *Members
	replicas *Replicas

	mu       sync.Mutex // guards the fields below
	served   bool
	complete map[uint32]raftlog.ServerID // the last replica of each group that has been complete
}

// Copies has the groups whose replica on this node is not what the layout wants.
type Copies struct {
	Member bool // the layout has this node
	Served bool // this process has had all its replicas at some time
	// These keep the node from serving. A replica without a leader is behind.
	Damaged, Missing, Behind, Voteless []uint32
	// Further are on their way, and do not.
	Further []uint32
}

// NewReadiness returns the readiness of a process that has not served yet.
func NewReadiness(layouts *Layouts, members *Members, replicas *Replicas) *Readiness {
	return &Readiness{layouts: layouts, members: members, replicas: replicas, complete: map[uint32]raftlog.ServerID{}}
}

// Look returns the state of the replicas, and remembers the complete ones.
func (rd *Readiness) Look() (c Copies) {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	l, self := rd.layouts.Current(), rd.members.self
	if l == nil {
		return c
	}
	_, c.Member = l.Node(self)
	damage := rd.replicas.Damaged()
	for _, g := range l.Groups() {
		want, _ := l.Group(g)
		if !slices.Contains(want.Replicas, self) {
			delete(rd.complete, g)
			continue
		}
		var into *[]uint32
		counts := !rd.served
		switch r := rd.replicas.Get(g); {
		case damage[raftlog.GroupID(g)] != "":
			into, counts = &c.Damaged, true
		case r == nil || len(r.Group.Configuration()) == 0: // none yet, or empty
			into = &c.Missing
		case !r.Group.UpToDate():
			into, counts = &c.Behind, counts || rd.complete[g] == r.Group.Server()
		case slices.Contains(want.Voters(), self) && !r.Group.Votes():
			into = &c.Voteless
		default:
			rd.complete[g] = r.Group.Server()
			continue
		}
		if !counts {
			into = &c.Further
		}
		*into = append(*into, g)
	}
	if !rd.served && c.Member && len(c.Damaged)+len(c.Missing)+len(c.Behind)+len(c.Voteless) == 0 {
		// The layout from before a restart may want less than the present one.
		rd.served = !slices.ContainsFunc(rd.members.Others(), func(m gossip.Member) bool { return m.Layout > l.Version })
	}
	c.Served = rd.served
	return c
}
