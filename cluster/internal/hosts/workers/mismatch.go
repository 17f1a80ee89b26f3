package workers

import (
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// mismatchError is the [contract.ErrMismatch] of a worker.
type mismatchError string

func (e mismatchError) Error() string { return string(e) }
func (e mismatchError) Unwrap() error { return contract.ErrMismatch }

// mismatchIn returns an error if an answer must not be recorded, because the worker's code does not fit the history.
func (s *search) mismatchIn(c *candidate, r reply) error {
	if s.item.mayPark && s.item.cleansUp && r.answer != nil && !statesEdition(r.episode.CustomStatus) {
		return mismatchError(fmt.Sprintf("the run is canceled, but the code of worker %s cannot clean up", c.Name))
	}
	failure := r.mismatch()
	if !s.item.mayPark || failure == nil {
		return nil
	}
	return mismatchError(fmt.Sprintf("the code of worker %s does not fit the history: %s", c.Name, briefMismatch(failure.Message)))
}

// briefMismatch shortens the message of an SDK after a sentence, or else after a word. General advice comes last in them.
func briefMismatch(message string) string {
	const limit = 400
	if message = strings.ToValidUTF8(message, "\uFFFD"); len(message) <= limit {
		return strings.TrimSuffix(message, ".")
	}
	if end := strings.LastIndex(message[:limit], ". "); end > 0 {
		return message[:end]
	}
	if end := strings.LastIndex(message[:limit], " "); end > 0 {
		return history.Shorten(message, end)
	}
	return history.Shorten(message, limit)
}

// mismatch returns the failure of code that does not fit the history; nil for any other reply.
func (r reply) mismatch() *history.Failure {
	if r.lostEnd { // the type is that of the error which Python has lost
		return &history.Failure{Type: "NonDeterminismError", Message: lostEndMessage}
	}
	if end := r.episode.Completion(); end != nil && end.Status == history.Failed && end.Failure.IsSDKMismatch() {
		return end.Failure
	}
	return nil
}
