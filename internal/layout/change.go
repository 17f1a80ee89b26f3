package layout

import (
	"slices"

	"github.com/reprise-run/reprise/internal/peer"
)

// Replica is what the leader of a group knows of a replica.
type Replica struct {
	Node   peer.NodeID
	Leader bool
	// Member is false while the group does not have the replica yet.
	Member bool
	Voter  bool
	// Lost is set if the node has another replica now.
	Lost bool
	// Alive is set if the replica answers.
	Alive bool
	// CaughtUp is set if the replica has nearly the whole log.
	CaughtUp bool
}

// good reports whether the group can count on the vote of a replica, or give it one.
func (r Replica) good() bool { return r.Alive && r.CaughtUp }

// Step is a change that brings a group nearer to its placement.
type Step string

// The steps. A replica follows before it votes, and after it has voted.
const (
	Nothing  Step = ""
	Add      Step = "add"       // a replica, which follows
	Promote  Step = "promote"   // a follower to a voter
	Demote   Step = "demote"    // a voter to a follower
	Remove   Step = "remove"    // a follower
	HandOver Step = "hand over" // leadership to a voter
)

// Next returns the next step of a group, and the index of the replica that it concerns. No
// step lowers the number of failures that the group survives, except on the way to the single
// voter of a small cluster.
//
// A dead voter keeps its vote until another replica can take its place. Then it loses its vote
// before the other one gets it: of four voters with a dead one, the next failure would stop
// the group.
//
// Without a good majority there is no step. It could not be committed, and a new replica would
// get a part of a log that may never continue.
func (p Placement) Next(replicas []Replica) (Step, int) { return p.next(p.count(replicas), replicas) }

func (p Placement) next(c census, replicas []Replica) (Step, int) {
	if c.good <= c.voters/2 {
		return Nothing, -1
	}
	for i, r := range replicas {
		if !r.Member && r.Alive && p.keeps(r) {
			return Add, i
		}
	}
	// With too many voters, some leave. The last ones wait for a good one of those that stay.
	surplus := c.voters > c.wanted && (c.stays >= 0 || c.voters > replication)
	switch {
	case c.dead >= 0 && (surplus || c.newcomer >= 0 && c.voters > 2):
		return Demote, c.dead
	case surplus && c.leaves >= 0 && !c.behind:
		return Demote, c.leaves
	case surplus && c.leaderLeaves && c.stays >= 0:
		return HandOver, c.stays
	case !surplus && c.newcomer >= 0 && (c.ready || c.voters > 1):
		return Promote, c.newcomer
	}
	for i, r := range replicas {
		if r.Member && !r.Voter && !p.keeps(r) && (!r.Alive || c.ready) {
			return Remove, i
		}
	}
	return Nothing, -1
}

// keeps reports whether a replica shall stay, as a voter or as a follower.
func (p Placement) keeps(r Replica) bool { return !r.Lost && slices.Contains(p.Replicas, r.Node) }

// census counts the voters of a group. Its indexes are -1 if there is no such replica.
type census struct {
	voters, wanted int
	good           int // of the voters
	// ready is set if every replica that shall vote is good: it votes, or can vote at once.
	ready bool
	// behind is set if a voter answers and is not caught up.
	behind bool
	// leaderLeaves is set if the leader shall not vote.
	leaderLeaves bool
	dead         int // a dead voter; if possible, one that shall not vote
	leaves       int // another voter that shall not vote; if possible, one that shall not stay
	stays        int // a good voter that shall vote; if possible, the preferred leader
	newcomer     int // a good follower that shall vote
}

func (p Placement) count(replicas []Replica) census {
	c := census{dead: -1, leaves: -1, stays: -1, newcomer: -1}
	voters, ready := p.Voters(), 0
	c.wanted = len(voters)
	for i, r := range replicas {
		votes := slices.Contains(voters, r.Node) && !r.Lost
		if votes && r.Member && r.good() {
			ready++
		}
		switch {
		case !r.Member:
			continue
		case !r.Voter:
			if votes && r.good() {
				c.newcomer = i
			}
			continue
		}
		c.voters++
		if r.good() {
			c.good++
		}
		c.behind = c.behind || r.Alive && !r.CaughtUp
		c.leaderLeaves = c.leaderLeaves || r.Leader && !votes
		switch {
		case !r.Alive:
			if c.dead < 0 || !votes {
				c.dead = i
			}
		case !votes:
			if !r.Leader && (c.leaves < 0 || !p.keeps(r)) {
				c.leaves = i
			}
		case r.good():
			if c.stays < 0 || r.Node == p.Preferred {
				c.stays = i
			}
		}
	}
	c.ready = ready == c.wanted
	return c
}
