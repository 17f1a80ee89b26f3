package host

import "encoding/json"

// target is what a step calls.
type target struct {
	Kind    string `json:"kind,omitempty"`
	Name    string `json:"name,omitempty"`
	Version string `json:"version,omitempty"`
	Entity  string `json:"entity,omitempty"`
	Key     string `json:"key,omitempty"`
	// Options are read when they are used, so that a mistake in them is one of that call.
	Options json.RawMessage `json:"options,omitempty"`
}

// duration is a number of milliseconds or a text, as the guest has sent it. It is nil if there is none.
type duration = json.RawMessage
