package bench

import (
	"context"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/testworker"
)

// No node binds these names, so they run on workers.
var (
	workerSequence = reprise.NewOrchestrator[value, value]("worker.sequence")
	workerEmpty    = reprise.NewOrchestrator[value, value]("worker.empty")
	// workerLong runs N activities in parallel, which makes a long history in few steps. Then it runs
	// timedSteps activities in sequence.
	workerLong = reprise.NewOrchestrator[value, value]("worker.long")
)

const (
	workerStep = "worker.step"
	timedSteps = 20
)

// newWorker returns a worker that does what [bind] does for W1, W3 and W6.
func newWorker(failed func(error)) *testworker.Worker {
	return &testworker.Worker{
		Orchestrators: map[string]testworker.Func[*testworker.Orchestration]{
			workerSequence.Name(): testworker.JSON(runWorkerSequence),
			workerLong.Name():     testworker.JSON(runWorkerLong),
			workerEmpty.Name():    testworker.JSON(func(_ *testworker.Orchestration, in value) (value, error) { return in, nil }),
		},
		Activities: map[string]testworker.Func[context.Context]{
			workerStep: testworker.JSON(func(_ context.Context, in value) (value, error) { return newValue(in.N + 1), nil }),
		},
		Failed: failed,
	}
}

func runWorkerSequence(o *testworker.Orchestration, in value) (value, error) {
	at := newValue(0)
	for range in.N {
		if err := o.Activity(workerStep, at).Await(&at); err != nil {
			return at, err
		}
	}
	return at, nil
}

func runWorkerLong(o *testworker.Orchestration, in value) (value, error) {
	tasks := make([]*testworker.Task, in.N)
	for i := range tasks {
		tasks[i] = o.Activity(workerStep, newValue(0))
	}
	sum := 0
	for _, t := range tasks {
		var one value
		if err := t.Await(&one); err != nil {
			return one, err
		}
		sum += one.N
	}
	_, err := runWorkerSequence(o, newValue(timedSteps))
	return newValue(sum), err
}
