package activities

import (
	"errors"
	"sync"

	"github.com/reprise-run/reprise/internal/peer"
)

// A request to run attempts is repeated when its answer is lost. By then the attempts may have ended and been
// forgotten, or their process may have died. They must not begin again: a fence and a limiter's permit are good for
// one run. So a request has a stamp, by which the runner knows a repetition.

// runStamp follows the attempts in a request to run them.
type runStamp struct {
	From   uint64 // the sender's process
	Number uint64 // rises with each request of that process, which sends one at a time to a node
	To     uint64 // the receiver's process, as the sender knows it
	Again  bool   // an earlier copy may have arrived
}

var (
	errOtherProcess = errors.New("the attempts were sent to an earlier process of this node")
	errOvertaken    = errors.New("a later request to run attempts has arrived before this one")
)

// lastRuns has the last request of each node, with its answer. It is safe for concurrent use.
type lastRuns struct {
	mu sync.Mutex // held while a request is answered, because its copy may arrive meanwhile
	of map[peer.NodeID]lastRun
}

type lastRun struct {
	stamp  runStamp
	answer runAnswer
}

// once calls take for the first copy of a request that reaches this process, and gives its answer to later copies.
func (l *lastRuns) once(from peer.NodeID, s runStamp, process uint64, take func() runAnswer) (runAnswer, error) {
	if s.Again && s.To != process {
		return runAnswer{}, errOtherProcess
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if last, ok := l.of[from]; ok && last.stamp.From == s.From {
		if s.Number == last.stamp.Number {
			return last.answer, nil
		} else if s.Number < last.stamp.Number {
			return runAnswer{}, errOvertaken
		}
	}
	if l.of == nil {
		l.of = make(map[peer.NodeID]lastRun)
	}
	answer := take()
	l.of[from] = lastRun{s, answer}
	return answer, nil
}
