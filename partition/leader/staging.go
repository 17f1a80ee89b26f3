package leader

import (
	"slices"

	"github.com/reprise-run/reprise/partition"
)

// Entries are committed in order, so each waits for the values of those before it. A job therefore writes the long payloads
// of its turn to the replicas before it returns to the loop. Only its own instance waits for that.

// hasLongPayload reports whether the turn of a job may have something to stage.
func (ep *episodes) hasLongPayload(j *job) bool {
	return ep.cfg.Stage != nil && j.err == nil && j.queries == nil &&
		(slices.ContainsFunc(j.request.Arrived, partition.HasLongPayload) || slices.ContainsFunc(j.episode.Decided, partition.HasLongPayload))
}

// stage must not touch what belongs to the loop.
func (ep *episodes) stage(j *job) {
	j.sketches = make(partition.Sketches)
	for head, rests := range j.bases.LongRows(slices.Concat(j.request.Arrived, j.episode.Decided), j.sketches) {
		j.staged = append(j.staged, ep.cfg.Stage(ep.ctx, head, rests))
	}
}

// dropStaged drops what a job has staged, once the log has taken what it needs.
func (ep *episodes) dropStaged(j *job) {
	for _, drop := range j.staged {
		ep.whenCommitted(drop)
	}
}
