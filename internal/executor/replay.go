package executor

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/memory"
)

// replay replays the recorded episodes in a new execution, page by page if it can.
func (e *Orchestrators) replay(ctx context.Context, kept *keptExecution, req *contract.EpisodeRequest) error {
	if req.Episodes == 0 {
		return nil
	}
	kept.code.SetNewFields(req.NewFields)
	var err error
	if req.Pages != nil {
		err = e.replayPages(ctx, kept, req)
	} else {
		err = e.replayWhole(ctx, kept, req)
	}
	if err == nil {
		kept.episodes = req.Episodes
	}
	return err
}

func (e *Orchestrators) replayPages(ctx context.Context, kept *keptExecution, req *contract.EpisodeRequest) error {
	growth, begun := memory.Replay{Heap: e.heap}, false
	return req.Pages(ctx, func(page []history.Event) error {
		if !begun { // a request that must wait for memory gets no page
			begun = true
			e.misses.Add(1)
		}
		if err := e.checkKeys(page); err != nil {
			return err
		}
		if err := kept.code.Replay(page); err != nil {
			return err
		}
		if !growth.Fits(kept.note(page)) {
			return fmt.Errorf("%w: its variables and the events that it has not received take more than %d MiB", contract.ErrNoMemory, e.heap.Largest()>>20)
		}
		return nil
	})
}

func (e *Orchestrators) replayWhole(ctx context.Context, kept *keptExecution, req *contract.EpisodeRequest) error {
	e.misses.Add(1)
	past, err := req.History(ctx)
	if err != nil {
		return fmt.Errorf("read the history of instance %q: %w", req.Key.Instance, err)
	}
	if err := e.checkKeys(past); err != nil {
		return err
	}
	e.heap.Received(kept.note(past))
	return kept.code.Replay(past)
}

// note notes events that the code has seen or decided, and returns by how much its variables may have grown.
func (k *keptExecution) note(events []history.Event) int64 {
	before := k.mayHold()
	for _, e := range events {
		n := int64(len(history.PayloadOf(e.Body))) + int64(e.Omitted)
		if !e.IsSent() {
			k.received += n
		} else {
			k.largestSent = max(k.largestSent, n)
		}
	}
	k.held = k.code.HeldBytes()
	return k.mayHold() - before
}

// mayHold returns how much payload the code may have in its variables: all that it got, and what it has made for a
// decision. The sum of its decisions would say too much, because code often sends the same data again and again.
// Its sagas may also hold recorded inputs.
func (k *keptExecution) mayHold() int64 { return k.received + k.largestSent + k.held }
