package eventjson

import (
	"encoding/json"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/longjson"
)

// Payload returns a payload as JSON. An empty payload becomes null. One that is not JSON, or is nested too deeply
// for parsers, becomes a string. If a string would lose bytes, it becomes an object with the field base64.
// That of an encrypted payload also has "encrypted": true.
func Payload(p history.Payload) json.RawMessage {
	var value any
	switch {
	case len(p) == 0:
		return json.RawMessage("null")
	case p.Encrypted():
		value = map[string]any{"encrypted": true, "base64": []byte(p)}
	case !utf8.Valid(p):
		value = map[string][]byte{"base64": p}
	case longjson.Valid(p, ownDepth):
		return json.RawMessage(p)
	default:
		value = string(p)
	}
	text, _ := json.Marshal(value) // all have a JSON form
	return text
}

// Our documents have fewer than ownDepth levels around a payload.
const ownDepth = 16

// Failure is the JSON form of a failure.
type Failure struct {
	Type    string `json:"type,omitempty"`
	Code    string `json:"code,omitempty"`
	Message string `json:"message"`
	Stack   string `json:"stack,omitempty"`
	// Activity is the activity that failed with this.
	Activity *history.FailedActivity `json:"activity,omitempty"`
	Inner    []*Failure              `json:"inner,omitempty"`
}

// FailureOf returns the JSON form of a failure; nil if there is none.
func FailureOf(f *history.Failure) *Failure {
	if f == nil {
		return nil
	}
	out := &Failure{Type: f.Type, Code: f.Code, Message: f.Message, Stack: f.Stack, Activity: f.Activity}
	for _, inner := range f.Inner {
		out.Inner = append(out.Inner, FailureOf(inner))
	}
	return out
}
