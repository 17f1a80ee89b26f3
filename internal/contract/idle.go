package contract

import (
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
)

// FirstIdleLimit is how long an attempt without a time limit may run without a sign of life, which is a heartbeat or a
// write to a stream. Then its context is canceled. Each repeat may be idle for twice as long, so slow work still ends.
const FirstIdleLimit = 10 * time.Minute

// maxIdleDoublings keeps the limit from overflowing. It is about twenty years then.
const maxIdleDoublings = 20

// IdleLimit returns the limit for an activity that has exceeded it so many times.
func IdleLimit(exceeded int) time.Duration { return FirstIdleLimit << min(exceeded, maxIdleDoublings) }

// MayHang reports whether nothing limits the time of an attempt. Reprise's own activities limit themselves.
func MayHang(activity string, timeout time.Duration, o *history.TaskOptions) bool {
	return timeout == 0 && (o == nil || o.HeartbeatTimeout == 0 && o.ScheduleToClose == 0) && !strings.HasPrefix(activity, "reprise.")
}
