package leader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

func writtenBy(r api.WriteRequest) history.Written {
	return history.Written{Streams: []history.StreamWrite{{Stream: r.Stream, First: r.Index, Items: r.Items}}}
}

// ValidateWrite returns [api.ErrInvalid] or [api.ErrTooLarge] if no leader would take the request.
func ValidateWrite(r api.WriteRequest) error {
	if err := history.ValidateStreamName(r.Stream); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if r.Index < 0 {
		return fmt.Errorf("%w: the index %d is negative", api.ErrInvalid, r.Index)
	}
	if err := partition.ValidateWritten(writtenBy(r)); err != nil {
		return fmt.Errorf("%w: %w", api.ErrTooLarge, err)
	}
	return validateTarget(api.InstanceRef{Hub: r.Token.Hub, ID: r.Token.Instance}, api.RequestIdentity{})
}

// A write that a leader cannot take yet, as during its survey, is tried writeTries times.
const writeTries, writePause = 50, 100 * time.Millisecond

// WriteByToken returns when the items are committed. Errors: [api.ErrStale] if the attempt is no longer needed,
// [api.ErrIndex], [api.ErrTooLarge] if a limit of streams is exceeded, and those of all requests.
func (l *Leader) WriteByToken(ctx context.Context, req api.WriteRequest) error {
	if err := ValidateWrite(req); err != nil {
		return err
	}
	t := req.Token
	id := contract.AttemptID{Partition: l.loop.cfg.Partition, Hub: t.Hub, Instance: t.Instance, Execution: t.Execution, TaskID: t.TaskID, Fence: t.Fence}
	for range writeTries {
		answered := make(chan error, 1)
		b := &writeBatch{all: []contract.Writes{{Attempt: id, Written: writtenBy(req)}}, byToken: true}
		l.pushWrites(b, func(verdicts []contract.WriteVerdict, err error) {
			if err == nil {
				err = b.errorOf(verdicts[0])
			}
			answered <- err
		})
		answer, err := receive(ctx, answered, l.loop.readers.ended)
		if err != nil {
			return err
		}
		if !errors.Is(answer, errWriteAgain) {
			return answer
		}
		if !chans.Sleep(ctx, writePause) {
			return ctx.Err()
		}
	}
	return errWriteAgain
}

var errWriteAgain = fmt.Errorf("%w: the stream takes no items now; send the same request again", api.ErrOverloaded)

// errorOf returns what a verdict means for the caller with the token.
func (b *writeBatch) errorOf(verdict contract.WriteVerdict) error {
	switch verdict {
	case contract.WriteAgain:
		return errWriteAgain
	case contract.WriteUnwanted:
		return api.ErrStale
	}
	return b.refusal
}

// storeByToken is [activities.storeWritten] for a batch of [Leader.WriteByToken]. With [partition.Refused], it sets
// the batch's refusal.
func (sw *streamWrites) storeByToken(b *writeBatch, a *attempt, w history.StreamWrite) (_ partition.WriteOutcome, err error) {
	if sw.cfg.RunsInGo != nil && sw.cfg.RunsInGo(a.id) { // its buffer counts the items, and would skip its own
		b.refusal = fmt.Errorf("%w: the activity runs in Go, TypeScript or Python; it writes to the stream itself, not with its token", api.ErrInvalid)
		return partition.Refused, nil
	}
	w.First, err = partition.FirstInStream(&sw.state, a.instance.addr, a.instance.record, a.row, a.id.Fence, w)
	if errors.Is(err, api.ErrIndex) {
		b.refusal = err
		return partition.Refused, nil
	} else if err != nil {
		return 0, err
	}
	outcome, err := sw.activities.storeWritten(a, history.Written{Streams: []history.StreamWrite{w}}, false)
	if f := a.row.StreamRefusal(a.id.Fence); f != nil {
		b.refusal = fmt.Errorf("%w: %s", api.ErrTooLarge, f.Message)
	}
	return outcome, err
}
