package workers

import (
	"errors"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// A worker that cancels its stream drops the items that are on their way, and the node must count them as begun. So a
// worker can ask for a stop token, which comes in a first ping. When it abandons that token like a turn, through any
// node, it gets no new items, and its stream ends behind the last one.

var errStops = errors.New("it stops")

func pingWith(token string) *durabletask.WorkItem {
	return &durabletask.WorkItem{CompletionToken: token, Request: &durabletask.WorkItem_HealthPing{HealthPing: &durabletask.HealthPing{}}}
}

// takeStop reports whether an answer abandons the stop token of a worker of this node, and begins that stop.
func (p *Pool) takeStop(a Answer) bool {
	if a.Message != nil || a.Kind != history.OrchestratorWork || a.Token == "" {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.allLinks() {
		if l.stopToken == a.Token && l.Hub == a.From.Hub {
			if !l.stops() {
				close(l.stopping)
			}
			return true
		}
	}
	return false
}

// stops reports whether a worker has abandoned its stop token.
func (l *link) stops() bool {
	select {
	case <-l.stopping:
		return true
	default:
		return false
	}
}

// takesItems reports whether a worker may get a new item.
func (l *link) takesItems() bool { return l.ctx.Err() == nil && !l.stops() }
