package family

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/preview"
	"github.com/reprise-run/reprise/history"
)

// PreviewRestart returns the preview of a restart. It reads the histories of the tree until ctx ends. Unlike a
// [descent], it follows all that the last execution has started, and nothing else: that is what runs again.
func (ts *Trees) PreviewRestart(ctx context.Context, in api.Instance, newID bool) history.Preview {
	facts := preview.RestartFacts{NewID: newID}
	tree, pages := []history.InstanceID{in.Ref.ID}, 0
	for i := 0; i < len(tree); i++ {
		req := api.HistoryRequest{Instance: api.InstanceRef{Hub: in.Ref.Hub, ID: tree[i]}, Outline: true}
		acted, began := map[int32]onceTask{}, history.ExecutionID("")
		for more := true; more; more = req.FromEpisode != 0 {
			if pages++; pages > maxPreviewPages {
				facts.Incomplete = true
				break
			}
			page, err := ts.History(ctx, req)
			if err != nil {
				facts.Incomplete = true
				break
			}
			for _, e := range page.Events {
				noteAtMostOnce(acted, e)
				if b, ok := e.Body.(*history.ExecutionStarted); ok {
					began = b.ExecutionID
				}
				if b, ok := e.Body.(*history.SubOrchestrationInstanceCreated); ok && len(tree) <= maxPreviewPages && !slices.Contains(tree, b.Instance) {
					tree = append(tree, b.Instance)
				}
			}
			req.Execution, req.FromEpisode = page.Execution, page.NextEpisode
		}
		if i > 0 && !facts.Incomplete { // a child runs again from its first execution, and only the last one was read
			_, err := ts.Status(ctx, api.StatusRequest{Instance: req.Instance, Run: api.Run(cmp.Or(began, req.Execution))})
			facts.Incomplete = err != nil
		}
		for _, id := range slices.Sorted(maps.Keys(acted)) {
			facts.AtMostOnce = facts.AtMostOnce.With(acted[id].name)
		}
	}
	return preview.Restart(in, facts)
}

type onceTask struct {
	name     string
	canceled bool // then an error may only mean that the call was aborted
}

// noteAtMostOnce keeps the tasks with AtMostOnce, unless they have failed without an effect.
func noteAtMostOnce(acted map[int32]onceTask, e history.Event) {
	switch b := e.Body.(type) {
	case *history.TaskScheduled:
		if b.Options != nil && b.Options.AtMostOnce {
			acted[e.ID] = onceTask{name: b.Name}
		}
	case *history.TaskCancelRequested:
		if task, ok := acted[b.TaskID]; ok {
			acted[b.TaskID] = onceTask{task.name, true}
		}
	case *history.TaskFailed:
		if b.Failure.NotBegun() || !b.Failure.OutcomeUnclear() && !acted[b.TaskID].canceled {
			delete(acted, b.TaskID)
		}
	}
}
