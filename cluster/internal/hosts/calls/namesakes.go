package calls

import "github.com/reprise-run/reprise/cluster/internal/hosts/rollout"

// warnOfNamesakes logs once for each release whose hosts disagree about a type. These are two builds with one name, and
// nothing keeps the fields of one from the other. Call with indexing held.
func (r *Router) warnOfNamesakes(hosts []Host) {
	first, warned := map[uint64]*Host{}, map[uint64]bool{}
	for i, h := range hosts {
		id := rollout.ReleaseID(h.Code)
		if first[id] == nil {
			first[id] = &hosts[i]
		} else if name, differs := h.otherType(first[id]); differs && h.Hub == first[id].Hub && !warned[id] {
			if warned[id] = true; !r.namesakes[id] {
				r.cfg.Log.Warn("two builds of your code have one release name, so fields can be lost; give each build a name of its own",
					"release", h.Release, "type_of", name)
			}
		}
	}
	r.namesakes = warned
}

// otherType returns a name for whose input the hosts have different types.
func (h *Host) otherType(other *Host) (name string, differs bool) {
	for _, pair := range [...][2]map[string]string{
		{h.Inputs.Activities, other.Inputs.Activities},
		{h.Inputs.Orchestrators, other.Inputs.Orchestrators},
		{h.Inputs.Messages, other.Inputs.Messages},
	} {
		for name, own := range pair[0] {
			if theirs, known := pair[1][name]; known && theirs != own {
				return name, true
			}
		}
	}
	return "", false
}
