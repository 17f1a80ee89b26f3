package steps

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
)

// OperationsRequest is an EntityRequest.
type OperationsRequest struct {
	Key        contract.ExecutionKey
	Name       string
	State      history.Payload
	Operations []byte
	Now        time.Time
	NextID     int32
	Full       []history.InstanceID `msgpack:"Crowded,omitempty"`
	Fit        history.Fit          `msgpack:",omitempty"`
	// OlderFit replaces Fit for a host that must not drop fields. Fit is FitBest then.
	OlderFit    history.Fit `msgpack:",omitempty"`
	ParksPanics bool        `msgpack:",omitempty"`
	// MayFollow and Reasons are always set. Only hosts of release 0.6 read them.
	MayFollow bool `msgpack:",omitempty"`
	Reasons   bool `msgpack:",omitempty"`
}

// OperationsAnswer is a Batch. The results are events: each operation completed or
// failed.
type OperationsAnswer struct {
	Results []byte
	State   history.Payload
	Decided []byte

	KeepsWriter bool `msgpack:",omitempty"`
	KeepsEvents bool `msgpack:",omitempty"`
	// Unfit is the kind of a [history.UnfitError]; 0: there is none. Its failure is the only result.
	Unfit history.UnfitKind `msgpack:",omitempty"`
	// Why is that of the same error.
	Why *reason.Reason `msgpack:",omitempty"`
	// Unbound replaces all other fields.
	Unbound *unbound `msgpack:",omitempty"`
}

// Operations runs operations on a host.
func Operations(ctx context.Context, call Call, req *contract.EntityRequest) (history.Batch, error) {
	r := &OperationsRequest{
		Key: req.Key, Name: req.Name, State: req.State, Operations: history.EncodeEvents(req.Operations), Now: req.Now, NextID: req.NextID, Full: req.Full,
		Fit: req.Fit, ParksPanics: req.ParksPanics, MayFollow: true, Reasons: true,
	}
	if req.Older {
		r.Fit, r.OlderFit = history.FitBest, req.Fit
	}
	a, err := ask[OperationsAnswer](ctx, call, MethodOperations, r)
	if err != nil {
		return history.Batch{}, withReadReason(err)
	}
	if a.Unbound != nil {
		return history.Batch{}, a.Unbound.err()
	}
	batch, err := a.batch()
	switch {
	case err != nil:
		return history.Batch{}, err
	case a.Unfit == 0:
		return batch, nil
	case a.Unfit > history.UnfitSecondChoice || a.Why == nil || len(batch.Results) != 1 || batch.Results[0].Failure == nil:
		return history.Batch{}, errors.New("the host does not say why its code does not fit")
	}
	return history.Batch{}, &history.UnfitError{Kind: a.Unfit, Failure: batch.Results[0].Failure, Why: boundedReason(*a.Why)}
}

func (h *Host) operations(ctx context.Context, r *OperationsRequest) (a OperationsAnswer, err error) {
	asked, err := history.DecodeEvents(r.Operations)
	if err != nil {
		return a, fmt.Errorf("decode operations: %w", err)
	}
	batch, err := h.entities.Operations(ctx, contract.EntityRequest{
		Key: r.Key, Name: r.Name, State: r.State, Operations: asked, Now: r.Now.UTC(), NextID: r.NextID, Full: r.Full,
		Fit: cmp.Or(r.OlderFit, r.Fit), Older: r.OlderFit != 0, ParksPanics: r.ParksPanics,
	})
	switch unfit, ok := errors.AsType[*history.UnfitError](err); {
	case ok:
		a = answerOf(history.Batch{Results: []history.OperationResult{{Failure: unfit.Failure}}})
		a.Unfit, a.Why = unfit.Kind, &unfit.Why
	case errors.Is(err, contract.ErrUnbound):
		a.Unbound = unboundOf(err)
	case err != nil:
		return a, err
	default:
		a = answerOf(batch)
	}
	return a, nil
}

// These notes carry [history.OperationResult].Changed and ReadOnly. Nodes of release 0.6 ignore them.
var changedNote, readOnlyNote = history.Note{Changed: true}.Extra(), history.Note{ReadOnly: true}.Extra()

func answerOf(b history.Batch) OperationsAnswer {
	results := make([]history.Event, len(b.Results))
	for i, r := range b.Results {
		results[i] = history.Event{ID: history.NoID, Body: &history.EntityOperationCompleted{Result: r.Result}}
		if r.Failure != nil {
			results[i].Body = &history.EntityOperationFailed{Failure: r.Failure}
		} else if r.Changed {
			results[i].Extra = changedNote
		} else if r.ReadOnly {
			results[i].Extra = readOnlyNote
		}
	}
	return OperationsAnswer{Results: history.EncodeEvents(results), State: b.State, Decided: history.EncodeEvents(b.Decided), KeepsWriter: b.KeepsWriter, KeepsEvents: b.KeepsEvents}
}

func (a OperationsAnswer) batch() (history.Batch, error) {
	results, err := history.DecodeEvents(a.Results)
	if err != nil {
		return history.Batch{}, fmt.Errorf("decode results of operations: %w", err)
	}
	decided, err := history.DecodeEvents(a.Decided)
	if err != nil {
		return history.Batch{}, fmt.Errorf("decode what operations sent: %w", err)
	}
	b := history.Batch{State: a.State, Decided: decided, KeepsWriter: a.KeepsWriter, KeepsEvents: a.KeepsEvents}
	for _, e := range results {
		switch r := e.Body.(type) {
		case *history.EntityOperationCompleted:
			b.Results = append(b.Results, history.OperationResult{Result: r.Result, Changed: bytes.Equal(e.Extra, changedNote), ReadOnly: bytes.Equal(e.Extra, readOnlyNote)})
		case *history.EntityOperationFailed:
			b.Results = append(b.Results, history.OperationResult{Failure: r.Failure})
		default:
			return history.Batch{}, fmt.Errorf("%s is not the result of an operation", history.Describe(e))
		}
	}
	return b, nil
}
