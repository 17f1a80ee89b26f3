package history

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// Jitter says by how much the wait before a retry may be lengthened, as a factor of that wait. The leader
// chooses the amount, so that attempts that failed together do not come back together.
type Jitter float64

const (
	// DefaultJitter at most doubles a wait. To a wait of more than a minute, it adds up to a minute or a tenth,
	// whichever is more.
	DefaultJitter Jitter = 0
	// NoJitter leaves the wait as it is. So does any other negative value.
	NoJitter Jitter = -1
)

// Most returns the longest time that may be added to a wait.
func (j Jitter) Most(wait time.Duration) time.Duration {
	switch {
	case wait <= 0:
		return 0
	case j == DefaultJitter:
		return min(wait, max(time.Minute, wait/10))
	case j > 0:
		return time.Duration(min(float64(wait)*float64(j), math.MaxInt64/4))
	}
	return 0
}

// MostJitter returns the longest time that may be added to the wait from now to next, which [RetryPolicy.Next] has
// returned. Jitter may exceed MaxInterval, because all waits end there; it never exceeds Total.
func (p *RetryPolicy) MostJitter(first, now, next time.Time) time.Duration {
	if IsRepairWait(next) {
		return 0
	}
	most := p.Jitter.Most(next.Sub(now))
	if p.Total > 0 {
		most = min(most, first.Add(p.Total).Sub(next))
	}
	return max(most, 0)
}

// jitterCode begins the entry in which a policy stores its jitter, as the last of its error codes. No error has
// such a code.
const jitterCode = "\x00jitter="

// codesAndJitter writes or reads the error codes of a policy, with its jitter.
func (p *RetryPolicy) codesAndJitter(c *pack.Codec) {
	if c.W != nil {
		codes := p.NonRetryable
		if p.Jitter != DefaultJitter {
			codes = append(slices.Clip(codes), fmt.Sprint(jitterCode, float64(p.Jitter)))
		}
		pack.Texts(c, &codes)
		return
	}
	pack.Texts(c, &p.NonRetryable)
	last := len(p.NonRetryable) - 1
	if last < 0 {
		return
	}
	text, marked := strings.CutPrefix(p.NonRetryable[last], jitterCode)
	if !marked {
		return
	}
	if factor, err := strconv.ParseFloat(text, 64); err == nil && factor != 0 { // otherwise it is an ordinary code
		p.Jitter, p.NonRetryable = Jitter(factor), append([]string(nil), p.NonRetryable[:last]...)
	}
}

// TimerJitter lets a timer that an episode has created fire later than its event says. Replay sees only the
// event, and the time at which the timer has fired.
type TimerJitter struct {
	TimerID int32
	Most    time.Duration
}

func (j *TimerJitter) fields(c *pack.Codec) {
	c.Array(2)
	pack.Number(c, &j.TimerID)
	pack.Number(c, &j.Most)
}
