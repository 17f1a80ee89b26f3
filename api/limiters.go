package api

import "github.com/reprise-run/reprise/history"

// The operations on limiters.
var (
	ListLimiters = declare[None, LimiterList](Operation{
		Name: "ListLimiters", Need: Reader,
		Summary: "Lists the limiters of a task hub, sorted by name.",
	})
	GetLimiter = declare[history.LimiterQuery, history.LimiterDetail](Operation{
		Name: "GetLimiter", Need: Reader,
		Summary: "Describes a limiter with a page of at most 1000 keys, or with one key.",
	})
	ChangeLimiter = declare[history.LimiterChange, history.LimiterState](Operation{
		Name: "ChangeLimiter", Need: Operator, Effect: Changes,
		Summary: "Changes a limiter or one of its keys. The rates that it sets win over those of the code.",
	})
)

// LimiterList is the answer of [ListLimiters].
type LimiterList struct {
	Limiters []history.LimiterState `json:"limiters,omitempty"`
}
