package executor

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
)

// locals returns the function that runs the local activities of an episode.
func (e *Orchestrators) locals(ctx context.Context, t *turn, kept *keptExecution, req contract.EpisodeRequest) engine.LocalRunner {
	return func(task engine.LocalTask) (history.Payload, *history.Failure, error) {
		if _, ok := e.registry.Activity(task.Name); !ok {
			return nil, nil, fmt.Errorf("%w: orchestrator %q calls the local activity %q, for which %s %s has no code",
				contract.ErrNoLocal, req.Name, task.Name, e.options.host(), e.options.Node)
		}
		if _, usesKey := e.useKeys.Load(task.Name); usesKey && task.Uncommitted || req.Tentative {
			return nil, nil, engine.ErrCommitFirst
		}
		defer func(began time.Time) {
			took := time.Since(began)
			kept.ran -= took // a replay does not run it
			task.NoteTime(took)
		}(time.Now())
		call := kept.local
		kept.local = nil
		if call == nil || !call.release() {
			call = e.activities.startLocal(ctx, localAttempt(req, task), task.Uncommitted)
		}
		t.local.Store(call)
		result, asks := call.await(ctx)
		t.local.Store(nil)
		if asks {
			e.useKeys.Store(task.Name, true)
			kept.local = call
			return nil, nil, engine.ErrCommitFirst
		}
		if ctx.Err() != nil {
			return nil, nil, ctx.Err() // the episode is discarded
		}
		if result.KeyRead {
			task.NoteKeyRead()
		}
		if f := result.Failure; f != nil && f.Type == history.FailureNoKey {
			why := reason.Read(reason.CodecFails, f.Message) // a failure has no other place for it
			return nil, nil, why.Mark(contract.Because(contract.ErrCodec, fmt.Sprintf("local activity %q: %s", task.Name, f.Message)))
		}
		// Only the leader, or the copy of the execution that has paused, can know that nothing has run since.
		mayRepeat := task.Announced && !kept.paused && !req.Untried || task.Interrupted
		if result.Failure != nil && (mayRepeat || call.attempt.runsOn()) {
			result.Failure = result.Failure.AsRunningOn()
		}
		if result.Pending {
			return nil, &history.Failure{Type: history.FailurePending, NonRetriable: true,
				Message: fmt.Sprintf("the local activity %q wants to be completed from outside the cluster; only activities that are not local can do that", task.Name)}, nil
		}
		if result.Failure != nil {
			failure := *result.Failure
			failure.MayHaveActed = failure.MayHaveActed || mayRepeat
			return nil, &failure, nil
		}
		if mayRepeat {
			task.NoteRepeat()
		}
		for _, s := range result.Written.Streams {
			for _, item := range s.Items {
				task.Publish(history.Published{Stream: s.Stream, Value: item})
			}
		}
		return result.Result, nil, nil
	}
}

func localAttempt(req contract.EpisodeRequest, task engine.LocalTask) contract.ActivityTask {
	key := req.Key
	return contract.ActivityTask{
		Attempt: contract.AttemptID{
			Partition: key.Partition, Hub: key.Hub, Instance: key.Instance, Execution: key.Execution,
			TaskID: task.ID, Fence: req.Fence,
		},
		Number: int(task.Attempt), Name: task.Name, Input: task.Input,
		Key: string(key.Hub) + "/" + string(key.Instance) + "/" + task.Key, Timeout: task.Timeout, Trace: task.Trace, Tags: task.Tags,
	}
}
