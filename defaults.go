package reprise

import (
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
)

// WithDefaultRetry sets the [Retry] for activities that the registry's orchestrators call without Retry or [RetryWith].
// It replaces the rule that [Activity] describes, so it also repeats errors with a code.
// Retry(1, 0) exempts an activity. It does not apply to those with [AtMostOnce] or [Local], or to package durablehttp.
//
// You may add or change it while instances are open. Activities that are scheduled keep what they have.
func WithDefaultRetry(retries Retries) RegistryOption {
	return func(r *Registry) {
		if retries.policy == nil { // retries in code would change the steps of open instances
			retries.err = errors.New("use Retry or RetryForever")
		}
		if r.defaults.retries = retries; retries.err != nil {
			r.errs = append(r.errs, fmt.Errorf("default retry: %w", retries.err))
		}
	}
}

// WithDefaultTimeout sets the [Timeout] for activities that the registry's orchestrators call without Timeout,
// [HeartbeatTimeout] and [ScheduleToClose], except those of package durablehttp.
//
// It also limits those that wait for an outside program; see [ErrPending].
func WithDefaultTimeout(d time.Duration) RegistryOption {
	return func(r *Registry) {
		r.defaults.timeout = d
		if err := Timeout(d).check(); err != nil {
			r.errs = append(r.errs, fmt.Errorf("default %w", err))
		}
	}
}

// activityDefaults are what a registry adds to the options of activities.
type activityDefaults struct {
	retries Retries
	timeout time.Duration
}

func (d *activityDefaults) complete(activity string, s *activityOptions) {
	if isOurs(activity) {
		return
	}
	if s.timeout == 0 && s.task.HeartbeatTimeout == 0 && s.task.ScheduleToClose == 0 { // long work has these, and would never finish
		s.timeout = d.timeout
	}
	if s.retries.policy != nil || s.retries.handler != nil || s.task.AtMostOnce {
		return
	}
	if s.retries.policy = d.retries.policy; s.retries.policy == nil || s.local {
		s.retries.policy = history.DefaultRetry
	}
}
