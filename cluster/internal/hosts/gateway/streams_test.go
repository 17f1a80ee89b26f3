package gateway

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/workerwire"
	"github.com/reprise-run/reprise/partition"
)

func oneStream(s history.StreamWrite) history.Written {
	return history.Written{Streams: []history.StreamWrite{s}}
}

func TestWritesOfAWorkerAreItsOwnAndBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, task := leaseGateway(t), leaseTask(1, "a", 1)
		var waiting []func([]contract.WriteVerdict)
		g.cfg.Write = func(_ []contract.Writes, done func([]contract.WriteVerdict)) { waiting = append(waiting, done) }
		owner := connectLeaseWorker(t, g, "h", "owner")
		g.Take(task, Hooks{Ended: func(contract.ActivityResult, <-chan struct{}) {}}, "n1", nil)
		other := connectLeaseWorker(t, g, "h", "other")
		note := []contract.Writes{{Attempt: task.Attempt, Written: oneStream(history.StreamWrite{Stream: "s", Items: []history.Payload{make([]byte, history.MaxStreamItemBytes)}})}}

		if other.say(workerwire.NoteWrite, note); len(waiting) > 0 || !slices.Contains(other.heard, workerwire.NoteWritten) {
			t.Errorf("%d writes of another worker were passed on, and it heard %v", len(waiting), other.heard)
		}
		for range 40 {
			owner.say(workerwire.NoteWrite, note)
		}
		if len(waiting) == 0 || len(waiting)*history.MaxStreamItemBytes > maxWritingOfLink {
			t.Errorf("%d writes are on their way", len(waiting))
		}
		for _, done := range waiting {
			done([]contract.WriteVerdict{contract.WriteStored})
		}
		if synctest.Wait(); g.writing != 0 || len(owner.heard) != 1+40 {
			t.Errorf("%d bytes still count, and the worker heard %d notes", g.writing, len(owner.heard))
		}
	})
}

func TestInvalidWritesEndTheLink(t *testing.T) {
	large := make(history.Payload, history.MaxStreamItemBytes)
	for name, w := range map[string]history.Written{
		"no name":        oneStream(history.StreamWrite{}),
		"negative":       oneStream(history.StreamWrite{Stream: "s", First: -1}),
		"keeps too many": oneStream(history.StreamWrite{Stream: "s", Keep: 1}),
		"large item":     oneStream(history.StreamWrite{Stream: "s", Items: []history.Payload{append(large, 0)}}),
		"large batch":    oneStream(history.StreamWrite{Stream: "s", Items: []history.Payload{large, large, large}}),
		"twice":          {Streams: []history.StreamWrite{{Stream: "s"}, {Stream: "s"}}},
		"large progress": {Progress: large},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := leaseGateway(t)
			writes, ends := connectLeaseWorker(t, g, "h", "writes"), connectLeaseWorker(t, g, "h", "ends")
			writes.say(workerwire.NoteWrite, []contract.Writes{{Written: w}})
			ends.say(workerwire.NoteEnded, workerwire.Ended{Result: contract.ActivityResult{Written: w}})
			if a, b := <-writes.ended, <-ends.ended; !errors.Is(a, api.ErrInvalid) || !errors.Is(b, api.ErrInvalid) {
				t.Errorf("%s: %v; in a result: %v", name, a, b)
			}
		})
	}
	for _, p := range []history.Published{{}, {Stream: "s", Value: append(large, 0)}} {
		if err := CheckEpisode(&history.Episode{Published: []history.Published{p}}, time.Time{}); !errors.Is(err, partition.ErrUnsupported) {
			t.Errorf("%d bytes published to %q: %v", len(p.Value), p.Stream, err)
		}
	}
}
