//go:build long

package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testworker"
)

// No node binds these names, so they run on workers.
const (
	errandName     = "worker.errand"
	errandActivity = "worker.work"
	errandEntity   = "worker.visits"
	errandHub      = "workers"
)

// errand is the input of an orchestration on workers. It visits an entity. Then it runs, in parallel,
// activities on workers, one in Go, and perhaps a child. Then it visits the entity again.
type errand struct {
	Token      uint64
	Activities int // on workers
	Depth      int // of its descendants
}

func (e errand) child() errand { return errand{e.Token + 100, e.Activities, e.Depth - 1} }

// expected returns the output of the errand. It depends on which task had which result.
func (e errand) expected() (output uint64) {
	for i := range uint64(e.Activities + 1) {
		output = 31*output + resultOf(e.Token+i)
	}
	if e.Depth > 0 {
		output = 31*output + e.child().expected()
	}
	return output
}

func errandWorker(failed func(error)) *testworker.Worker {
	return &testworker.Worker{
		Orchestrators: map[string]testworker.Func[*testworker.Orchestration]{errandName: testworker.JSON(runErrand)},
		Activities: map[string]testworker.Func[context.Context]{
			errandActivity: testworker.JSON(workOnErrand),
		},
		Entities: map[string]testworker.Func[*[]byte]{errandEntity: testworker.JSON(countVisit)},
		Failed:   failed,
	}
}

// errandTags are for every other activity.
var errandTags = [2]map[string]string{{"reprise.envelope": "true", "reprise.attempts": "5", "reprise.backoff": "10ms"}}

// workOnErrand fails its first attempt if it gets an envelope. So its errand fails unless all tags or none have an effect.
func workOnErrand(_ context.Context, input json.RawMessage) (uint64, error) {
	var call struct{ Input, Attempt uint64 }
	into := any(&call.Input)
	if input[0] == '{' {
		into = &call
	}
	err := json.Unmarshal(input, into)
	if call.Attempt == 1 {
		err = errors.New("the first attempt fails")
	}
	return resultOf(call.Input), err
}

func runErrand(o *testworker.Orchestration, e errand) (output uint64, err error) {
	if err := e.visit(o, 1); err != nil {
		return 0, err
	}
	tasks := []*testworker.Task{o.Activity(work.Name(), job{Token: e.Token})}
	for i := range uint64(e.Activities) {
		tasks = append(tasks, o.Tagged(errandActivity, e.Token+1+i, errandTags[i%2]))
	}
	if e.Depth > 0 {
		tasks = append(tasks, o.Child(errandName, e.child()))
	}
	for _, t := range tasks {
		var result uint64
		if err := t.Await(&result); err != nil {
			return 0, err
		}
		output = 31*output + result
	}
	return output, e.visit(o, 2)
}

// visit fails if the entity has lost a visit of the errand, or counted one twice.
func (e errand) visit(o *testworker.Orchestration, want int) error {
	var got int
	err := o.Entity(errandEntity, fmt.Sprint(e.Token%3), e.Token).Await(&got)
	if err == nil && got != want {
		err = fmt.Errorf("the entity has counted %d visits, want %d", got, want)
	}
	return err
}

// countVisit is the entity. It returns how often it has seen the token.
func countVisit(state *[]byte, token uint64) (_ int, err error) {
	visits := map[uint64]int{}
	if *state != nil {
		if err := json.Unmarshal(*state, &visits); err != nil {
			return 0, err
		}
	}
	visits[token]++
	*state, err = json.Marshal(visits)
	return visits[token], err
}

// startedErrand is an errand whose start was acknowledged.
type startedErrand struct {
	errand
	ref api.InstanceRef
}

// startErrands starts errands until ctx ends.
func (c *client) startErrands(ctx context.Context) {
	for pause(ctx, time.Duration(c.rng.IntN(8000))*time.Millisecond) {
		e := errand{Token: c.rng.Uint64() >> 12, Activities: 1 + c.rng.IntN(3), Depth: c.rng.IntN(2)}
		if ref, ok := c.startIn(errandHub, "errand-", errandName, e); ok {
			c.mu.Lock()
			c.errands = append(c.errands, startedErrand{e, ref})
			c.mu.Unlock()
		}
	}
}

// checkErrands checks that each errand ends with the right output (G1), and that its history has each
// activity and each child once (G4).
func (l *workload) checkErrands() {
	c := l.client(0, 9)
	for _, e := range l.errands {
		if l.enough() {
			return
		}
		c.checkErrand(e.errand, e.ref)
	}
}

func (c *client) checkErrand(e errand, ref api.InstanceRef) {
	got, err := c.awaitEnd(ref)
	if err != nil || got.Status != history.Completed || string(got.Output) != fmt.Sprint(e.expected()) {
		c.complain("G1: %s on workers is %v with output %s, want Completed with %d; %v, failure %+v, parked %q, waits for %q",
			ref.ID, got.Status, got.Output, e.expected(), err, got.Failure, got.Parked, got.Waiting)
		return
	}
	events, err := c.history(ref, got.Execution)
	if err != nil {
		c.complain("G1: history of %s: %v", ref.ID, err)
		return
	}
	// The output needs a result of each task. So if the numbers are right, none is there twice.
	type numbers struct{ activities, results, children, outputs int }
	var n numbers
	for _, event := range events {
		switch b := event.Body.(type) {
		case *history.TaskScheduled:
			n.activities++
		case *history.TaskCompleted, *history.TaskFailed:
			n.results++
		case *history.SubOrchestrationInstanceCreated:
			n.children++
			c.checkErrand(e.child(), api.InstanceRef{Hub: ref.Hub, ID: b.Instance})
		case *history.SubOrchestrationInstanceCompleted, *history.SubOrchestrationInstanceFailed:
			n.outputs++
		}
	}
	if want := (numbers{e.Activities + 1, e.Activities + 1, min(e.Depth, 1), min(e.Depth, 1)}); n != want {
		c.complain("G4: the history of %s on workers has %+v, want %+v", ref.ID, n, want)
	}
}
