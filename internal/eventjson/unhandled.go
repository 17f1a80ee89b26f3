package eventjson

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// Unhandled is the JSON form of a [history.Unhandled].
type Unhandled struct {
	Kind       history.UnhandledKind `json:"kind"`
	InstanceID history.InstanceID    `json:"instanceId"`
	Name       string                `json:"name,omitempty"`
	Time       time.Time             `json:"time"`
	Input      any                   `json:"input,omitempty"`
	InputBytes int                   `json:"inputBytes"`
	InputCut   bool                  `json:"inputCut,omitempty"`
	Reason     string                `json:"reason"`
	Code       string                `json:"code,omitempty"` // of the error of a signal
	More       int64                 `json:"more,omitempty"`
}

// UnhandledOf returns the JSON form of an item.
func UnhandledOf(u history.Unhandled) Unhandled {
	form := Unhandled{Kind: u.Kind, InstanceID: u.Entity, Name: u.Operation, Time: u.Time.UTC(), InputBytes: u.InputBytes, InputCut: u.InputIsCut(), More: u.More}
	if len(u.Input) > 0 {
		form.Input = Payload(u.Input)
	}
	if u.Failure != nil {
		form.Reason, form.Code = u.Failure.Text(), u.Failure.Code
	}
	return form
}
