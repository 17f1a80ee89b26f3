package rollout

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// While one release declares a queue or tags for an orchestrator and another does not, the declaration wins: its release
// gets the turns in which a run may be set up. A canary gets only its share.

// declared returns the queue that a release declares for some work, and whether it declares a queue or tags.
func (h Host) declared(work history.Work) (queue string, declares bool) {
	if len(h.Inputs.Queues) == 0 {
		return "", false
	}
	name := work.Name
	if _, bound := h.Inputs.Orchestrators[name+"@"+work.Version]; bound {
		name += "@" + work.Version
	}
	queue, declares = h.Inputs.Queues[name]
	return queue, declares
}

// declarersOf splits the releases that take some work by whether they have a declaration for it. If any declares
// a queue, tags alone do not count.
func (x *Index) declarersOf(work history.Work) (declaring, others []Host) {
	present, _ := x.hostsFor(work, 0)
	if !slices.ContainsFunc(present, func(h Host) bool { return len(h.Inputs.Queues) > 0 }) && !x.canaryOf(work.Hub).IsSet() {
		return nil, present
	}
	if c := x.canaryOf(work.Hub); c.IsSet() {
		if _, rest := split(present, func(h Host) bool { return h.program == c.Release }); len(rest) > 0 {
			present = rest
		}
	}
	hasQueue := func(h Host) bool {
		queue, _ := h.declared(work)
		return queue != ""
	}
	if slices.ContainsFunc(present, hasQueue) {
		return split(present, hasQueue)
	}
	return split(present, func(h Host) bool {
		_, declares := h.declared(work)
		return declares
	})
}

// DeclaredQueue returns the queue that a release declares for an orchestrator, or "". If no release takes the work,
// present is false, and those count that have left a short while ago.
func (x *Index) DeclaredQueue(work history.Work) (queue string, present bool) {
	hosts, others := x.declarersOf(work)
	if present = len(hosts)+len(others) > 0; !present {
		_, hosts = x.hostsFor(work, crashPause)
		hosts = hosts[max(len(hosts)-1, 0):] // an earlier one was replaced
	}
	for _, h := range hosts {
		if declared, _ := h.declared(work); declared != "" && history.ValidateQueueName(declared) == nil {
			queue = declared
		}
	}
	return queue, present
}

// declarersFirst changes a route so that the releases without a declaration are asked only if no other code fits.
func (x *Index) declarersFirst(work history.Work, r *Route) *Route {
	declaring, others := x.declarersOf(work)
	switch {
	case len(declaring) == 0 || len(others) == 0:
		return r
	case r == nil:
		return &Route{First: ids(declaring), Last: ids(others)}
	}
	lacks := func(id uint64) bool { return slices.Contains(ids(others), id) }
	first := slices.DeleteFunc(slices.Concat(r.First, r.Second), lacks)
	if len(first) == 0 { // the run belongs to its release, or the others would drop a field
		return r
	}
	last := slices.DeleteFunc(slices.Concat(r.First, r.Second), func(id uint64) bool { return !lacks(id) })
	return &Route{First: first, Last: append(last, r.Last...), Rescue: r.Rescue}
}
