package client

import (
	"context"
	"fmt"

	"google.golang.org/grpc"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// CompleteActivity completes an activity that finishes outside the cluster; see
// [reprise.AttemptInfo.Token] for the token. It returns when the result is committed. The
// error is [ErrStale] if the activity has finished, or has a newer attempt.
func CompleteActivity[T any](ctx context.Context, c *Client, token string, result T) error {
	ctx = noteRaw[T](ctx)
	payload, err := c.encode(result, "result of an activity")
	if err != nil {
		return err
	}
	return c.CompleteActivity(ctx, token, payload)
}

// FailActivity fails an attempt of an activity that finishes outside the cluster. The error counts as an
// answer, like one of [reprise.NewError], so it is not retried by default. Errors: see [CompleteActivity].
func FailActivity(ctx context.Context, c *Client, token string, failure error) error {
	if failure == nil {
		return fmt.Errorf("fail an activity: %w: the error is nil", ErrInvalid)
	}
	return c.FailActivity(ctx, token, reprise.FailureOf(c.config.codec, failure))
}

// HeartbeatActivity reports that an attempt outside the cluster is alive, and saves its
// progress for the next attempt; see [reprise.Heartbeat]. It returns when the progress is
// committed. Errors: see [CompleteActivity].
func HeartbeatActivity[T any](ctx context.Context, c *Client, token string, progress T) error {
	ctx = noteRaw[T](ctx)
	payload, err := c.encode(progress, "progress of an activity")
	if err != nil {
		return err
	}
	return c.HeartbeatActivity(ctx, token, payload)
}

// CompleteActivity is like the function [CompleteActivity], with an encoded result.
func (c *Client) CompleteActivity(ctx context.Context, token string, result history.Payload) error {
	req := &reprisev1.CompleteActivityRequest{Token: token, Result: wire.FromPayload(result)}
	return byToken(ctx, c, "complete", token, true, reprisev1.ActivityServiceClient.CompleteActivity, req)
}

// FailActivity is like the function [FailActivity], with an encoded failure.
func (c *Client) FailActivity(ctx context.Context, token string, failure *history.Failure) error {
	req := &reprisev1.FailActivityRequest{Token: token, Failure: wire.FromFailure(failure)}
	return byToken(ctx, c, "fail", token, true, reprisev1.ActivityServiceClient.FailActivity, req)
}

// HeartbeatActivity is like the function [HeartbeatActivity], with encoded progress. Nil
// keeps the progress that was saved before.
func (c *Client) HeartbeatActivity(ctx context.Context, token string, progress history.Payload) error {
	req := &reprisev1.HeartbeatActivityRequest{Token: token, Progress: wire.FromPayload(progress)}
	return byToken(ctx, c, "heartbeat", token, false, reprisev1.ActivityServiceClient.HeartbeatActivity, req)
}

// byToken makes a call about the attempt that a token names.
func byToken[Request, Answer any](
	ctx context.Context, c *Client, operation, token string, identity bool,
	method func(reprisev1.ActivityServiceClient, context.Context, *Request, ...grpc.CallOption) (*Answer, error), req *Request,
) error {
	t, err := history.ParseAttemptToken(token)
	if err != nil {
		return fmt.Errorf("%s an activity: %w: %w", operation, ErrInvalid, err)
	}
	what := c.reads(t.Instance, operation, "%s activity %d of %q", operation, t.TaskID, t.Instance)
	what.identity, what.slot, what.info.TaskHub = identity, history.SlotOf(t.Hub, t.Instance), t.Hub
	_, err = ask(ctx, c, what, reprisev1.NewActivityServiceClient, method, req)
	return err
}
