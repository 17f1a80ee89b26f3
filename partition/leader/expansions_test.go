package leader

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/timeline"
)

// expansions counts the bytes of the payloads that a read makes whole.
type expansions struct {
	partition.Reader
	bytes int
}

func (x *expansions) Reserve(bytes int) (partition.Reader, error) {
	x.bytes += bytes
	return x.Reader, nil
}

func TestLinesReadOnlyThePayloadsThatTheyShow(t *testing.T) {
	const size = 10_000
	n := newSmallNode(t, "a")
	for range 10 {
		n.must(n.raise("a", "data", size))
	}
	n.loop.readers.ctx = t.Context()
	addr := partition.NewAddress(n.loop.cfg.Partition, ref("a").Hub, "a")
	rec, err := partition.ReadRecord(&n.loop.state, addr)
	n.must(err)
	for q, lines := range map[timeline.LineQuery]int{{From: timeline.LastPage, Limit: 2}: 2, {Failures: true}: 0, {Match: "child"}: 0} {
		state := &expansions{Reader: &n.loop.state}
		page, err := executionReader{&n.loop.readers, state, addr, rec}.lines(t.Context(), q)
		if n.must(err); len(page.Lines) != lines || state.bytes != lines*size {
			t.Errorf("%+v: %d lines have read %d bytes, want %d and %d", q, len(page.Lines), state.bytes, lines, lines*size)
		}
	}
}

// echoAndFail is an executor whose code passes its first event on twice, and fails.
type echoAndFail struct{ fakeExecutor }

func (*echoAndFail) Episode(_ context.Context, req contract.EpisodeRequest) (episode history.Episode, err error) {
	for _, e := range req.Arrived {
		if raised, ok := e.Body.(*history.EventRaised); ok {
			episode.Decided = []history.Event{
				{ID: 0, Body: &history.LocalTaskRun{Name: "echo", Attempt: 1, Result: raised.Input}},
				{ID: 1, Body: &history.LocalTaskRun{Name: "echo", Attempt: 1, Result: raised.Input}},
				{ID: 2, Body: &history.ExecutionCompleted{Status: history.Failed, Failure: &history.Failure{Message: "broken"}}},
			}
		}
	}
	return episode, nil
}

// The stored history fits into the memory, but its whole payloads do not.
func TestRewindIsRefusedIfItsPayloadsExceedTheMemory(t *testing.T) {
	const size = 1 << 20
	n := newSmallNode(t)
	n.loop.cfg.Executor = &echoAndFail{}
	n.settle(n.start("a", "echo"))
	n.must(n.raise("a", "data", size))

	small := memory.NewPool(2 * size)
	n.loop.cfg.Memory.Replays, n.loop.cfg.Memory.Executions = small, 0
	if err := n.do("a", &rewindCommand{}); !errors.Is(err, api.ErrNotRewindable) || !strings.Contains(err.Error(), "that it needs again") {
		t.Fatalf("the rewind has ended with %v", err)
	}
	n.expect("state", n.state("a"), history.Failed.String())
	n.expect("memory in use", small.Used(), int64(0))

	n.loop.cfg.Memory = n.budget
	n.must(n.do("a", &rewindCommand{}))
}
