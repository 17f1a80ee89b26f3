package workers

import (
	"math"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
)

// The protocol cannot take an item back. So a worker gets only as many activities as it shows that it can run, and
// the rest stays for workers that come later. A limit that it states is only the ceiling: Python asks for a hundred
// activities for each core, and has about one thread for each. A worker gets twice as many as it had
//
//   - when it got an activity that it then answered without delay,
//   - when it answered one item before earlier ones, or
//   - when it was full and answered nothing for a pause. Its activities may be long, or wait for each other.
//
// Delayed answers halve the number. But a worker that runs one activity at a time can look like one that runs many
// slower ones. So the pace depends on its SDK, and no answer counts as delayed if the SDK has no queue.

// pace is how many activities a worker gets at least, and for how long it must be silent to get more.
type pace struct {
	least int
	pause time.Duration
}

var (
	concurrentPace = pace{64, 500 * time.Millisecond} // JavaScript, .NET and Go begin each item at once
	serialPace     = pace{2, 10 * time.Minute}        // Java runs one at a time, unless it shows otherwise
	pooledPace     = pace{8, 30 * time.Second}        // Python has few threads, unless it shows otherwise
	unknownPace    = pace{8, 1500 * time.Millisecond}
)

// paceOf returns the pace for the user agent of a gRPC library. Of the programs in Go, only Microsoft's SDK omits tokens.
func paceOf(agent string, omitsTokens bool) pace {
	switch {
	case strings.Contains(agent, "grpc-java"):
		return serialPace
	case strings.Contains(agent, "grpc-python"):
		return pooledPace
	case strings.Contains(agent, "grpc-node-js"), strings.Contains(agent, "grpc-dotnet"), strings.Contains(agent, "grpc-go") && omitsTokens:
		return concurrentPace
	}
	return unknownPace
}

// window is how many activities a worker gets. The pool's mutex guards it.
type window struct {
	pace
	threads int // as far as its limit reveals them
	size    int
	// probes is how many attempts with a timeout it gets beyond its threads.
	probes   int
	deferred bool // the timeout of an attempt may not have begun
	// Since the worker was last idle: the shortest time for an answer, and the longest between two.
	shortest, longestGap time.Duration
	silence              *time.Timer // runs while the worker is full
}

// windowOf returns the first window of a worker that takes at most limit activities.
func windowOf(agent string, limit int) window {
	w := window{pace: paceOf(agent, false)}
	switch w.pace {
	case serialPace:
		w.threads = 1
	case pooledPace:
		w.threads = limit/100 + 4 // by default, Python has four more than cores
	}
	return w
}

// activityLimit returns how many activities a worker gets at a time now. Call with the pool's mutex held.
func (l *link) activityLimit() int {
	return min(max(l.window.size, l.window.least, l.window.threads, 2*l.backlog.width), l.Limits[history.ActivityWork])
}

func (l *link) isFull() bool { return len(l.places[history.ActivityWork]) >= l.activityLimit() }

// isHeldBack reports whether only the node's estimates keep activities from a worker.
func (l *link) isHeldBack() bool {
	return l.isFull() && l.activityLimit() < l.Limits[history.ActivityWork] || !l.isFull() && !l.takesTimed()
}

// resize learns from the answer to an activity. Call it before [backlog.answered], with the pool's mutex held.
func (l *link) resize(le *lease, now time.Time) {
	w, took := &l.window, now.Sub(le.began)
	w.shortest, w.longestGap = min(w.shortest, took), max(w.longestGap, min(took, now.Sub(l.backlog.moved)))
	usual := w.shortest
	if !l.backlog.queues { // one activity has taken that long by itself
		usual = max(usual, w.longestGap)
	}
	prompt := took <= usual*3/2+stallTime || w.pace == concurrentPace
	l.resizeProbes(le, prompt)
	if prompt {
		w.size = max(w.size, 2*le.depth)
	} else {
		w.size = min(w.size, max(l.activityLimit(), le.depth)/2)
		l.backlog.queues = l.backlog.queues || le.depth > 1
	}
}

// rest forgets what a worker has shown with its last activities: the next ones may take longer. Call with the pool's
// mutex held.
func (l *link) rest() {
	l.window.size, l.window.shortest, l.window.probes = 0, math.MaxInt64, 1
	if !l.backlog.queues {
		l.window.longestGap = 0
	}
}

// awaitSilence begins the pause after which a full worker gets more. Call with mu held, when it has got or answered
// an activity.
func (p *Pool) awaitSilence(l *link) {
	w := &l.window
	if !l.isHeldBack() {
		return
	}
	pause := max(w.pause, 2*w.longestGap)
	// A worker without a queue needs no time to show one. A pool answers out of order however small it is.
	if w.pace == concurrentPace || l.backlog.width > 0 && w.pace != pooledPace {
		pause = min(w.pause, unknownPace.pause)
	}
	if w.silence == nil {
		w.silence = time.AfterFunc(pause, func() { p.widen(l) })
	} else {
		w.silence.Reset(pause)
	}
}

// widen doubles the window or the probes of a worker that is still held back, unless a step shows that it has a queue.
func (p *Pool) widen(l *link) {
	p.mu.Lock()
	if l.isHeldBack() && l.ctx.Err() == nil {
		if l.heldStep(time.Now()) == nil {
			if l.isFull() {
				l.window.size = 2 * l.activityLimit()
			}
			if !l.takesTimed() {
				l.window.probes = 2 * l.probeLimit()
			}
		}
		p.awaitSilence(l)
	}
	p.mu.Unlock()
	p.offerRoom()
}
