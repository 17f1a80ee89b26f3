package steps

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// Orchestrators is leader.Executor. It must heed [contract.EpisodeRequest].Marks.
type Orchestrators interface {
	Episode(context.Context, contract.EpisodeRequest) (history.Episode, error)
	Query(context.Context, contract.Inquiry) (contract.QueryAnswer, error)
	Forget(contract.ExecutionKey)
	ForgetEpoch(partition uint32, epoch uint64)
}

// Entities is leader.EntityExecutor.
type Entities interface {
	Operations(context.Context, contract.EntityRequest) (history.Batch, error)
}

// Host runs steps for leaders in other processes. It is safe for concurrent use.
type Host struct {
	// ResultOf returns the result of an attempt that has run in this process; nil if it is gone. It may be nil.
	ResultOf func(contract.AttemptID) history.Payload

	orchestrators Orchestrators
	entities      Entities
	marks         atomic.Uint64 // the last one
	transfers     transfers

	mu     sync.Mutex        // guards epochs
	epochs map[uint32]uint64 // of the last request, by partition
}

// NewHost returns a host for some code.
func NewHost(orchestrators Orchestrators, entities Entities) *Host {
	h := &Host{orchestrators: orchestrators, entities: entities, epochs: make(map[uint32]uint64)}
	h.transfers.byID = make(map[uint64]*transfer)
	h.marks.Store(rand.Uint64() >> 1) // an earlier process of this node must not have had the same ones
	return h
}

// Serve is a [Call]. It returns when the code yields, however long that takes.
func (h *Host) Serve(ctx context.Context, method string, body []byte) ([]byte, error) {
	switch method {
	case MethodEpisode:
		return answer(ctx, body, h.episode)
	case MethodQuery:
		return answer(ctx, body, h.query)
	case MethodOperations:
		return answer(ctx, body, h.operations)
	case MethodPiece:
		return answer(ctx, body, h.transfers.deliver)
	case MethodForget:
		return answer(ctx, body, h.forget)
	case MethodPing:
		return nil, nil
	}
	return nil, fmt.Errorf("a host has no method %q", method)
}

func (h *Host) episode(ctx context.Context, r *Request) (Answer, error) {
	arrived, err := history.DecodeEvents(r.Arrived)
	if err != nil {
		return Answer{}, fmt.Errorf("decode arrived events: %w", err)
	}
	if complete, err := h.putResults(arrived, r.Sent); !complete {
		return Answer{LacksSent: true}, err
	}
	req, end := h.begin(ctx, r)
	defer end()
	req.Arrived, req.Fence, req.TooLarge, req.FormatLevel = arrived, r.Fence, r.TooLarge, r.Level
	req.Overrun, req.Guarded = r.Overrun, r.Guarded
	episode, err := h.orchestrators.Episode(ctx, req)
	if errors.Is(err, contract.ErrUnbound) {
		return Answer{Unbound: unboundOf(err)}, nil
	}
	if err != nil {
		return refusal(err)
	}
	b := history.EncodeEpisode(episode)
	if len(b) > MaxAnswerBytes {
		return Answer{TooLong: len(b), Carries: len(episode.Carried)+len(episode.CarriedUpdates) > 0}, nil
	}
	return Answer{Mark: Mark(req.Marks.Next), Episode: b}, nil
}

func (h *Host) query(ctx context.Context, r *Request) (Answer, error) {
	req, end := h.begin(ctx, r)
	defer end()
	req.Marks.Next = req.Marks.Expected // a query changes nothing, and its caller may give up
	a, err := h.orchestrators.Query(ctx, contract.Inquiry{Execution: req, Query: r.Query, Input: r.Input})
	if err != nil {
		return refusal(err)
	}
	return Answer{Mark: Mark(req.Marks.Next), Query: &a}, nil
}

// begin returns what episodes and queries have in common, and a function to call after the step.
func (h *Host) begin(ctx context.Context, r *Request) (_ contract.EpisodeRequest, end func()) {
	h.noteEpoch(r.Key)
	past, mark := &receiver{ctx: ctx, inline: r.Past}, h.marks.Add(1)
	req := contract.EpisodeRequest{
		Key: r.Key, Name: r.Name, Version: r.Version, Episodes: r.Episodes, History: past.whole, Pages: past.pages, NewFields: r.NewFields,
		Marks: contract.Marks{Expected: uint64(r.Mark), Next: mark}, LetFail: r.LetFail, Untried: r.Untried, NeedsVersion: r.NeedsVersion,
		NeedsSetup: r.NeedsSetup, OnlyCheck: r.OnlyCheck,
	}
	if r.Mark == 0 {
		req.Marks.Expected = mark // which no copy has
	}
	if r.Rewound {
		req.Kept = past.keptDecisions
	}
	if r.Transfer == 0 {
		return req, func() {}
	}
	t, leave := h.transfers.join(r.Transfer)
	past.pieces = t.pieces
	return req, leave
}

// noteEpoch drops the executions of a partition when another leader calls, because the last one may have died.
// A lower epoch counts, too: a worker may outlive its cluster.
func (h *Host) noteEpoch(key contract.ExecutionKey) {
	h.mu.Lock()
	last, known := h.epochs[key.Partition]
	h.epochs[key.Partition] = key.Epoch
	h.mu.Unlock()
	if known && last != key.Epoch {
		h.orchestrators.ForgetEpoch(key.Partition, last)
	}
}

// refusal returns the answer for an error that has one.
func refusal(err error) (Answer, error) {
	if unfit, ok := errors.AsType[*history.NondeterminismError](err); ok {
		return Answer{Unfit: unfit}, nil
	}
	if errors.Is(err, errLacks) {
		return Answer{Lacks: true}, nil
	}
	return Answer{}, err
}

func (h *Host) forget(_ context.Context, r *forgetRequest) (struct{}, error) {
	for _, key := range r.Keys {
		h.orchestrators.Forget(key)
	}
	return struct{}{}, nil
}
