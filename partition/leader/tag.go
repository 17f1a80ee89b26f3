package leader

import (
	"cmp"
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/partition"
)

// Tag changes the tags of an orchestration, also of one that has ended. All nodes must have format level 8. Errors:
// [api.ErrNotFound], [api.ErrTooLarge] if it would have too many tags, and those of all requests.
func (l *Leader) Tag(ctx context.Context, req api.TagRequest) error {
	if err := cmp.Or(validateTarget(req.Instance, req.Identity), req.Change.Validate()); err != nil {
		return err
	}
	_, err := l.call(ctx, &request{instance: req.Instance, run: req.Run, identity: req.Identity, command: (*tagCommand)(&req.Change)})
	return err
}

type tagCommand api.TagChange

// do changes only the record and the index. So the code may be running, and its replay stays the same.
func (c *tagCommand) do(l *loop, q *request, in *loadedInstance) error {
	if in.record == nil {
		l.answers.conclude(q, api.StartAnswer{}, api.ErrNotFound)
	} else if refusal := partition.PinTags(&l.state, in.addr, in.record, c.Set, c.Remove); refusal != nil {
		l.answer(q, api.StartAnswer{}, fmt.Errorf("%w: %w", api.ErrTooLarge, refusal))
	} else {
		l.answers.conclude(q, api.StartAnswer{}, nil)
	}
	return nil
}
