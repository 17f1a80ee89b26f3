package calls

import (
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/fields"
)

// Binding returns the input type of an orchestrator in a release, which may have left. A child whose input is not safe
// without that release waits until the returned time, and then asks again.
func (r *Router) Binding(work history.Work, release uint64) (input string, until time.Time, binds bool) {
	for _, c := range r.index.Load().codes {
		if c.id != release || c.Hub != "" && c.Hub != work.Hub || !c.binds(work.Name) {
			continue
		}
		input, binds = rollout.InputOf(c.Inputs, work), true
		end := c.gone.Add(awaited)
		if c.gone.IsZero() { // it stops, or is in preflight
			end = time.Now().Add(awaited)
		}
		if !c.final && !c.moved && end.After(until) {
			until = end
		}
	}
	return input, until, binds
}

// CheckChild notes if a release that has just taken over a child drops a field of its input. Under load it checks a sample.
func (r *Router) CheckChild(run rollout.Run, release uint64, input history.Payload) {
	got := r.index.Load().byID[release]
	if got == nil || got.Inputs.Checked {
		return
	}
	own := rollout.InputOf(got.Inputs, run.Work)
	ofCaller, _, _ := r.Binding(run.Work, run.Caller)
	d := local.Drop{Hub: run.Work.Hub, Kind: history.OrchestratorWork, Name: run.Work.Name, Release: got.Release, Example: run.Instance}
	r.check(d, &r.childChecks, own, func() fields.Value { return fields.Read(own) }, ofCaller, input)
}
