package olddata

import (
	"context"
	"strings"

	"github.com/reprise-run/reprise/internal/testing/testworker"
)

// WorkerOrder is the name of an orchestrator on a worker. It does what an order of the kind [Activity] does.
const WorkerOrder = "worker-order"

// Worker returns the code for a worker of the Durable Task protocol.
func (s *Shop) Worker(failed func(error)) *testworker.Worker {
	return &testworker.Worker{
		Orchestrators: map[string]testworker.Func[*testworker.Orchestration]{WorkerOrder: testworker.JSON(workerOrder)},
		Activities:    map[string]testworker.Func[context.Context]{"worker-step": testworker.JSON(s.step)},
		Failed:        failed,
	}
}

func workerOrder(o *testworker.Orchestration, _ Input) (string, error) {
	steps := []string{"reserve", "pack", "ship"}
	for i, name := range steps {
		if err := o.Activity("worker-step", name).Await(&steps[i]); err != nil {
			return "", err
		}
	}
	return strings.Join(steps, " "), nil
}
