package httpapi

import (
	"context"
	"fmt"
	"net/http"

	"github.com/reprise-run/reprise/history"
)

// withdraw withdraws a release, or undoes that.
func (h *Handler) withdraw(ctx context.Context, c *call) (answer, error) {
	release, undo := c.path["release"], c.route.method == http.MethodDelete
	c.about.Change = fmt.Sprintf("undo=%t release=%q", undo, history.ReleaseName(release))
	return accepted, h.node.Hubs().WithdrawRelease(ctx, c.ref.Hub, release, undo)
}

// moveRuns withdraws a release, and lets others take its runs.
func (h *Handler) moveRuns(ctx context.Context, c *call) (answer, error) {
	c.about.Change = fmt.Sprintf("release=%q", history.ReleaseName(c.path["release"]))
	return accepted, h.node.Hubs().MoveRuns(ctx, c.ref.Hub, c.path["release"])
}
