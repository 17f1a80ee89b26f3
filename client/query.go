package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/wire"
)

// Query sends a query to an orchestration and returns the answer. The handler sees the
// newest committed state and cannot change it. An orchestration that has ended still
// answers, if its history is not too long and a node has its code.
//
// If the handler returns an error, errors.Is and errors.As find it in the error of Query.
// A panic of the handler is a *reprise.PanicError. Other errors: see [Client.AskQuery].
//
// Right after a start or a continue-as-new, Query waits for the first turn. The error is [ErrNoHandler] if the code
// has not begun, or is parked.
func Query[In, Out any](ctx context.Context, c *Client, id history.InstanceID, q reprise.Query[In, Out], in In) (Out, error) {
	var none Out
	what := fmt.Sprintf("query %q of %q", q.Name(), id)
	payload, err := c.encode(in, "input of %s", what)
	if err != nil {
		return none, err
	}
	result, failure, err := c.AskQuery(ctx, id, q.Name(), payload)
	switch {
	case err != nil:
		return none, err
	case failure != nil:
		return none, fmt.Errorf("%s: %w", what, reprise.ErrorOf(c.config.codec, failure))
	}
	return reprise.DecodePayload[Out](codecs.Waiting(ctx, c.config.codec), "answer to "+what, result)
}

// AskQuery is like [Query], with a name and encoded values. The failure is what the handler
// returned. Errors: [ErrNotFound]; [ErrNoHandler] if the orchestration has no handler for
// the query, or has not begun; [ErrUnbound] if no node has its code; [ErrUnavailable] if its
// partition has no leader.
func (c *Client) AskQuery(ctx context.Context, id history.InstanceID, name string, in history.Payload) (history.Payload, *history.Failure, error) {
	req := &reprisev1.QueryInstanceRequest{InstanceId: string(id), Name: name, Input: wire.FromPayload(in)}
	what := c.reads(id, "query", "query %q of %q", name, id)
	what.info.Name = name
	what.long = true // the node may have to replay the history first, or wait for an episode
	m, err := ask(ctx, c, what, reprisev1.NewOrchestrationServiceClient, reprisev1.OrchestrationServiceClient.QueryInstance, req)
	if err != nil {
		return nil, nil, err
	}
	return wire.Payload(m.GetResult()), wire.Failure(m.GetFailure()), nil
}

// Stack returns the lines of source code at which an orchestration and its coroutines wait. It is a query that
// all Go code answers, so it changes nothing, and may need a replay. Errors: those of [Client.AskQuery]. It is
// [ErrNoHandler] for workers of other SDKs.
func (c *Client) Stack(ctx context.Context, id history.InstanceID) (stack history.Stack, _ error) {
	answer, failure, err := c.AskQuery(ctx, id, history.StackQuery, nil)
	switch {
	case errors.Is(err, ErrNoHandler):
		return stack, c.whyNoStack(ctx, id, err)
	case err != nil:
		return stack, err
	case failure != nil:
		return stack, fmt.Errorf("read the stack of %q: %w", id, reprise.ErrorOf(c.config.codec, failure))
	}
	if err := json.Unmarshal(answer, &stack); err != nil {
		return stack, fmt.Errorf("read the stack of %q: %w", id, err)
	}
	return stack, nil
}

// whyNoStack explains the refusal of [history.StackQuery].
func (c *Client) whyNoStack(ctx context.Context, id history.InstanceID, refusal error) error {
	switch in, err := c.Status(ctx, id); {
	case err != nil:
		return errors.Join(refusal, err)
	case in.OnWorker:
		return &callError{fmt.Sprintf("%q runs on a worker of another SDK, which cannot tell where it waits", id), ErrNoHandler}
	}
	return refusal
}
