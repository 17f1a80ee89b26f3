package contract

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// Scheduled makes a restart or a fork a run of a schedule.
type Scheduled struct {
	Parent *history.ParentInstance
	Time   time.Time
}

// CompletedRun is a run of a schedule whose retention is over.
type CompletedRun struct {
	ID       history.InstanceID
	Schedule string
	Time     time.Time
}
