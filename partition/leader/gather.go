package leader

import "time"

// gathering says when the next entry may leave. An entry costs the nodes about as much as three
// turns in it, so it pays to put several turns into one. If the last entry had more than one
// turn, the next one collects turns for as long as that one took to commit. A busy machine
// commits more slowly and collects longer, until entries are as large as the load needs. An
// orchestration that runs alone never waits.
type gathering struct {
	until time.Duration // by the loop's uptime
	// Callers that the last entry has answered tend to call again, but that takes a round trip. So the entry waits
	// until untilCallers while it has fewer turns than the last one had answers.
	answers      int
	untilCallers time.Duration
	// Workers answer one by one. So the entry waits longer, until untilWorkers, while they have jobs that are not slow.
	onWorkers    int
	untilWorkers time.Duration
}

// These bound what a slow disk adds to a turn.
const (
	longestGathering       = 1500 * time.Microsecond
	longestCallerGathering = 3 * time.Millisecond
)

// With workers, an entry collects turns for workerGatheringFactor commit times, within a bound.
const (
	workerGatheringFactor  = 6
	longestWorkerGathering = 25 * time.Millisecond
)

// committed notes an applied entry, and how long its commit took.
func (g *gathering) committed(e *entry, took, now time.Duration) {
	if e.turns > 1 {
		g.answers, g.untilCallers = len(e.answers), now+min(took, longestCallerGathering)
		g.untilWorkers = now + min(workerGatheringFactor*took, longestWorkerGathering)
		g.until = now + min(took, longestGathering)
	}
}

// end returns the uptime at which the open entry may leave.
func (g *gathering) end(open *entry) time.Duration {
	end := g.until
	if open.turns < g.answers {
		end = g.untilCallers
	}
	if g.onWorkers > 0 {
		end = max(end, g.untilWorkers)
	}
	return end
}

// logHasRoom reports whether the log would take the open entry now.
func (b *base) logHasRoom() bool {
	return !b.state.open.empty() && len(b.inFlight) < b.cfg.Limits.InFlight
}

// mayPropose reports whether the open entry may leave.
func (b *base) mayPropose() bool { return b.logHasRoom() && b.uptime >= b.gathering.end(b.state.open) }

// untilGathered returns how long the open entry still collects turns, and false if something
// else keeps it.
func (b *base) untilGathered() (time.Duration, bool) {
	return b.gathering.end(b.state.open) - b.uptime, b.logHasRoom()
}
