package partition

import "github.com/reprise-run/reprise/internal/reason"

// EndsProcess is the cause of such an instance in metrics. It is never stored.
const EndsProcess ParkCause = 200

// MayEndProcess reports whether the instance is parked because its code may end the process.
func (p Parked) MayEndProcess() bool {
	return p.Cause == Stuck && p.WithCode().Why.Code == reason.EndsProcess
}
