package leader

import (
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/partition"
)

// A turn notes its release by itself. This file notes the releases whose work leads to no turn.

// noteReleaseOfJob notes the release of an episode that is not recorded, such as one that has panicked.
func (b *base) noteReleaseOfJob(j *job) {
	if j.episode.Release != 0 {
		b.noteRanBy(j.instance, j.episode.ReleaseName)
	}
}

func (b *base) noteRanBy(in *loadedInstance, release string) {
	if in.record.Releases.RanBy(release) && !in.fresh {
		partition.WriteReleases(&b.state, in.addr, in.record)
	}
}

// noteReleaseOfResult notes the release of an attempt. One whose result is not wanted any more counts, too: it may
// have acted, or have been too slow.
func (l *loop) noteReleaseOfResult(in *loadedInstance, r *result) {
	if r.Release == "" || in.record == nil || in.fresh || l.freeze.Stage == freeze.Frozen {
		return
	}
	if a := in.attempts[r.Attempt.TaskID]; a != nil && a.id == r.Attempt {
		a.release = r.Release
	}
	if in.record.IsExecution(r.Attempt.Execution) && in.record.Releases.TouchedBy(r.Release) {
		partition.WriteReleases(&l.state, in.addr, in.record)
	}
}
