package leader

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// outputs estimates how much payload the next job of a [turnQueue] decides. A job that decides more waits for
// memory in the middle of its code, and holds what it has decided meanwhile.
type outputs struct {
	known bool
	bytes int64 // the most of the last jobs; it fades
}

// guessedOutput is expected of code that has not returned yet.
const guessedOutput = 8 << 20

// note takes what a job has decided.
func (o *outputs) note(j *job) {
	bytes := len(j.batch.State)
	for _, decided := range [...][]history.Event{j.episode.Decided, j.batch.Decided} {
		for _, e := range decided {
			bytes += len(history.PayloadOf(e.Body))
		}
	}
	for _, p := range j.episode.Published {
		bytes += len(p.Value) + history.StreamItemOverhead
	}
	o.known, o.bytes = true, max(int64(bytes), o.bytes-o.bytes/8)
}

// reserve is [contract.EpisodeRequest].Reserve. Any goroutine may call it.
func (ep *episodes) reserve(j *job, bytes int) {
	j.time.reserves.Store(true)
	defer j.time.reserves.Store(false)
	budget := &ep.cfg.Memory
	j.claim.await(ep.ctx, needOf(budget, messageCopies*int64(bytes)), needOf(budget, messageCopies*guessedOutput), ep.cfg.Limits.Stuck)
}

// needFor returns the memory for a job of an instance, and for how long the job may keep it. A guess is only made
// for the second job at a time, so that a quiet name never waits. It expires soon, because the code may hang.
func (ml *memoryLines) needFor(in *loadedInstance, j *job, state int64) (need, time.Duration) {
	budget, patience := &ml.cfg.Memory, ml.cfg.Limits.Stuck
	q := ml.instances.runnable.queueOf(in.ref.Hub, in.record.Name)
	// The larger of the two counts: an output is often the input again, which the copies allow for.
	bytes := max(bytesForJob(j.messages, state), messageCopies*q.outputs.bytes)
	if guess := int64(messageCopies * guessedOutput); !q.outputs.known && q.running > 0 && bytes <= freeBytes {
		bytes, patience = guess, slowEpisode
	}
	return needOf(budget, bytes), patience
}
