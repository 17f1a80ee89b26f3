package host

import "encoding/json"

// failure is an error on its way between host and guest.
type failure struct {
	Message string          `json:"message"`
	Code    string          `json:"code,omitempty"`
	Codes   []string        `json:"codes,omitempty"`
	Data    json.RawMessage `json:"data,omitempty"`
	Ref     int             `json:"ref,omitempty"`
	Cause   *failure        `json:"cause,omitempty"`
	Stack   string          `json:"stack,omitempty"`
	Status  string          `json:"status,omitempty"`

	Bug          bool     `json:"bug,omitempty"`
	Unfit        bool     `json:"unfit,omitempty"`
	NonRetryable bool     `json:"nonRetryable,omitempty"`
	RetryAfter   duration `json:"retryAfter,omitzero"`
	HoldAll      duration `json:"holdAll,omitzero"`
}
