package history

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"

	"github.com/reprise-run/reprise/internal/longjson"
)

// JSONPayload is a user's payload in a request or an answer. Give its field the option omitzero.
//
// A payload that is compact JSON stands there as it is. All other bytes stand as {"$bytes": BASE64}, so that each payload
// arrives exactly as it was sent.
type JSONPayload Payload

// otherBytes is the form of a [JSONPayload] that is not compact JSON.
type otherBytes struct {
	Bytes []byte `json:"$bytes"`
}

// MarshalJSON implements [json.Marshaler].
func (v JSONPayload) MarshalJSON() ([]byte, error) {
	if compact, ok := v.Compact(); ok && len(compact) == len(v) && !namesBytes(v) {
		return v, nil
	}
	return json.Marshal(otherBytes{v})
}

// UnmarshalJSON implements [json.Unmarshaler].
func (v *JSONPayload) UnmarshalJSON(data []byte) error {
	if !namesBytes(data) {
		*v = bytes.Clone(data)
		return nil
	}
	var other otherBytes
	err := unmarshalKnown(data, &other)
	*v = other.Bytes
	return err
}

// namesBytes reports whether JSON is an object that begins as [otherBytes] does.
func namesBytes(data []byte) bool {
	rest, isObject := bytes.CutPrefix(data, []byte("{"))
	return isObject && bytes.HasPrefix(bytes.TrimSpace(rest), []byte(`"$bytes"`))
}

// Compact returns the value without spaces, if it is JSON that a message can hold. If it has none, that is v itself.
func (v JSONPayload) Compact() (_ JSONPayload, ok bool) {
	const levels = 16 // parsers limit the depth, and the message adds to that of the value
	if !utf8.Valid(v) {
		return nil, false
	}
	return longjson.Compact(v, levels)
}

// unmarshalKnown is [json.Unmarshal], but refuses unknown fields. A decoder does not pass that setting on to the methods
// UnmarshalJSON of a request's parts.
func unmarshalKnown(data []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	return d.Decode(into)
}
