//go:build long

package javascript

import (
	"context"
	"errors"
	"time"

	"github.com/reprise-run/reprise"
)

// The nodes bind the names that begin with "go.". The workers of cases/go.js have the others.
var (
	goDouble  = reprise.NewActivity[int, int]("go.double")
	goRefuse  = reprise.NewActivity[string, int]("go.refuse")
	goChild   = reprise.NewOrchestrator[int, int]("go.child")
	goCalls   = reprise.NewOrchestrator[int, []int]("go.calls")
	goCatches = reprise.NewOrchestrator[string, []string]("go.catches")
	goLocks   = reprise.NewOrchestrator[int, []int]("go.locks")
	goLimits  = reprise.NewOrchestrator[int, int]("go.limits")
	goCounter = reprise.NewEntity[int]("go.counter")
	goAdd     = reprise.NewOperation[int, int](goCounter, "add")

	jsDouble  = reprise.NewActivity[int, int]("double")
	jsRefuse  = reprise.NewActivity[string, int]("refuse")
	jsChild   = reprise.NewOrchestrator[int, int]("doubles")
	jsFails   = reprise.NewOrchestrator[string, int]("fails")
	jsMain    = reprise.NewOrchestrator[int, int]("main")
	jsCounter = reprise.NewEntity[int]("counter")
	jsAdd     = reprise.NewOperation[int, int](jsCounter, "add")
	jsSpoil   = reprise.NewOperation[string, int](jsCounter, "spoil")
)

func bind(r *reprise.Registry) {
	reprise.Bind(r, goDouble, func(_ context.Context, n int) (int, error) { return 2 * n, nil })
	reprise.Bind(r, goRefuse, func(_ context.Context, why string) (int, error) { return 0, reprise.NewError("refused", why) })
	reprise.Bind(r, goAdd, func(_ *reprise.EntityContext, sum *int, n int) (int, error) {
		*sum += n
		return *sum, nil
	})
	reprise.Bind(r, goChild, func(o *reprise.Orchestration, n int) (int, error) { return goDouble.Call(o, n) })
	reprise.Bind(r, goCalls, calls)
	reprise.Bind(r, goCatches, catches)
	reprise.Bind(r, goLocks, locks)
	reprise.Bind(r, goLimits, limits)
}

func calls(o *reprise.Orchestration, n int) ([]int, error) {
	return reprise.All(o, jsDouble.Start(o, n), jsChild.Start(o, n+1), jsAdd.Start(o, jsCounter.Key("a"), n))
}

// catches returns the errors of an activity, a child and an operation.
func catches(o *reprise.Orchestration, why string) (messages []string, _ error) {
	for _, f := range []reprise.Future[int]{jsRefuse.Start(o, why), jsFails.Start(o, why), jsSpoil.Start(o, jsCounter.Key("a"), why)} {
		if _, err := f.Await(o); err != nil {
			messages = append(messages, err.Error())
		}
	}
	return messages, nil
}

func locks(o *reprise.Orchestration, n int) (sums []int, err error) {
	ours, theirs := goCounter.Key("a"), jsCounter.Key("a")
	err = reprise.Critical(o, reprise.Lock(ours, theirs), func(s *reprise.Section) error {
		sums, err = reprise.All(o, reprise.StartIn(s, ours, goAdd, n), reprise.StartIn(s, theirs, jsAdd, -n))
		return err
	})
	return sums, err
}

// limits calls a child with a time limit. It returns -1 if the time was over.
func limits(o *reprise.Orchestration, seconds int) (int, error) {
	n, err := jsMain.Call(o, seconds, reprise.Timeout(time.Duration(seconds)*time.Second))
	if errors.Is(err, reprise.ErrTimeout) {
		return -1, nil
	}
	return n, err
}
