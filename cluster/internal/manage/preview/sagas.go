package preview

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// sagaAbove reports whether a saga above a run may undo its work. That is also so if nobody can tell, because a run above
// does not answer, or has not got the history any more in which it has started its child.
func (from Source) sagaAbove(ctx context.Context, in api.Instance) bool {
	for range history.MaxDepth {
		if in.Parent == nil || in.Parent.Instance.IsEntity() {
			return false
		}
		parent, err := from.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: in.Ref.Hub, ID: in.Parent.Instance}})
		if err != nil || parent.OnWorker || parent.Execution != in.Parent.Execution {
			break
		}
		if hasSaga, err := from.HasSaga(ctx, parent.Ref); hasSaga || err != nil {
			break
		}
		in = parent
	}
	return true
}
