package schedule

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// Target is what a schedule starts or signals: an orchestration, or an entity.
type Target struct {
	Orchestration string `json:"orchestration,omitempty"`
	Version       string `json:"version,omitempty"`

	Entity    history.InstanceID `json:"entity,omitempty"`
	Operation string             `json:"operation,omitempty"`

	// Input is the same each time. Template makes the input from the scheduled time; see [Target.InputAt].
	Input    history.Payload `json:"-"` // see targetJSON
	Template string          `json:"template,omitempty" payload:"part"`
}

// targetJSON is the JSON form of a target. People read it, so an input that is JSON stands there as it is.
type targetJSON struct {
	plainTarget
	Input      json.RawMessage `json:"input,omitempty"`
	InputBytes []byte          `json:"inputBytes,omitempty"` // the exact input, if Input does not have it
}

// plainTarget is a Target without its methods.
type plainTarget Target

// MarshalJSON implements [json.Marshaler].
func (t Target) MarshalJSON() ([]byte, error) {
	out := targetJSON{plainTarget: plainTarget(t)}
	// Encoding removes spaces and escapes some characters. The bytes of another codec may look like JSON.
	if encoded, err := json.Marshal(json.RawMessage(t.Input)); err == nil && len(t.Input) > 0 && len(encoded) <= MaxInputBytes && nests(encoded) {
		out.Input = encoded
	}
	if !bytes.Equal(out.Input, t.Input) {
		out.InputBytes = t.Input
	}
	return json.Marshal(out)
}

// nests reports whether JSON stays valid within a schedule, and within a list of them. Parsers limit the depth.
func nests(value []byte) bool {
	const levels = 16
	return json.Valid(slices.Concat(bytes.Repeat([]byte("["), levels), value, bytes.Repeat([]byte("]"), levels)))
}

// UnmarshalJSON implements [json.Unmarshaler].
func (t *Target) UnmarshalJSON(data []byte) error {
	var in targetJSON
	if err := json.Unmarshal(data, &in); err != nil {
		return err
	}
	*t = Target(in.plainTarget)
	t.Input = history.Payload(in.Input)
	if len(in.InputBytes) > 0 {
		t.Input = in.InputBytes
	}
	return nil
}
