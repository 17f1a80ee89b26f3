package wire

import (
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// FromFailedSignals returns the wire form of failed signals.
func FromFailedSignals(failed []history.FailedSignal) (all []*reprisev1.FailedSignal) {
	for _, f := range failed {
		all = append(all, &reprisev1.FailedSignal{
			InstanceId: text(string(f.Entity)), Operation: text(f.Operation), Time: FromTime(f.Time),
			Input: f.Input, InputBytes: int64(f.InputBytes), Failure: FromFailure(f.Failure), Kind: string(f.Kind), More: f.More,
		})
	}
	return all
}

// FailedSignals is the inverse of [FromFailedSignals].
func FailedSignals(ms []*reprisev1.FailedSignal) (all []history.FailedSignal) {
	for _, m := range ms {
		all = append(all, history.FailedSignal{
			Entity: history.InstanceID(m.GetInstanceId()), Operation: m.GetOperation(), Time: Time(m.GetTime()),
			Input: m.GetInput(), InputBytes: int(m.GetInputBytes()), Failure: Failure(m.GetFailure()), Kind: history.UnhandledKind(m.GetKind()), More: m.GetMore(),
		})
	}
	return all
}
