package leader

import (
	"bytes"
	"cmp"
	"slices"
	"time"
)

// A call lists only the first attempts of a permit queue, so that its cost does not grow with the queues. It lists more while
// the owner grants most of them.

// minDemandDepth is the least [permitQueue].depth.
const minDemandDepth = 4

// demandLine has the first attempts of one rank.
type demandLine struct {
	rank rank
	// standbySince is zero if a node has room for them.
	standbySince time.Time
	turn         ticket
	attempts     []listedAttempt // the oldest first; not empty
	more         bool            // there are others
}

type listedAttempt struct {
	ticket ticket
	cost   int64
}

// addDemands adds the first attempts of a permit queue.
func (pm *permitWaits) addDemands(g *permitQueue, call *PermitCall) error {
	var lines []demandLine
	for _, q := range slices.Clone(g.queues) {
		first, err := pm.firstLines(g, q)
		if err != nil {
			return err
		}
		lines = mergeLines(lines, first)
		if call.Waiting += int64(q.memory.length); q.disk != nil {
			n := int64(len(first))
			if c := pm.waiting.queues.disk.counts[q.disk.id]; c != nil {
				n = max(n, c.n)
			}
			call.Waiting += n
		}
	}
	slices.SortFunc(lines, func(a, b demandLine) int {
		return cmp.Or(cmp.Compare(b.rank.priority, a.rank.priority), a.turn.compare(b.turn))
	})
	lines = lines[:min(len(lines), MaxPermitDemands)]
	g.asked = make(map[rank]int, len(lines))
	late := g.wasLate && !slices.ContainsFunc(g.queues, (*activityQueue).onStandby) // or a demand could be there twice
	cut := false                                                                    // some attempts with the present priority are not listed, so no lower one may be
	for i, line := range lines {
		if cut && line.rank.priority < lines[i-1].rank.priority {
			break
		}
		d := PermitDemand{Priority: line.rank.priority, FairnessKey: line.rank.fairnessKey, Since: line.attempts[0].ticket.time(), Standby: late}
		if !line.standbySince.IsZero() { // partitions take turns, or one that gets no slot would have all standby permits
			d.Since, d.Standby = line.standbySince, true
		}
		for _, a := range line.attempts[:min(len(line.attempts), MaxPermitCosts/len(lines))] {
			d.Costs = append(d.Costs, a.cost)
		}
		cut = cut || line.standbySince.IsZero() && (line.more || len(d.Costs) < len(line.attempts))
		call.Demands, g.asked[line.rank], g.highest = append(call.Demands, d), len(d.Costs), lines[0].rank.priority
	}
	return nil
}

// mergeLines adds the lines of another queue.
func mergeLines(lines, others []demandLine) []demandLine {
	if len(lines) == 0 {
		return others
	}
	for _, other := range others {
		i := slices.IndexFunc(lines, func(l demandLine) bool {
			return l.rank == other.rank && (l.standbySince.IsZero() == other.standbySince.IsZero())
		})
		if i < 0 {
			lines = append(lines, other)
			continue
		}
		l := &lines[i]
		l.attempts, l.more = append(l.attempts, other.attempts...), l.more || other.more
		slices.SortFunc(l.attempts, func(a, b listedAttempt) int { return a.ticket.compare(b.ticket) })
		if other.turn.compare(l.turn) < 0 {
			l.turn = other.turn
		}
	}
	return lines
}

// firstLines returns the first attempts of a queue, and no more than nodes have room for. A queue without any room goes on
// standby, or leaves the permit queue.
func (pm *permitWaits) firstLines(g *permitQueue, q *activityQueue) (lines []demandLine, err error) {
	ranks, err := pm.firstRanks(q)
	if err != nil {
		return nil, err
	}
	if len(ranks) > 0 && q.onStandby() && (g.yields || g.hasStandbyPermits()) {
		return nil, nil
	}
	most := min(len(ranks)*max(g.depth, minDemandDepth, int(min(g.rates.Burst, MaxPermitCosts))), MaxPermitCosts)
	room := most
	for room > 0 && !pm.activities.hasRoom(q.work, q.options, room) {
		room /= 2
	}
	if room > 0 {
		pm.awaitPermit(q)
	} else if err := pm.awaitSlot(q); err != nil || !q.onStandby() {
		return nil, err
	} else {
		room = most
	}
	ranks = ranks[:min(len(ranks), room)]
	for _, r := range ranks {
		line := demandLine{rank: r, standbySince: q.standbySince}
		if q.disk == nil {
			g.listFromMemory(q.memory.byRank[r], &line, room/len(ranks))
		} else if err := pm.listFromDisk(g, q.disk.id, &line, room/len(ranks)); err != nil {
			return nil, err
		}
		lines = append(lines, line)
	}
	return lines, nil
}

// firstRanks returns the ranks of a queue whose turns come first. Each has an attempt.
func (pm *permitWaits) firstRanks(q *activityQueue) (ranks []rank, err error) {
	if q.disk != nil {
		if err := pm.waiting.reorder(q); err != nil || q.disk == nil { // activities may have been deleted
			return nil, err
		}
		err = pm.waiting.queues.disk.rows.Scan(q.disk.turns[0].row, queueEnd(turnRow, q.disk.id), func(key, value []byte) bool {
			ranks = append(ranks, rank{priorityOf(key), string(value)})
			return len(ranks) < MaxPermitDemands
		})
		return ranks, err
	}
	var taken []*keyQueue
	for keys := &q.memory.keys; len(*keys) > 0 && len(taken) < MaxPermitDemands; {
		if k := (*keys)[0]; k.waiting[0].state != attemptQueued {
			pm.dropFirst(q, k)
		} else {
			taken, ranks = append(taken, q.memory.takeFirstKey()), append(ranks, k.rank)
		}
	}
	q.memory.putKeysBack(taken)
	return ranks, nil
}

// dropFirst removes the first attempt of a rank in memory, because it is no longer needed.
func (pm *permitWaits) dropFirst(q *activityQueue, k *keyQueue) {
	q.memory.pop(k, ticket{})
	pm.waiting.queues.inMemory--
}

func (g *permitQueue) listFromMemory(k *keyQueue, line *demandLine, most int) {
	line.turn = k.turn
	for _, a := range k.waiting {
		if a.state != attemptQueued {
			continue
		}
		if line.more = len(line.attempts) == most; line.more {
			return
		}
		g.noteDeclared(a.row)
		line.attempts = append(line.attempts, listedAttempt{a.ticket, limiterUseOf(a.row).Cost})
	}
}

func (pm *permitWaits) listFromDisk(g *permitQueue, id queueID, line *demandLine, most int) error {
	disk := &pm.waiting.queues.disk
	k, _, err := disk.readKey(id, line.rank)
	if err != nil {
		return err
	}
	line.turn = k.turn
	var activities [][]byte
	last := ticket(bytes.Repeat([]byte{0xff}, len(ticket{})))
	err = disk.rows.Scan(attemptKey(id, line.rank, k.first), attemptKey(id, line.rank, last), func(key, value []byte) bool {
		if line.more = len(activities) == most; !line.more {
			activities = append(activities, bytes.Clone(value[1:]))
			line.attempts = append(line.attempts, listedAttempt{ticket: ticket(key[len(key)-len(ticket{}):])})
		}
		return !line.more
	})
	if err != nil {
		return err
	}
	for i, activity := range activities {
		_, _, row, err := pm.waiting.readWaiting(activity)
		if err != nil {
			return err
		}
		g.noteDeclared(row)
		line.attempts[i].cost = limiterUseOf(row).Cost
	}
	return nil
}
