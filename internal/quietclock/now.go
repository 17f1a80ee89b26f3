package quietclock

import "time"

// Now is Now of a *reprise.Orchestration, for a time that gets into no input. A rewind does not count it as a read of
// the clock. Package reprise sets it.
var Now func(orchestration any) time.Time
