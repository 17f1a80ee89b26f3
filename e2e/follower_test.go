//go:build long

package e2e

import "github.com/reprise-run/reprise"

// An entity that follows an orchestration, and an orchestration that calls it.
var (
	follower = reprise.NewEntity[int]("e2e.follower")
	follow   = reprise.NewOperation[reprise.None, reprise.None](follower, "follow")
	followed = reprise.NewOperation[reprise.Outcome, reprise.None](follower, "followed")
	short    = reprise.NewOrchestrator[reprise.None, reprise.None]("e2e.short")
	tryIt    = reprise.NewOrchestrator[reprise.None, reprise.None]("e2e.follow")
)

func bindFollower(r *reprise.Registry) {
	reprise.Bind(r, follow, func(e *reprise.EntityContext, _ *int, _ reprise.None) (reprise.None, error) {
		_, err := short.StartDetached(e, reprise.None{}, reprise.TellEndTo(followed))
		return reprise.None{}, err
	})
	reprise.Bind(r, followed, func(_ *reprise.EntityContext, ends *int, _ reprise.Outcome) (reprise.None, error) {
		*ends++
		return reprise.None{}, nil
	})
	reprise.Bind(r, short, func(*reprise.Orchestration, reprise.None) (reprise.None, error) { return reprise.None{}, nil })
	reprise.Bind(r, tryIt, func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) {
		return follow.Call(o, follower.Key("a"), reprise.None{})
	})
}
