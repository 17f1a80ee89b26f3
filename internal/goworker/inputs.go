package goworker

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/executor"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

const (
	// keepInput is how long an input waits for its attempt, which may go to another worker.
	keepInput = 10 * time.Second
	// The inputs get a part of the memory for attempts, up to maxInputBytes.
	inputsPart, maxInputBytes = 8, 64 << 20
)

// inputs has the large inputs of the activities that the worker's episodes have just called, so that nodes need not
// send them back. If there are too many, the oldest go. It is safe for concurrent use.
type inputs struct {
	maxBytes int

	mu     sync.Mutex // guards the fields below
	byTask map[taskKey]*list.Element
	order  list.List // of *keptInput, the oldest first
	bytes  int
}

// taskKey names a call of an activity.
type taskKey struct {
	hub       history.TaskHub
	instance  history.InstanceID
	execution history.ExecutionID
	task      int32
}

type keptInput struct {
	key     taskKey
	payload history.Payload
	expiry  *time.Timer
}

func newInputs(budgetBytes int64) *inputs {
	return &inputs{maxBytes: int(min(budgetBytes, maxInputBytes)), byTask: make(map[taskKey]*list.Element)}
}

func (in *inputs) keep(key taskKey, payload history.Payload) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.remove(key); cap(payload) > in.maxBytes {
		return
	}
	for in.bytes+cap(payload) > in.maxBytes {
		in.remove(in.order.Front().Value.(*keptInput).key)
	}
	expiry := time.AfterFunc(keepInput, func() {
		in.mu.Lock()
		defer in.mu.Unlock()
		in.remove(key)
	})
	in.byTask[key], in.bytes = in.order.PushBack(&keptInput{key, payload, expiry}), in.bytes+cap(payload)
}

// take removes and returns the input of an attempt; nil if it is gone. That of a discarded episode may be another one.
func (in *inputs) take(id contract.AttemptID, want contract.Checksum) history.Payload {
	in.mu.Lock()
	payload := in.remove(taskKey{id.Hub, id.Instance, id.Execution, id.TaskID})
	in.mu.Unlock()
	if contract.ChecksumOf(payload) != want {
		return nil
	}
	return payload
}

// remove returns nil if there is no such input. Call with mu held.
func (in *inputs) remove(key taskKey) history.Payload {
	e := in.byTask[key]
	if e == nil {
		return nil
	}
	kept := in.order.Remove(e).(*keptInput)
	kept.expiry.Stop()
	delete(in.byTask, key)
	in.bytes -= cap(kept.payload)
	return kept.payload
}

// answerInput sends a note that must not get lost while its connection lasts.
func answerInput(conn *workerconn.Conn, note workerwire.Input) {
	if err := workerwire.Send(conn, workerwire.NoteInput, note); errors.Is(err, workerconn.ErrBusy) {
		time.AfterFunc(busyPause, func() { answerInput(conn, note) })
	} else if err != nil {
		conn.Close(err)
	}
}

// errOldCluster parks a run whose leader could not store what this worker decides.
var errOldCluster = contract.Because(contract.ErrNoLocal, fmt.Sprintf(
	"a Go worker of release %s needs format level %d; upgrade all nodes to 0.6 or later, and run \"reprise cluster upgrade\"", layout.Release, layout.OldestLevel))

// keepingInputs runs episodes, and keeps the inputs that they decide.
type keepingInputs struct {
	*executor.Orchestrators
	inputs *inputs
}

// Episode implements [steps.Orchestrators].
func (k keepingInputs) Episode(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	if req.FormatLevel < layout.OldestLevel {
		return history.Episode{}, errOldCluster
	}
	episode, err := k.Orchestrators.Episode(ctx, req)
	if err != nil {
		return episode, err
	}
	for _, e := range episode.Decided {
		if task, ok := e.Body.(*history.TaskScheduled); ok && len(task.Input) >= contract.NamedBytes {
			k.inputs.keep(taskKey{req.Key.Hub, req.Key.Instance, req.Key.Execution, e.ID}, task.Input)
		}
	}
	return episode, nil
}
