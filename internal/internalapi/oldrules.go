package internalapi

import "time"

// BeginUnderOldRules makes the new runs of a *reprise.Registry begin under the old rules. Tests write stored histories so.
var BeginUnderOldRules func(registry any)

// These are the functions of package oldruns. Each gets a *reprise.Orchestration, and its futures as a []reprise.Awaitable.
var (
	HasOldRules func(orchestration any) bool
	Select      func(orchestration, futures any) (int, error)
	AwaitEnd    func(orchestration any, grace time.Duration, futures any)
)
