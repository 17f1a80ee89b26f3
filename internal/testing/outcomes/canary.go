//go:build long

package outcomes

// attemptReleases checks that each attempt of a step or an undo had the release of the code that saw the step. A restart
// and a fork are new runs, which may get another one.
func (j judge) attemptReleases() {
	if !j.canary || overlap(j.repairs, features{Restart, Fork, ForkRedo}) {
		return
	}
	for _, q := range j.requests {
		if saw := j.runs[q.instance].seen[q.Path]; saw != nil && saw.Release != "" && saw.Release != q.release {
			j.complain(attemptStays, "request %d of %s ran on release %s, and its run on release %s", q.number, q.Path, q.release, saw.Release)
		}
	}
}
