package partition

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// Retention deletes each run by itself, so the chain from an orchestration to its descendants gets gaps. To let a purge
// bridge them, a run knows the top of its tree and the nearest orchestrations above its parent, and the index has a row
// for each of them. A child of the top has no such rows.

// maxAncestors bounds [Record].Ancestors, which begins with the top.
const maxAncestors = 4

// ancestorTerm uses the empty key like [parentTerm], and a value that is no ID.
func ancestorTerm(id history.InstanceID) term { return tagTerm("", "\x00"+string(id)) }

// ancestorsOfChild returns [Record].Ancestors for a child of the run.
func (r *Record) ancestorsOfChild() []history.InstanceID {
	if r.Parent == nil || r.Parent.Instance.IsEntity() {
		return nil
	}
	if slices.Contains(r.Ancestors, r.Parent.Instance) { // IDs that are used again can form a circle
		return r.Ancestors
	}
	all := append(slices.Clone(r.Ancestors), r.Parent.Instance)
	if len(all) > maxAncestors {
		all = slices.Delete(all, 1, 2)
	}
	return all
}

// InheritDescendants notes that the descendants of a replaced run belong to the tree of the new one.
func (r *Record) InheritDescendants(old *Record) {
	r.FirstCreated = cmp.Or(old.FirstCreated, old.Created)
}
