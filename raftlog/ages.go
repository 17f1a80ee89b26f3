package raftlog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
)

// A disk that was restored from a copy looks intact. But its replicas have forgotten the votes
// and entries that they acknowledged after the copy was made. Only other nodes can notice that.
//
// So each replica has an age: a number that grows when its mark changes ([mark].age). It tells
// the other nodes of its group, and they store it. After a start a node shows them the ages
// that it found on its disk. If one of them remembers a greater age, the replica is stale, and
// an empty one takes its place.
//
// A stale replica does harm by its vote, and as a leader by its entries. So a node exchanges neither
// with nodes that have not answered yet. It also waits for the others for agePatience. Otherwise two old disks could
// elect each other while the good one is still connecting.

const (
	// agePatience is how long after its start a replica waits for all voters before it votes.
	agePatience = time.Second
	// ageRetry is how often a node tries to reach the others, and ageHurry how often it does so
	// as long as agePatience lasts.
	ageRetry = time.Second
	ageHurry = 25 * time.Millisecond
	// maxAges bounds the ages in a message. A node has fewer groups.
	maxAges = 1024
)

// ages exchanges the ages of replicas with other nodes.
type ages struct {
	host   *Host
	opened []groupAge    // what was on the disk at Open
	wake   chan struct{} // capacity 1: has a value when there is something to do at once

	mu    sync.Mutex // guards the fields below
	began time.Time  // when the first replica started; zero: none has
	peers map[peer.NodeID]*agePeer
	stale map[ServerID]staleReplica
}

// agePeer is another node, as far as ages are concerned.
type agePeer struct {
	answered bool   // it has seen what was on the disk at Open
	wanted   bool   // a replica waits for its answer; the node may be in no configuration
	asking   bool   // a message is under way
	again    bool   // another message was held back because of it
	told     uint64 // the greatest age that it knows
}

// groupAge is the age of a replica of a group.
type groupAge struct {
	group GroupID
	replicaAge
}

// staleReplica is a replica of which a node remembers a greater age.
type staleReplica struct {
	group       GroupID
	witness     peer.NodeID
	quarantined bool
}

func newAges(h *Host) *ages {
	return &ages{host: h, wake: make(chan struct{}, 1), peers: make(map[peer.NodeID]*agePeer), stale: make(map[ServerID]staleReplica)}
}

// agesAbove returns the ages above a limit, and the greatest of them.
func agesAbove(limit uint64, table map[GroupID]mark) (found []groupAge, greatest uint64) {
	greatest = limit
	for g, k := range table {
		if k.age > limit {
			found = append(found, groupAge{g, replicaAge{k.server, k.age}})
			greatest = max(greatest, k.age)
		}
	}
	return found, greatest
}

// begin is called when a replica starts.
func (a *ages) begin() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.began.IsZero() {
		a.began = time.Now()
		chans.Signal(a.wake)
	}
}

// run exchanges ages until stop is closed.
func (a *ages) run(stop <-chan struct{}) {
	timer := time.NewTimer(ageRetry)
	defer timer.Stop()
	for {
		select {
		case <-stop:
			return
		case <-timer.C:
		case <-a.wake:
		case <-a.host.marks.wrote:
		}
		a.quarantineStale()
		if a.exchange() || !a.holding() {
			timer.Reset(a.host.cfg.Sleeper.Stretch(ageRetry))
		} else {
			timer.Reset(ageHurry)
		}
	}
}

// holding reports whether replicas still wait for all voters.
func (a *ages) holding() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.began.IsZero() && time.Since(a.began) < agePatience
}

// exchange tells all nodes that share groups with this one what they do not know yet. It reports
// whether all of them have answered at least once.
func (a *ages) exchange() (complete bool) {
	nodes := make(map[peer.NodeID]bool)
	for _, g := range a.host.running() {
		for _, s := range g.Configuration() {
			nodes[s.ID.Node()] = true
		}
	}
	a.mu.Lock()
	for n, p := range a.peers {
		if p.wanted {
			nodes[n], p.wanted = true, false
		}
	}
	a.mu.Unlock()
	delete(nodes, a.host.cfg.Self)
	complete = true
	var table map[GroupID]mark
	for n := range nodes {
		if !a.hasAnswered(n) {
			complete = false
			a.greet(n)
			continue
		}
		if table == nil {
			table = a.host.marks.durable()
		}
		a.tell(n, table)
	}
	return complete
}

// peer returns another node. Call with mu held.
func (a *ages) peer(n peer.NodeID) *agePeer {
	p := a.peers[n]
	if p == nil {
		p = &agePeer{}
		a.peers[n] = p
	}
	return p
}

func (a *ages) hasAnswered(n peer.NodeID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.peer(n).answered
}

// greet shows a node what was on the disk at Open.
func (a *ages) greet(n peer.NodeID) {
	a.send(n, a.opened, func(p *agePeer, older []GroupID) {
		for _, x := range a.opened {
			if slices.Contains(older, x.group) && !a.host.cfg.Faults.TrustOldDisks {
				a.stale[x.server] = staleReplica{group: x.group, witness: n}
				chans.Signal(a.wake)
			}
		}
		p.answered = true
	})
}

// tell tells a node which replicas have changed since the last time.
func (a *ages) tell(n peer.NodeID, table map[GroupID]mark) {
	a.mu.Lock()
	told := a.peer(n).told
	a.mu.Unlock()
	changed, greatest := agesAbove(told, table)
	if len(changed) > 0 {
		a.send(n, changed, func(p *agePeer, _ []GroupID) { p.told = greatest })
	}
}

