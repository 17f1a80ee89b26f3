package history

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// RetryPolicy says how the partition's leader repeats a failing activity. It stands in the
// TaskScheduled event, so the orchestrator does not run for a retry.
type RetryPolicy struct {
	MaxAttempts  int           // attempts in all, at least 1; but see [DefaultRetry]
	First        time.Duration // wait before the second attempt
	Backoff      float64       // factor from one wait to the next, at least 1
	MaxInterval  time.Duration // longest wait; 0: no limit
	Total        time.Duration // no new attempt later than this after the first; 0: no limit
	NonRetryable []string      // error codes ([Failure].Code) that end the retries
	Jitter       Jitter        // lengthens the waits; [RetryPolicy.Next] does not apply it
}

// EndlessAttempts is the MaxAttempts of retries without end. At one attempt a second, they last for 68 years.
const EndlessAttempts = math.MaxInt32

// MaxNonRetryableBytes bounds RetryPolicy.NonRetryable, all codes together. The row of each
// pending activity repeats them.
const MaxNonRetryableBytes = 8 << 10

func (p *RetryPolicy) fields(c *pack.Codec) {
	c.Array(6)
	pack.Number(c, &p.MaxAttempts)
	pack.Number(c, &p.First)
	c.Float(&p.Backoff)
	pack.Number(c, &p.MaxInterval)
	pack.Number(c, &p.Total)
	p.codesAndJitter(c)
}

// Next returns when the next attempt begins after one has failed, or false if the activity
// is not tried again. attempt is the number of the failed attempt, from 1. first is when
// the first attempt could begin, now is when this one failed. A nil policy allows one
// attempt. A wait that the failure asks for replaces that of the policy.
func (p *RetryPolicy) Next(attempt int, first, now time.Time, f *Failure) (next time.Time, again bool) {
	if p.IsDefault() {
		return nextByDefault(attempt, now, f)
	}
	if p == nil || attempt >= p.MaxAttempts || f.NonRetriable || slices.Contains(p.NonRetryable, f.Code) && f.Code != "" ||
		p.RepeatsTrouble() && !f.IsTrouble() {
		return time.Time{}, false
	}
	next = now.Add(cmp.Or(f.RetryAfter(), p.interval(attempt)))
	if p.Total > 0 && next.After(first.Add(p.Total)) {
		return time.Time{}, false
	}
	return next, true
}

// interval returns how long to wait after the given number of attempts.
func (p *RetryPolicy) interval(attempts int) time.Duration {
	longest := time.Duration(math.MaxInt64 / 4)
	if p.MaxInterval > 0 {
		longest = min(longest, p.MaxInterval)
	}
	wait := float64(p.First) * math.Pow(max(p.Backoff, 1), float64(attempts-1))
	if wait >= float64(longest) { // also if it is infinite
		return longest
	}
	return max(time.Duration(wait), 0)
}
