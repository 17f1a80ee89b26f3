package engine

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// A leader may leave events for which no code waits in the inbox, and let the outcome of a step overtake them. The code
// must not notice that. So the episode of the outcome counts them by name, in [history.Note].Overtaken. When they arrive,
// they rank before that outcome. Code that compares one of them with an outcome waits for it first.

// overtaken has the ranks of the events that are still to come, by name and in their order.
type overtaken map[string][]int

// noteOvertaken reads the counts of an episode. Those of a rewind or a fork say what is left of the inbox. It reports
// whether events are gone, for which the code may be waiting.
func (ib *Inbox) noteOvertaken(arrived []history.Event) (gone bool) {
	counts := ib.x.noteOf(arrived[0]).Overtaken
	if len(counts)+len(ib.overtaken) == 0 {
		return false
	}
	if slices.ContainsFunc(arrived, func(e history.Event) bool { return e.Body.Kind() == history.KindExecutionRewound }) {
		left := overtaken{}
		for _, c := range counts {
			if ranks := ib.overtaken[c.Name]; len(ranks) > 0 {
				left[c.Name] = ranks[:min(len(ranks), c.Count)]
			}
		}
		for name, ranks := range ib.overtaken {
			gone = gone || len(left[name]) < len(ranks)
		}
		ib.overtaken = left
		return gone
	}
	if ib.overtaken == nil {
		ib.overtaken = overtaken{}
	}
	for _, c := range counts {
		for len(ib.overtaken[c.Name]) < c.Count {
			ib.overtaken[c.Name] = append(ib.overtaken[c.Name], ib.x.position+1) // that of the begin of this episode
		}
	}
	return false
}

// rank returns the rank of an event that arrives at a position.
func (o overtaken) rank(name string, position int) int {
	ranks := o[name]
	if len(ranks) == 0 {
		return position
	}
	if o[name] = ranks[1:]; len(ranks) == 1 {
		delete(o, name)
	}
	return ranks[0]
}

// IsOvertaken reports whether a promise waits for an event that an outcome has overtaken. That event is sure to come.
func (ib *Inbox) IsOvertaken(p *Promise) bool {
	return p != nil && p.kind == eventPromise && p.queue != nil && len(ib.overtaken[p.queue.key]) > 0
}

// Rank is the [Handle.Position] by which what the promise has received compares with outcomes. Messages of one rank
// compare by [Promise.Position].
func (p *Promise) Rank() int {
	if e, ok := p.got.(arrivedEvent); ok {
		return e.rank
	}
	return p.Position()
}
