package partition

import "github.com/reprise-run/reprise/internal/reason"

// HeldReason begins the reason of an instance that is parked because its code may end the process. It is stored.
// The cause in the rows is [Stuck], which all releases know.
const HeldReason = "held, because it may end the process"

// EndsProcess is the cause of such an instance in metrics. It is never stored.
const EndsProcess ParkCause = 200

// MayEndProcess reports whether the instance is parked because its code may end the process.
func (p Parked) MayEndProcess() bool {
	return p.Cause == Stuck && p.WithCode().Why.Code == reason.EndsProcess
}
