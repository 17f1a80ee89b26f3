package leader

import "time"

const (
	// leastSpacing keeps entries few. Each one costs all replicas processor time, however small it is.
	leastSpacing = 4 * time.Millisecond
	// farForSmall is how many times longer than the rest of a commit the round trip must be, before entries overlap that
	// could still grow. They keep the disks busy, so each commit then waits for the fsync of another.
	farForSmall = 8
	// maxPatience bounds [tempo.Patience], as a multiple of the least one.
	maxPatience = 10
)

// tempo derives the waits of a leader from how long its commits and episodes usually take.
type tempo struct {
	least              time.Duration // patience
	commit, roundTrip  time.Duration
	episode, deviation time.Duration
}

// newTempo returns a tempo that knows nothing yet. least is the shortest patience.
func newTempo(least time.Duration) tempo { return tempo{least: least} }

// Committed notes how long a commit took. roundTrip is the time of the network in it; 0 if that is not known.
func (t *tempo) Committed(took, roundTrip time.Duration) {
	if t.commit == 0 || took < t.commit {
		t.commit = took
	}
	t.commit += (took - t.commit) / 8
	t.roundTrip = roundTrip
}

// Spacing returns how soon an entry may follow one that is still in flight, and false if it must wait for that one.
//
// Apart from the round trip, a commit is work for disks, links and processors. Entries that came faster would only wait
// for these. If they do wait, commits take longer, and the spacing grows.
func (t *tempo) Spacing(full bool) (time.Duration, bool) {
	work := t.commit - t.roundTrip
	spacing := max(work, leastSpacing)
	return spacing, t.roundTrip >= spacing && (full || t.roundTrip >= farForSmall*work)
}

// EpisodeEnded notes how long an episode took, with the way to its host and back. Slow code says nothing about others.
func (t *tempo) EpisodeEnded(took time.Duration) {
	if took < maxPatience*t.least {
		t.deviation += ((took - t.episode).Abs() - t.deviation) / 16
		t.episode += (took - t.episode) / 16
	}
}

// Patience returns how long a message may wait in memory for its turn. That turn may have to wait for a commit, and
// then needs an episode. To store the message meanwhile would take it through the log twice.
func (t *tempo) Patience() time.Duration {
	return min(max(t.commit+t.episode+4*t.deviation, t.least), maxPatience*t.least)
}
