package history

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// RestartedRun is a run that a restart has replaced. Its children still belong to the tree of the instance.
type RestartedRun struct {
	First, Last ExecutionID
	Created     time.Time
}

// maxRestartedRuns bounds what an instance remembers.
const maxRestartedRuns = 8

// After returns the earlier runs, and then r. If they are too many, the oldest two become one.
func (r RestartedRun) After(earlier []RestartedRun) []RestartedRun {
	all := append(slices.Clone(earlier), r)
	if len(all) > maxRestartedRuns {
		all[0].Last = all[1].Last
		all = slices.Delete(all, 1, 2)
	}
	return all
}

func (r *RestartedRun) fields(c *pack.Codec) {
	c.Array(3)
	pack.Text(c, &r.First)
	pack.Text(c, &r.Last)
	c.Time(&r.Created)
}
