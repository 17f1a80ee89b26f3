package layout

import (
	"slices"

	"github.com/reprise-run/reprise/internal/peer"
)

// replication is how many replicas a group has, if the cluster has enough nodes.
const replication = 3

// place decides where the replicas of groups shall be, and which node shall lead each. nodes
// is sorted and has at least [replication] nodes; current is where the replicas are now. Each
// group gets its replicas on different nodes, as z allows. Within that rule, replicas and
// leaderships are spread evenly, and no more of them move than necessary.
func place(nodes []peer.NodeID, z zoning, current []Placement) []Placement {
	load := make(map[peer.NodeID]int)
	placed := make([]Placement, len(current))
	for i, p := range current {
		for _, name := range p.Replicas {
			if slices.Contains(nodes, name) {
				placed[i].Replicas = append(placed[i].Replicas, name)
				load[name]++
			}
		}
		placed[i].Preferred = p.Preferred
	}
	for i := range placed {
		p := &placed[i]
		for {
			surplus := those(p.Replicas, func(n peer.NodeID) bool { return len(p.Replicas) > replication || !z.fits(p.Replicas, n) })
			if len(surplus) == 0 {
				break
			}
			n := most(surplus, load)
			p.Replicas = without(p.Replicas, n)
			load[n]--
		}
		for len(p.Replicas) < replication {
			n := least(those(except(nodes, p.Replicas), func(n peer.NodeID) bool { return z.fits(p.Replicas, n) }), load)
			p.Replicas = append(p.Replicas, n)
			load[n]++
		}
	}
	for takers := nodes; len(takers) > 0; {
		if to := least(takers, load); move(placed, z, to, load) {
			takers = nodes
		} else {
			takers = without(takers, to)
		}
	}
	for i := range placed {
		slices.Sort(placed[i].Replicas)
	}
	chooseLeaders(placed)
	return placed
}

// placeOnFew places groups on one or two nodes. Each node has a replica of each group, and one
// node leads all groups: the one that most groups prefer now, unless it is away. So nothing
// stops when the other node does.
func placeOnFew(nodes, away []peer.NodeID, current []Placement) []Placement {
	prefer := make(map[peer.NodeID]int)
	for _, p := range current {
		prefer[p.Preferred]++
	}
	candidates := except(nodes, away)
	if len(candidates) == 0 {
		candidates = nodes
	}
	leader := candidates[0]
	for _, n := range candidates {
		if prefer[n] > prefer[leader] {
			leader = n
		}
	}
	placed := make([]Placement, len(current))
	for i := range placed {
		placed[i] = Placement{Replicas: slices.Clone(nodes), Preferred: leader}
	}
	return placed
}

// move gives one replica to a node, from a node that has at least two more. It returns false
// if there is none to move.
func move(placed []Placement, z zoning, to peer.NodeID, load map[peer.NodeID]int) bool {
	for i := range placed {
		p := &placed[i]
		if slices.Contains(p.Replicas, to) || load[most(p.Replicas, load)] < load[to]+2 {
			continue
		}
		givers := those(p.Replicas, func(n peer.NodeID) bool { return load[n] >= load[to]+2 && z.fits(without(p.Replicas, n), to) })
		if len(givers) > 0 {
			from := most(givers, load)
			p.Replicas = append(without(p.Replicas, from), to)
			load[from]--
			load[to]++
			return true
		}
	}
	return false
}

// chooseLeaders gives each group a preferred leader among its replicas. It keeps existing
// ones where possible. Then it moves leaderships, also along chains of groups, until no node
// has two more than another one that could take one over.
func chooseLeaders(placed []Placement) {
	leads := make(map[peer.NodeID]int)
	for i := range placed {
		p := &placed[i]
		if slices.Contains(p.Replicas, p.Preferred) {
			leads[p.Preferred]++
		} else {
			p.Preferred = ""
		}
	}
	for i := range placed {
		if p := &placed[i]; p.Preferred == "" {
			p.Preferred = least(p.Replicas, leads)
			leads[p.Preferred]++
		}
	}
	for shift(placed, leads) {
	}
}

// shift moves one leadership from a node to another that leads at least two fewer, if
// necessary through other nodes.
func shift(placed []Placement, leads map[peer.NodeID]int) bool {
	busiest := make([]peer.NodeID, 0, len(leads))
	for n := range leads {
		busiest = append(busiest, n)
	}
	slices.SortFunc(busiest, func(a, b peer.NodeID) int {
		if leads[a] != leads[b] {
			return leads[b] - leads[a]
		}
		if a < b {
			return -1
		}
		return 1
	})
	for _, from := range busiest {
		// Breadth first over "a group that x leads could be led by y".
		via := map[peer.NodeID]int{from: -1}
		queue := []peer.NodeID{from}
		for len(queue) > 0 {
			x := queue[0]
			queue = queue[1:]
			for i, p := range placed {
				if p.Preferred != x {
					continue
				}
				for _, y := range p.Replicas {
					if _, seen := via[y]; seen {
						continue
					}
					via[y] = i
					queue = append(queue, y)
					if leads[from] < leads[y]+2 {
						continue
					}
					leads[from]--
					leads[y]++
					for to := y; to != from; {
						group := &placed[via[to]]
						to, group.Preferred = group.Preferred, to
					}
					return true
				}
			}
		}
	}
	return false
}

// least returns the node with the smallest count, the first by name among equals.
func least(nodes []peer.NodeID, count map[peer.NodeID]int) peer.NodeID {
	best := nodes[0]
	for _, n := range nodes[1:] {
		if count[n] < count[best] || count[n] == count[best] && n < best {
			best = n
		}
	}
	return best
}

// most returns the node with the largest count, the last by name among equals.
func most(nodes []peer.NodeID, count map[peer.NodeID]int) peer.NodeID {
	best := nodes[0]
	for _, n := range nodes[1:] {
		if count[n] > count[best] || count[n] == count[best] && n > best {
			best = n
		}
	}
	return best
}

// those returns the nodes for which ok is true.
func those(nodes []peer.NodeID, ok func(peer.NodeID) bool) []peer.NodeID {
	return slices.DeleteFunc(slices.Clone(nodes), func(n peer.NodeID) bool { return !ok(n) })
}

func without(nodes []peer.NodeID, gone peer.NodeID) []peer.NodeID {
	return except(nodes, []peer.NodeID{gone})
}

func except(nodes, gone []peer.NodeID) []peer.NodeID {
	return slices.DeleteFunc(slices.Clone(nodes), func(n peer.NodeID) bool { return slices.Contains(gone, n) })
}
