package jobs

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// View describes a job to its callers.
type View struct {
	ID history.InstanceID
	Job
	Status    history.Status
	Created   time.Time
	Completed time.Time // zero: it has not ended
	Progress  Progress
	// Failure is why the job ended early; empty if it did not.
	Failure string
}

// tagHub is the tag of a job with the task hub that it changes.
const tagHub = "hub"

// OfHub selects the jobs of a task hub among all orchestrations in [Hub].
func OfHub(hub history.TaskHub) history.Filter {
	return history.Filter{Name: Orchestration.Name(), Tags: map[string]string{tagHub: string(hub)}}
}

// Belongs reports whether an orchestration in [Hub] is a job of a task hub.
func Belongs(in leader.Instance, hub history.TaskHub) bool { return in.Tags[tagHub] == string(hub) }

// Start returns the request that starts a job.
func Start(id history.InstanceID, execution history.ExecutionID, j Job, identity leader.RequestIdentity) (leader.StartRequest, error) {
	input, err := json.Marshal(State{Job: j})
	return leader.StartRequest{
		Instance: leader.InstanceRef{Hub: Hub, ID: id}, Execution: execution, Name: Orchestration.Name(), Input: input,
		Tags: map[string]string{tagHub: string(j.Hub)}, Identity: identity, RandomID: true,
	}, err
}

// Describe reads a job from its orchestration, which must have its payloads.
func Describe(in leader.Instance) (View, error) {
	var s State
	if err := json.Unmarshal(in.Input, &s); err != nil {
		return View{}, fmt.Errorf("read job %q: %w", in.Ref.ID, err)
	}
	v := View{ID: in.Ref.ID, Job: s.Job, Status: in.Status, Created: in.Created, Completed: in.Completed, Progress: s.Progress}
	progress := in.CustomStatus
	if in.Status == history.Completed {
		progress = in.Output
	}
	if progress != nil {
		if err := json.Unmarshal(progress, &v.Progress); err != nil {
			return View{}, fmt.Errorf("read the progress of job %q: %w", in.Ref.ID, err)
		}
	}
	if in.Status == history.Completed { // those that the job has not found any more are not in its lists
		v.Progress.Skipped = max(v.Progress.Skipped, v.Matched-v.Progress.Done-v.Progress.Failed)
	}
	if in.Failure != nil {
		v.Failure = in.Failure.Message
	}
	return v, nil
}
