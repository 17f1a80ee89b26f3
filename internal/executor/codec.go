package executor

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/contract"
)

// asCodecError returns a [contract.ErrCodec] if an execution or an entity waits for its codec, and otherwise err.
func asCodecError(err error) error {
	if waits, ok := errors.AsType[*codecs.Error](err); ok {
		return waits.Why.Mark(contract.Because(contract.ErrCodec, err.Error()))
	}
	if unfit, ok := errors.AsType[*history.UnfitError](err); ok && unfit.Failure.Code == codecs.TransientCode {
		return unfit.Why.Mark(contract.Because(contract.ErrCodec, err.Error()))
	}
	return err
}

// MethodCodecWait asks a node or a Go worker for [Activities.CodecWait].
const MethodCodecWait = "activity/codec-wait"

// CodecWaitKey names an activity in that call.
func CodecWaitKey(hub history.TaskHub, id history.InstanceID, task int32) string {
	return fmt.Sprintf("%s/%s/%d", hub, id, task)
}

// CodecWait returns why a running attempt waits for its codec, as text; nothing if it does not. It never fails.
func (a *Activities) CodecWait(_ context.Context, key []byte) ([]byte, error) {
	found, _ := a.codecWaits.Load(string(key))
	reason, _ := found.(string)
	return []byte(reason), nil
}

// WaitsForCodec implements [reprise.Pulse].Waits.
func (p *pulse) WaitsForCodec(reason string) {
	if key := CodecWaitKey(p.attempt.Hub, p.attempt.Instance, p.attempt.TaskID); reason == "" {
		p.codecWaits.Delete(key)
	} else {
		p.codecWaits.Store(key, reason)
	}
}
