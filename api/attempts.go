package api

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// The operations for activities that finish outside the cluster. The Go client has faster calls of its own for them.
var (
	CompleteActivity = declare[CompletionParams, None](Operation{
		Name: "CompleteActivity", Need: Worker, Effect: Changes,
		Summary: "Completes an activity that finishes outside the cluster.",
	})
	FailActivity = declare[FailureParams, None](Operation{
		Name: "FailActivity", Need: Worker, Effect: Changes,
		Summary: "Fails an attempt of an activity that finishes outside the cluster; its retry policy applies.",
	})
)

// CompletionParams is the request of [CompleteActivity].
type CompletionParams struct {
	// Token is that of the attempt. The call must name its task hub.
	Token  string `json:"token"`
	Result Value  `json:"result,omitzero"`
}

// FailureParams is the request of [FailActivity].
type FailureParams struct {
	// Token is that of the attempt. The call must name its task hub.
	Token   string           `json:"token"`
	Failure *history.Failure `json:"failure"`
}

// Attempt reads the token of an attempt. It must be of the call's task hub, because the caller was admitted to that one.
func (c Call) Attempt(text string) (history.AttemptToken, error) {
	token, err := history.ParseAttemptToken(text)
	if err != nil {
		return token, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if token.Hub != c.Hub {
		return token, fmt.Errorf("%w: the token is of task hub %q; name it in the parameter taskHub", ErrInvalid, token.Hub)
	}
	return token, nil
}
