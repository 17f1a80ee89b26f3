package family

import (
	"context"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
)

// Bounds of [Trees.ToCheckBelow].
const (
	toCheckPatience = time.Second
	maxAncestors    = 200
)

// ToCheckBelow returns descendants of an ended run that have steps to check. Such runs are few and have an index, so it
// goes up from them. It is a hint: it leaves out what it cannot read within its bounds. inBatch stands for the parts of
// batches.
func (ts *Trees) ToCheckBelow(ctx context.Context, ref api.InstanceRef) (found []history.InstanceID, inBatch bool) {
	ctx, cancel := context.WithTimeout(ctx, toCheckPatience)
	defer cancel()
	root, err := ts.Status(ctx, api.StatusRequest{Instance: ref})
	if err != nil {
		return nil, false
	}
	life := history.Period{From: root.Created.Add(-childClockLag), To: root.Completed.Add(childClockLag)}
	page, err := ts.List(ctx, ref.Hub, history.Filter{WaitsFor: history.WaitsForCheck.String(), Created: life}, "")
	if err != nil {
		return nil, false
	}
	inTree := map[history.InstanceID]bool{ref.ID: true}
	var leadsToRoot func(*history.ParentInstance) bool
	leadsToRoot = func(p *history.ParentInstance) bool {
		if p == nil || p.Instance.IsEntity() {
			return false
		}
		if _, known := inTree[p.Instance]; !known && len(inTree) < maxAncestors {
			inTree[p.Instance] = false // IDs that are used again can form a circle
			in, err := ts.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: ref.Hub, ID: p.Instance}})
			inTree[p.Instance] = err == nil && leadsToRoot(in.Parent)
		}
		return inTree[p.Instance]
	}
	for _, in := range page.Instances {
		switch {
		case in.Ref == ref || !leadsToRoot(in.Parent):
		case builtin.IsPart(in.Name):
			inBatch = true
		default:
			found = append(found, in.Ref.ID)
		}
	}
	return found, inBatch
}
