package oldruns

import (
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// HasOldRules reports whether the run has the old rules for cancellations, blocks and messages. "reprise code" counts
// such runs. It is false for each run that this release begins.
func HasOldRules(o *reprise.Orchestration) bool { return internalapi.HasOldRules(o) }

// Select is [reprise.Race], except in a run whose history has already gone on after a cancellation of such a wait. There
// it returns the index of a canceled future and no error, so that the code takes its recorded path. It also does so until
// the cluster has format level 8, because the release before could not replay anything else.
func Select(o *reprise.Orchestration, cases ...reprise.Awaitable) (int, error) {
	return internalapi.Select(o, cases)
}

// AwaitEnd waits until the futures are done, and until the functions of their activities have ended. Under the old rules,
// Await returns before that after a cancellation or a timeout. Under today's rules, Await itself waits so.
//
// The grace limits the wait for a function, and counts from the cancellation or the timeout; 0 means
// [reprise.DefaultGrace]. Afterwards, the error of a canceled activity that never began also is [reprise.ErrNotBegun].
func AwaitEnd(o *reprise.Orchestration, grace time.Duration, futures ...reprise.Awaitable) {
	internalapi.AwaitEnd(o, grace, futures)
}
