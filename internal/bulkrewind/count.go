package bulkrewind

import (
	"context"
	"errors"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// Result is the answer of [Count].
type Result struct {
	Checked int64 `json:"checked"`
	// Undone counts the orchestrations with undone steps, and Refused those of them whose rewind would be refused.
	Undone  int64 `json:"undone"`
	Refused int64 `json:"refused"`
	// NeedRepeats counts all whose rewind would be refused only because a step might act twice.
	NeedRepeats int64 `json:"needRepeats,omitempty"`
}

// Count previews the rewind of each orchestration that fits a filter, the newest first, and counts those in which
// a saga has undone steps, or a step might act twice. It stops after limit orchestrations; 0: no limit.
func Count(ctx context.Context, c *client.Client, f client.Filter, choice history.Undone, limit int64) (n Result, err error) {
	for in, err := range c.List(ctx, f) {
		if err != nil {
			return n, err
		}
		p, err := c.Preview(ctx, in.ID, client.Change{Action: history.Rewind, Undone: choice})
		if err != nil && !errors.Is(err, client.ErrNotFound) { // otherwise it was purged meanwhile
			return n, err
		}
		if len(p.Undone) > 0 {
			if n.Undone++; len(p.Consequences) == 0 { // a caller who only lacks the role gets them
				n.Refused++
			}
		}
		if err == nil && len(p.Consequences) == 0 && !choice.AllowsRepeats() {
			p, err = c.Preview(ctx, in.ID, client.Change{Action: history.Rewind, Undone: choice.AllowRepeats()})
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return n, err
			}
			if len(p.Consequences) > 0 {
				n.NeedRepeats++
			}
		}
		if n.Checked++; n.Checked == limit {
			break
		}
	}
	return n, nil
}
