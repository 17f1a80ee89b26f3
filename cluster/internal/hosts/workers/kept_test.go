package workers

import (
	"context"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

func TestOldestKeptExecutionMakesRoom(t *testing.T) {
	kept, third := newKeptExecutions(), make([]byte, 0, maxKeptBytes/3) // two fit, with what else they need
	for _, id := range []history.InstanceID{"a", "b", "a", "c"} {
		kept.put(&execution{key: contract.ExecutionKey{Instance: id}, past: third})
	}
	for id, want := range map[history.InstanceID]bool{"a": true, "b": false, "c": true} {
		if got := kept.take(contract.ExecutionKey{Instance: id}) != nil; got != want {
			t.Errorf("%s is kept: %v, want %v", id, got, want)
		}
	}
	if kept.bytes != 0 {
		t.Errorf("%d bytes are counted after all executions were taken", kept.bytes)
	}
}

func TestExecutionThatDoesNotFitEvictsNoOther(t *testing.T) {
	kept, small, large := newKeptExecutions(), contract.ExecutionKey{Instance: "small"}, contract.ExecutionKey{Instance: "large"}
	kept.limit = 1 << 20
	kept.put(newExecution(small, 1))
	kept.put(&execution{key: large, past: make([]byte, kept.limit)})
	if hasSmall, hasLarge := kept.take(small) != nil, kept.take(large) != nil; !hasSmall || hasLarge {
		t.Errorf("the small one is kept: %t; the large one: %t", hasSmall, hasLarge)
	}
}

func TestKeptExecutionsEndWithTheirEpoch(t *testing.T) {
	kept := newKeptExecutions()
	stays := map[contract.ExecutionKey]bool{{Partition: 1, Epoch: 7}: false, {Partition: 1, Epoch: 8}: true, {Partition: 2, Epoch: 7}: true}
	for key := range stays {
		kept.put(newExecution(key, 1))
	}
	kept.forgetEpoch(1, 7)
	for key, want := range stays {
		if got := kept.take(key) != nil; got != want {
			t.Errorf("%+v is kept: %v, want %v", key, got, want)
		}
	}
}

// A kept execution is ahead of its history if the leader has dropped the last episode.
func TestKeptExecutionMustMatchTheHistory(t *testing.T) {
	for recorded, want := range map[int64]bool{1: false, 2: true, 3: false} {
		e, kept := &Executor{kept: newKeptExecutions()}, newExecution(contract.ExecutionKey{Instance: "a"}, 2)
		e.kept.put(kept)
		x, err := e.load(t.Context(), &contract.EpisodeRequest{
			Key: kept.key, Episodes: recorded, History: func(context.Context) ([]history.Event, error) { return nil, nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		if used := x == kept; used != want {
			t.Errorf("with %d recorded episodes, an execution of 2 is used: %v, want %v", recorded, used, want)
		}
	}
}
