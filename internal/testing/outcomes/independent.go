//go:build long

package outcomes

import (
	"github.com/reprise-run/reprise"
)

// The branches of a Parallel that is Mapped or Joined are coroutines like those of any other. Each also offers the first call
// that it waits for to Map or All. So an item of the Map has all steps of its branch, and an argument of All only one.

// offer is the first future of a branch; nil if the branch has ended, or waits for something else than a call.
type offer struct {
	made   bool
	future reprise.Awaitable
}

func (of *offer) make(future reprise.Awaitable) {
	if of != nil && !of.made {
		*of = offer{true, future}
	}
}

// offerCall offers the future of a step, if its block would wait for that call anyway.
func (f frame) offerCall(s Step, future reprise.Awaitable) {
	if f.offer == nil {
		return
	}
	if !s.has(retriable...) && !s.has(operations...) || f.order(s.Path).steps.around(s.Path, leaving...) {
		future = nil
	}
	f.offer.make(future)
}

// declare begins the branches of a block, and declares them independent. It leaves out futures of another type than T.
// The branches report the errors.
func declare[T any](o *reprise.Orchestration, s Step, begin func(*reprise.Orchestration, Step, *offer)) {
	start := func(o *reprise.Orchestration, branch Step) reprise.Future[T] {
		var first offer
		begin(o, branch, &first)
		_ = o.WaitUntil(func() bool { return first.made }) //reprisevet:ignore the step sees a cancellation, too
		future, ok := first.future.(reprise.Future[T])
		if !ok {
			future = reprise.NewEvent[T]("nothing").Receive(o)
			future.Cancel(o)
		}
		return future
	}
	if s.has(Joined) {
		var futures []reprise.Future[T]
		for _, branch := range s.Steps {
			futures = append(futures, start(o, branch))
		}
		_, _ = reprise.All(o, futures...)
		return
	}
	limit := len(s.Steps)
	if s.has(TwoAtOnce) {
		limit = 2
	}
	_, _ = reprise.Map(o, s.Steps, reprise.Limit(limit), start)
}
