//go:build long

package sim

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// startedJob is the acknowledged start of an activity without an orchestrator.
type startedJob struct {
	ref   api.InstanceRef
	token uint64
}

func (c *client) startJob() {
	j := job{Token: c.rng.Uint64() >> 12, Fails: c.rng.IntN(3), Takes: time.Duration(c.rng.IntN(2000)) * time.Millisecond}
	if ref, ok := c.startIn("sim", "job-", work.Job().Name(), j); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.jobs = append(c.jobs, startedJob{ref, j.Token})
	}
}

// checkJobs checks that each job has completed with the result of its activity (G1).
func (l *workload) checkJobs() {
	c := l.client(0, 21)
	for _, j := range l.jobs {
		if l.enough() {
			return
		}
		if end, err := c.awaitEnd(j.ref); err != nil || end.Status != history.Completed || string(end.Output) != fmt.Sprint(resultOf(j.token)) {
			l.complain("G1: the job %s is %v with %s, want %d; %v, failure %+v", j.ref.ID, end.Status, end.Output, resultOf(j.token), err, end.Failure)
		}
	}
}
