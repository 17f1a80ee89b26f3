package engine

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
)

const (
	// messageWeight is what a waiting message weighs besides its bytes. With it, the default limits on their number and on
	// their bytes weigh about the same.
	messageWeight = 6 << 10
	// A name piles up if it has one of so many parts of the weight.
	pileParts = history.MaxUntaken
	// Each message that comes or goes pays for a look at so many queues.
	queuesPerMessage = 64
)

// piles remembers the heaviest queues, because there may be too many to look at all in each episode.
type piles struct {
	queues  []*queue
	changed int64 // the weight that has come and gone since
}

// count notes that an arrival begins to wait (sign 1), or waits no more (-1).
func (q *queue) count(a arrival, sign int64) {
	bytes := int64(len(a.input()) + a.startBytes())
	q.weight += sign * (bytes + messageWeight)
	q.arrivals.keptBytes += sign * bytes
	q.arrivals.piles.changed += bytes + messageWeight
}

func (all *arrivals) weight() int64 { return all.keptBytes + int64(len(all.kept))*messageWeight }

// heaviest returns the queues that may pile up, by name.
func (all *arrivals) heaviest() []*queue {
	if all.piles.changed/messageWeight*queuesPerMessage >= int64(len(all.queues)) {
		all.piles = piles{}
		for _, q := range all.queues {
			if q.weight > 0 && q.weight*pileParts >= all.weight() {
				all.piles.queues = append(all.piles.queues, q)
			}
		}
		slices.SortFunc(all.piles.queues, func(a, b *queue) int { return cmp.Compare(a.key, b.key) })
	}
	return all.piles.queues
}

// backlog returns [history.Episode].Backlog.
func (ib *Inbox) backlog() (names []history.Untaken) {
	events, updates := &ib.events, &ib.x.updates.arrivals
	total := events.weight() + updates.weight()
	if total <= history.MaxUntaken*messageWeight {
		return nil
	}
	for _, all := range []*arrivals{events, updates} {
		for _, q := range all.heaviest() {
			if q.weight*pileParts >= total {
				names = append(names, history.Untaken{Name: q.key, Update: all == updates})
			}
		}
	}
	return append(names, history.Untaken{})
}
