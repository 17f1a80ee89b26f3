package tasktags

import (
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
)

// The reserved types of failures. SDKs send the name of the error's class, some with its namespace or outer class.
const (
	doNotRetry     = "RepriseDoNotRetry"
	retryAfter     = "RepriseRetryAfter"
	holdLimiter    = "RepriseHoldLimiter"
	outcomeUnknown = "RepriseOutcomeUnknown"
	canceled       = "RepriseCanceled"
	// The TypeScript package of release 0.6 reports this for a function that it has interrupted, whatever that has done.
	attemptCanceled = "AttemptCanceled"
)

func className(f *history.Failure) string { return f.Type[strings.LastIndexAny(f.Type, ".+$")+1:] }

// IsCanceled reports whether an orchestrator passes its cancellation on with f, which may be nil.
func IsCanceled(f *history.Failure) bool { return f != nil && className(f) == canceled }

// IsUnknown reports whether a call that has failed with f may have had its effect.
func IsUnknown(f *history.Failure) bool { return f.OutcomeUnclear() && !f.NotBegun() }

// IsCleanCancel reports whether a child has ended as canceled, and has left no step with an unknown outcome. As in Go,
// a saga undoes such a child, because it may have done a part of its work. But nobody needs to check it.
func IsCleanCancel(f *history.Failure) bool {
	if f.Type != history.FailureCanceled || f.NotBegun() {
		return false
	}
	for cause := range f.All() {
		if cause.MayHaveActed || cause.Type == history.FailureOutcomeUnknown || cause.Code == unknownCode {
			return false
		}
	}
	return true
}

// unknownCode is the code of reprise.ErrOutcomeUnknown.
const unknownCode = "reprise.outcome_unknown"

// Marked returns the failure of an attempt with the marks that its type stands for. Causes count only for an unknown
// outcome: Python names any error that was being handled as the cause of the next one.
func Marked(f *history.Failure) *history.Failure {
	marked := *f
	for cause := range f.All() {
		if className(cause) == outcomeUnknown || cause.Type == attemptCanceled {
			marked.MayHaveActed = true
		}
	}
	switch name := className(f); name {
	case doNotRetry:
		marked.NonRetriable = true
	case retryAfter, holdLimiter:
		text, _, _ := strings.Cut(f.Message, ":")
		wait, err := parse.Duration(text)
		if err == nil {
			return marked.AskingToWait(wait, name == holdLimiter)
		}
		marked.Message = "the message of " + name + ` must begin with a duration, as in "30s: busy", but it is: ` + f.Message
	}
	return &marked
}
