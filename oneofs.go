package reprise

import (
	"bytes"
	"encoding/json"
	"reflect"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/oneof"
)

// Release 0.4 could encode a protobuf oneof, but not decode it. An orchestrator that got this error must get it again
// on replay.

// oneofMark follows JSON in which a oneof has a case, and says that it is newer than that. Readers of JSON skip it. A
// patch for all such values would not do: a release of the user's code that lacks the oneof would not record it.
const oneofMark = "\t"

// decodesOneofs is the patch that an execution records when its code first gets a oneof without the mark.
const decodesOneofs = "reprise.decodes-oneofs"

// earlierError returns the error that an orchestrator of release 0.4 may have got for a payload that now decodes as a t.
func earlierError(s codecs.Scope, p history.Payload, t reflect.Type) error {
	if s.Execution == nil || s.Custom || !oneof.In(t) {
		return nil
	}
	keys, _ := envelope.Split(s.Codec)
	plain, err := keys.Open(p)
	if err != nil || len(plain) == 0 || bytes.HasSuffix(plain, []byte(oneofMark)) {
		return err
	}
	return json.Unmarshal(plain, reflect.New(t).Interface())
}

// replayedError returns the [earlierError] if the execution has seen it.
func replayedError(s codecs.Scope, p history.Payload, t reflect.Type) error {
	err := earlierError(s, p, t)
	if h, _ := s.Execution.(*engine.Handle); err == nil || !h.MayDecide() || h.Patched(decodesOneofs) {
		return nil
	}
	return err
}
