package api

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
)

// Value is a user's payload in a request or an answer. Give its field the option omitzero.
//
// A payload that is compact JSON stands there as it is. All other bytes stand as {"$bytes": BASE64}, so that each payload
// arrives exactly as it was sent.
type Value history.Payload

// otherBytes is the form of a [Value] that is not compact JSON.
type otherBytes struct {
	Bytes []byte `json:"$bytes"`
}

// MarshalJSON implements [json.Marshaler].
func (v Value) MarshalJSON() ([]byte, error) {
	if compact, ok := v.compact(); ok && len(compact) == len(v) && !namesBytes(v) {
		return v, nil
	}
	return json.Marshal(otherBytes{v})
}

// UnmarshalJSON implements [json.Unmarshaler].
func (v *Value) UnmarshalJSON(data []byte) error {
	if !namesBytes(data) {
		*v = bytes.Clone(data)
		return nil
	}
	var other otherBytes
	err := decodeStrictly(data, &other)
	*v = other.Bytes
	return err
}

// namesBytes reports whether JSON is an object that begins as [otherBytes] does.
func namesBytes(data []byte) bool {
	rest, isObject := bytes.CutPrefix(data, []byte("{"))
	return isObject && bytes.HasPrefix(bytes.TrimSpace(rest), []byte(`"$bytes"`))
}

// compact returns the value without spaces, if it is JSON that a message can hold.
func (v Value) compact() (_ Value, ok bool) {
	const nest = "[[[[[[[[[[[[[[[[" // parsers limit the depth, and the message adds to that of the value
	const unnest = "]]]]]]]]]]]]]]]]"
	if !utf8.Valid(v) || !json.Valid(v) {
		return nil, false
	}
	var out bytes.Buffer
	if json.Compact(&out, append(append([]byte(nest), v...), unnest...)) != nil {
		return nil, false
	}
	return out.Bytes()[len(nest) : out.Len()-len(unnest)], true
}
