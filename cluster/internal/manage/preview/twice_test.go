package preview

import (
	"context"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// The same command is sent twice at once, and the other one rewinds the tree while this one searches for its point.
func TestPlanBelongsToTheExecutionThatWasChecked(t *testing.T) {
	tree := func(e history.ExecutionID) map[history.InstanceID]api.Forecast {
		root, child := failed("root", history.Plan{Point: history.PointMissing}, "child"), failed("child", history.Plan{Point: history.PointChosen})
		root.Rewind.AllChildren, child.Instance.Parent = root.Rewind.Children, &history.ParentInstance{Instance: "root"}
		root.Instance.Execution, child.Instance.Execution = e, e
		return map[history.InstanceID]api.Forecast{"root": root, "child": child}
	}
	before, after := tree("before"), tree("after")
	for _, named := range []history.InstanceID{"root", "child"} {
		p, err := Rewind(t.Context(), before[named], "", &history.Guard{From: "ask", WithParents: named == "child"}, Source{
			Forecast: func(_ context.Context, req api.ForecastRequest) (api.Forecast, error) {
				return after[req.Instance.ID], nil
			},
			Status: func(_ context.Context, req api.StatusRequest) (api.Instance, error) {
				return after[req.Instance.ID].Instance, nil
			},
			Displacement: func(context.Context, api.Instance, history.QueueAge) (string, error) { return "", nil },
		})
		if err != nil || len(p.Found.Below) != 1 {
			t.Fatalf("%s: got %+v, %v", named, p.Found, err)
		}
		// Leaders refuse a point in another execution.
		if got := map[history.InstanceID]history.ExecutionID{"root": p.Found.Execution, "child": p.Found.Below[0].Execution}[named]; got != "before" {
			t.Errorf("the point of %s is in the execution %q", named, got)
		}
	}
}
