package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
	"github.com/reprise-run/reprise/internal/rewindways"
)

func (h *Handler) rewind(ctx context.Context, c *call) (answer, error) {
	change, err := c.rewindChange()
	if err != nil {
		return answer{}, err
	}
	c.about.Change = rewindways.Choices(change.Undone, change.Guard)
	if err := h.refuseEnded(ctx, c, history.Failed); err != nil && !(change.HasPoint() && errors.Is(err, api.ErrEnded)) {
		return answer{}, err
	}
	err = h.node.Repairs().Rewind(ctx, api.RewindRequest{Instance: c.ref, Reason: c.reason(), Undone: change.Undone, Guard: change.Guard})
	if errors.Is(err, api.ErrNotRewindable) {
		err = badRequest{err}
	}
	return accepted, err
}

func (h *Handler) previewRewind(ctx context.Context, c *call) (answer, error) {
	change, err := c.rewindChange()
	if err != nil {
		return answer{}, err
	}
	p, err := h.node.Repairs().Preview(ctx, c.ref, change)
	body := rewindPreview{Refusal: p.Refusal, Consequences: p.Consequences, Incomplete: p.Incomplete}
	if p.Plan != nil {
		body.Plan = &plan{Plan: p.Plan}
		for _, s := range p.Plan.Steps {
			step := plannedStep{PlannedStep: s}
			if len(s.Input)+len(s.NewInput) > 0 {
				step.Input, step.NewInput = eventjson.Payload(s.Input), eventjson.Payload(s.NewInput)
			}
			body.Plan.Steps = append(body.Plan.Steps, step)
		}
	}
	return found(body), err
}

// rewindChange reads the parameters of a rewind.
func (c *call) rewindChange() (history.Change, error) {
	c.query.only(append(rewindways.GuardNames(), "undone", "reason", "taskHub", "connection", "code")...) // a misspelt decision must not get lost
	guard, err := rewindways.ReadGuard(c.query.list, "")
	if err != nil {
		err = invalid("%v", err)
	}
	return history.Change{Action: history.Rewind, Undone: history.Undone(c.query.text("undone")), Guard: guard}, cmp.Or(c.query.err, err)
}

type rewindPreview struct {
	Refusal      string   `json:"refusal,omitempty"`
	Consequences []string `json:"consequences,omitempty"`
	Incomplete   bool     `json:"incomplete,omitempty"`
	Plan         *plan    `json:"plan,omitempty"`
}

// plan and plannedStep show inputs like all other payloads.
type plan struct {
	*history.Plan
	Steps []plannedStep `json:"steps,omitempty"`
}

type plannedStep struct {
	history.PlannedStep
	Input    json.RawMessage `json:"input,omitempty"`
	NewInput json.RawMessage `json:"newInput,omitempty"`
}