// send sends ages to a node, unless a message to it is under way. After the answer, done gets
// the groups of which the node remembers a greater age. It is called with mu held.
func (a *ages) send(n peer.NodeID, list []groupAge, done func(p *agePeer, older []GroupID)) {
	if a.host.failed() { // its newest age may not be on the disk
		return
	}
	a.mu.Lock()
	p := a.peer(n)
	busy := p.asking
	p.asking, p.again = true, busy
	a.mu.Unlock()
	if busy {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), a.host.cfg.RequestTimeout)
	a.host.cfg.Network.Request(ctx, n, methodAges, peer.Urgent, encodeAges(list), func(body []byte, err error) {
		cancel()
		var older []GroupID
		if err == nil {
			older, err = decodeOlder(body)
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		p.asking = false
		if err == nil {
			done(p, older)
		}
		if p.again {
			chans.Signal(a.wake)
		}
	})
}

// handleAges compares the ages of another node's replicas with those that this node remembers.
func (h *Host) handleAges(_ peer.NodeID, body []byte, answer reply) {
	list, err := decodeAges(body)
	if err != nil {
		answer(nil, err)
		return
	}
	var older []GroupID
	for _, x := range list {
		k, _ := h.marks.get(x.group)
		if k.ageOf(x.server) > x.age {
			older = append(older, x.group)
		} else {
			h.marks.remember(x.group, x.replicaAge)
		}
	}
	answer(encodeOlder(older), nil)
}

// quarantineStale quarantines replicas that have turned out to be stale.
func (a *ages) quarantineStale() {
	a.mu.Lock()
	found := maps.Clone(a.stale)
	a.mu.Unlock()
	for id, s := range found {
		if s.quarantined {
			continue
		}
		a.host.quarantineStale(s.group, id, fmt.Sprintf("its disk is an old copy: %s remembers that the replica had acknowledged more", s.witness))
		s.quarantined = true
		a.mu.Lock()
		a.stale[id] = s
		a.mu.Unlock()
	}
}

func (h *Host) quarantineStale(g GroupID, id ServerID, reason string) {
	defer h.claim(g)()
	if k, _ := h.marks.get(g); h.ended() || k.server != id || h.Damaged()[g] != "" {
		return
	}
	// It is not the only voter: another one has spoken.
	write := func(reason string) error {
		return h.marks.update(g, func(k *mark) { k.stale, k.onlyVoter = reason, false })
	}
	if group := h.group(g); group != nil {
		group.quarantine(reason, write)
		return
	}
	if err := write(reason); err != nil {
		h.fatal(err)
		return
	}
	h.setDamaged(g, reason)
}

// errMayNotVote is the answer to a request for a vote that came too early.
var errMayNotVote = errors.New("the replica does not vote before the other nodes have seen what is on its disk")

// knows reports whether a node has seen what was on the disk at Open. If not, it is asked soon. Call
// with mu held.
func (a *ages) knows(n peer.NodeID) bool {
	p := a.peer(n)
	if !p.answered {
		p.wanted = true
		chans.Signal(a.wake)
	}
	return p.answered
}

// mayVote reports whether a replica may vote for a replica on another node, or ask it for its
// vote.
func (a *ages) mayVote(g *Group, with peer.NodeID) bool {
	a.mu.Lock()
	known := a.knows(with)
	a.mu.Unlock()
	return known && a.settled(g)
}

// maySend reports whether a leader may send entries to a node. That node must have seen what is on
// this disk: if it is an old copy, the other replica may be the last good one.
func (a *ages) maySend(g *Group, to peer.NodeID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, stale := a.stale[g.log.server]
	return a.knows(to) && !stale
}

// settled reports whether a replica is not stale, as far as this node can find out.
func (a *ages) settled(g *Group) bool {
	a.mu.Lock()
	_, stale := a.stale[g.log.server]
	held := time.Since(a.began) < agePatience
	a.mu.Unlock()
	return !stale && (!held || !slices.ContainsFunc(g.Configuration(), func(s Server) bool {
		return s.Voter && s.ID.Node() != a.host.cfg.Self && !a.hasAnswered(s.ID.Node())
	}))
}

// Ages are version (1), count (4), and a group, a server and an age for each. The answer is
// version (1), count (4), and the groups of which the node remembers a greater age.
func encodeAges(list []groupAge) []byte {
	b := binary.BigEndian.AppendUint32([]byte{wireVersion}, uint32(len(list)))
	for _, x := range list {
		b = binary.BigEndian.AppendUint32(b, uint32(x.group))
		b = binary.BigEndian.AppendUint64(appendString(b, string(x.server)), x.age)
	}
	return seal(b)
}

func decodeAges(b []byte) ([]groupAge, error) {
	body, err := unseal(b)
	if err != nil {
		return nil, err
	}
	d := decoder{b: body}
	n := d.uint32()
	if n > maxAges {
		return nil, errMalformed
	}
	list := make([]groupAge, n)
	for i := range list {
		list[i] = groupAge{GroupID(d.uint32()), replicaAge{ServerID(d.string(maxServerBytes)), d.uint64()}}
	}
	return list, d.end()
}

func encodeOlder(groups []GroupID) []byte {
	b := binary.BigEndian.AppendUint32([]byte{wireVersion}, uint32(len(groups)))
	for _, g := range groups {
		b = binary.BigEndian.AppendUint32(b, uint32(g))
	}
	return seal(b)
}

func decodeOlder(b []byte) ([]GroupID, error) {
	body, err := unseal(b)
	if err != nil {
		return nil, err
	}
	d := decoder{b: body}
	n := d.uint32()
	if n > maxAges {
		return nil, errMalformed
	}
	groups := make([]GroupID, n)
	for i := range groups {
		groups[i] = GroupID(d.uint32())
	}
	return groups, d.end()
}
