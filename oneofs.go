package reprise

import (
	"reflect"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/oneof"
	"github.com/reprise-run/reprise/internal/patches"
)

// Release 0.4 could encode a protobuf oneof, but not decode it. An orchestrator that got this error must get it again
// on replay. Only a oneof without [oneof.Mark] records the correction. One for all oneofs would not do: a release of the
// user's code that lacks the oneof would not record it.

// decodeValue decodes p into the zero value that v points to, as the execution did in its first run.
func decodeValue(s codecs.Scope, what string, p history.Payload, v any) error {
	decode := func() error { return s.DecodeNamed(what, p, v) }
	h, ok := s.Execution.(*engine.Handle)
	if !ok || !oneof.In(reflect.TypeOf(v)) {
		return decode()
	}
	old := false
	err := oneof.Guard(v, func() bool { old = true; return true }, decode)
	if err != nil || !old || !h.MayDecide() || h.Rules().Corrected(patches.DecodesOneofs) {
		return err
	}
	reflect.ValueOf(v).Elem().SetZero()
	return withoutOldOneofs(s, v, decode) // a codec that wraps JSON may change the error, or recover from it
}

// withoutOldOneofs calls decode. In an orchestrator, [JSON] then refuses a oneof for v that release 0.4 has encoded.
func withoutOldOneofs(s codecs.Scope, v any, decode func() error) error {
	inOrchestrator := s.Execution != nil
	return oneof.Guard(v, func() bool { return !inOrchestrator }, decode)
}
