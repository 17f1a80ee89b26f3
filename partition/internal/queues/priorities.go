package queues

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Runs that wait for their first place stand in one line for each priority, and so do the turns of their keys. A key has
// its turn in the line of its highest priority. The standing names the line: that of priority 0 is standsNew, so a
// queue without priorities has no other rows than before there were any.

// priorityOffset plus a priority other than 0 is the standing of its line.
const priorityOffset = 128

// waitsWith returns the standing of a run with a priority that waits for its first place.
func waitsWith(priority int) queueStanding {
	if priority == 0 {
		return standsNew
	}
	return queueStanding(priorityOffset + min(max(priority, history.MinQueuePriority), history.MaxQueuePriority))
}

// priority returns that of a line of new runs, and 0 for all other lines.
func (s queueStanding) priority() int {
	if s < standings {
		return 0
	}
	return int(s) - priorityOffset
}

// isNew reports whether the line is one of runs that wait for their first place.
func (s queueStanding) isNew() bool { return s == waitsWith(s.priority()) }

// waits reports whether the line is one of runs that wait for a place.
func (s queueStanding) waits() bool { return s == standsReturning || s.isNew() }

// priorities has the lines of the priorities other than 0, and knows which line is served next.
type priorities struct {
	others []*priorityLine // the highest first; empty ones are not stored
	rotation
}

type priorityLine struct {
	queueLine
	stands queueStanding
}

// line returns a line of a key or of the turns. fixed has those whose standings are not priorities.
func (p *priorities) line(fixed []queueLine, s queueStanding) *queueLine {
	if s < standings {
		return &fixed[s]
	}
	i, found := slices.BinarySearchFunc(p.others, s, func(l *priorityLine, s queueStanding) int { return cmp.Compare(s, l.stands) })
	if !found {
		p.others = slices.Insert(p.others, i, &priorityLine{stands: s})
	}
	return &p.others[i].queueLine
}

// occupied returns the lines of new runs that are not empty, the highest priority first.
func (p *priorities) occupied(fixed []queueLine) (all []queueStanding) {
	if fixed[standsNew].count > 0 {
		all = append(all, standsNew)
	}
	for _, l := range p.others {
		if l.count > 0 {
			all = append(all, l.stands)
		}
	}
	slices.SortFunc(all, func(a, b queueStanding) int { return cmp.Compare(b.priority(), a.priority()) })
	return all
}

// count returns the rows of all lines of new runs.
func (p *priorities) count(fixed []queueLine) int64 {
	n := fixed[standsNew].count
	for _, l := range p.others {
		n += l.count
	}
	return n
}

// matters reports whether there is something to store. The rotation begins anew when nobody waits.
func (p *priorities) matters(fixed []queueLine) bool {
	n := p.count(fixed)
	return n > fixed[standsNew].count || n > 0 && p.rotation != rotation{}
}

func (p *priorities) fields(c *pack.Codec, fixed []queueLine) {
	rows.NestedField(c, p.matters(fixed), 4, func() {
		p.others = slices.DeleteFunc(p.others, func(l *priorityLine) bool { return l.count == 0 })
		rows.ItemsField(c, &p.others, func(l **priorityLine, c *pack.Codec) {
			line := rows.OrNew(l)
			c.Array(2)
			pack.Number(c, &line.stands)
			if line.fields(c); c.R != nil && (line.stands < standings || !line.stands.isNew()) {
				c.R.Fail("a line has a priority that does not exist")
			}
		})
		pack.Number(c, &p.streak)
		pack.Number(c, &p.top)
		pack.Number(c, &p.lower)
	})
}

func (p *priorities) describe() (text string) {
	for _, l := range p.others {
		if l.count > 0 {
			text += fmt.Sprintf(" priority(%d)=%d", l.stands.priority(), l.count)
		}
	}
	if p.streak > 0 {
		text += fmt.Sprintf(" streak=%d", p.streak)
	}
	return text
}

// longestStreak is how many places in a row go to the highest priority while lower ones wait.
const longestStreak = 4

// rotation keeps low priorities from starving. After a streak, one place goes to a line that the last place has passed
// over. These lines take turns, from the highest down. So a line that is never empty gets a place after at most
// five places for each other line.
type rotation struct {
	streak int // places in a row that have passed over a lower line
	top    int // the priority that got the last of them
	lower  int // the priority that got the place after the streak before
}

// next returns which of the occupied lines gets a place, and the rotation after that place.
func (r rotation) next(occupied []queueStanding) (queueStanding, rotation) {
	firstBelow := func(priority int) int {
		return slices.IndexFunc(occupied, func(s queueStanding) bool { return s.priority() < priority })
	}
	if len(occupied) == 1 {
		return occupied[0], rotation{}
	}
	if r == (rotation{}) {
		r.lower = history.MaxQueuePriority
	}
	if i := firstBelow(r.top); i >= 0 && r.streak >= longestStreak {
		s := occupied[max(i, firstBelow(r.lower))]
		return s, rotation{top: r.top, lower: s.priority()}
	}
	return occupied[0], rotation{min(r.streak+1, longestStreak), occupied[0].priority(), r.lower}
}
