package httpapi

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

func (h *Handler) terminate(ctx context.Context, c *call) (answer, error) {
	req := api.TerminateRequest{Instance: c.ref, Reason: textPayload(c.reason()), Recurse: c.query.flag("recursive", true)}
	if c.query.err != nil {
		return answer{}, c.query.err
	}
	in, err := h.node.Runs().Status(ctx, api.StatusRequest{Instance: c.ref})
	if err != nil {
		return answer{}, err
	}
	// A request that has failed may have left children, so its repetition ends them before it is refused.
	if !in.Status.Ended() || in.Status == history.Terminated && req.Recurse {
		if err := h.node.Runs().Terminate(ctx, req); err != nil {
			return answer{}, err
		}
	}
	if in.Status.Ended() {
		return answer{}, endedError(in)
	}
	return accepted, nil
}

func (h *Handler) suspend(ctx context.Context, c *call) (answer, error) {
	req := api.SuspendRequest{Instance: c.ref, Reason: c.reason(), Recurse: c.query.flag("recursive", true)}
	if c.query.err != nil {
		return answer{}, c.query.err
	}
	if err := h.refuseEnded(ctx, c); err != nil {
		return answer{}, err
	}
	return accepted, h.node.Runs().Suspend(ctx, req)
}

func (h *Handler) resume(ctx context.Context, c *call) (answer, error) {
	if err := h.refuseEnded(ctx, c); err != nil {
		return answer{}, err
	}
	return accepted, h.node.Runs().Resume(ctx, api.ResumeRequest{Instance: c.ref, Reason: c.reason()})
}

func (c *call) reason() string { return c.query.text("reason") }

// refuseEnded returns [api.ErrEnded] if the instance has ended. It may still end before the change
// arrives; the leader then leaves it as it is.
func (h *Handler) refuseEnded(ctx context.Context, c *call, except ...history.Status) error {
	in, err := h.node.Runs().Status(ctx, api.StatusRequest{Instance: c.ref})
	if err == nil && in.Status.Ended() && !slices.Contains(except, in.Status) {
		return endedError(in)
	}
	return err
}

func endedError(in api.Instance) error {
	return fmt.Errorf("%w: it is %s", api.ErrEnded, in.Status)
}
