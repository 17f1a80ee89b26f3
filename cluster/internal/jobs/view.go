package jobs

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/actions"
)

// tagHub is the tag of a job with the task hub that it changes.
const tagHub = "hub"

// OfHub selects the jobs of a task hub among all orchestrations in [Hub].
func OfHub(hub history.TaskHub) history.Filter {
	return history.Filter{Name: Orchestration.Name(), Tags: map[string]string{tagHub: string(hub)}}
}

// Belongs reports whether an orchestration in [Hub] is a job of a task hub.
func Belongs(in api.Instance, hub history.TaskHub) bool { return in.Tags[tagHub] == string(hub) }

// Start returns the request that starts a job.
func Start(id history.InstanceID, execution history.ExecutionID, j Job, identity api.RequestIdentity) (api.StartRequest, error) {
	input, err := json.Marshal(State{Job: j})
	return api.StartRequest{
		Instance: api.InstanceRef{Hub: Hub, ID: id}, Execution: execution, Name: Orchestration.Name(), Input: input,
		Tags: map[string]string{tagHub: string(j.Hub)}, Identity: identity, RandomID: true,
	}, err
}

// Describe reads a job from its orchestration, which must have its payloads.
func Describe(in api.Instance) (api.Job, error) {
	var s State
	if err := json.Unmarshal(in.Input, &s); err != nil {
		return api.Job{}, fmt.Errorf("read job %q: %w", in.Ref.ID, err)
	}
	progress, p := in.CustomStatus, &s.Progress
	if in.Status == history.Completed {
		progress = in.Output
	}
	if progress != nil {
		if err := json.Unmarshal(progress, p); err != nil {
			return api.Job{}, fmt.Errorf("read the progress of job %q: %w", in.Ref.ID, err)
		}
	}
	j := api.Job{
		ID: string(in.Ref.ID), Filter: s.Job.Filter, Change: s.Job.Change, Caller: s.Job.Caller,
		Status: in.Status, Created: in.Created.UTC(), Completed: in.Completed.UTC(),
		Matched: s.Job.Matched, Done: p.Done, Below: p.Below, Skipped: p.Skipped, Failed: p.Failed, Failures: p.Failures, Plans: p.Plans,
	}
	for _, plan := range j.Plans {
		plan.UpdateObjections()
	}
	j.WithoutChildren = actions.Of(j.Action).Family && !j.Recursive
	if in.Status == history.Completed { // those that the job has not found any more are not in its lists
		j.Skipped = max(j.Skipped, j.Matched-j.Done-j.Failed)
	}
	if in.Status == history.Completed && j.Failed > 0 {
		j.Status = history.Failed
	}
	if in.Failure != nil {
		j.Error = cmp.Or(in.Failure.Message, in.Status.String())
	}
	return j, nil
}
