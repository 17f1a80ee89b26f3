//go:build long

package e2e

// The tests of open runs also build this file with the previous release.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	nodes "github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/worker"
)

const (
	openRunsRole   = "open runs"
	openWorkerRole = "open runs on a worker"
)

// The environment variables of a worker: the addresses of the nodes, and the name of its release.
const (
	workerNodes   = "E2E_NODES"
	workerRelease = "E2E_RELEASE"
)

var (
	// openSaga books the steps of its input, and undoes them if one fails. The first letter of a step says how it runs.
	openSaga = reprise.NewOrchestrator[string, reprise.None]("open.saga")
	// openSteps does the same without a saga.
	openSteps = reprise.NewOrchestrator[string, reprise.None]("open.steps")
	openGoOn  = reprise.NewEvent[reprise.None]("open.go-on")
	openLine  = reprise.NewQueue("open.line", reprise.PerKey(1))
	openRace  = reprise.NewQueue("open.race", reprise.PerKey(1), reprise.CancelOldest())
	openWords = reprise.NewStream[string]("open.words")

	openBook   = reprise.NewActivity[string, reprise.None]("open.book")
	openUnbook = reprise.NewActivity[string, reprise.None]("open.unbook")
	openWrite  = reprise.NewActivity[string, reprise.None]("open.write")
)

// allowSlowLocals keeps a node from parking the runs whose local activities wait for the test.
func allowSlowLocals(c *nodes.Config) {
	c.TuneLeader = func(l *leader.Config) { l.Limits.Stuck = 10 * time.Minute }
}

// runOpenWorker is the role of a worker process, which runs until it is killed.
func runOpenWorker(options ...reprise.RegistryOption) {
	c, err := client.Dial(strings.Fields(os.Getenv(workerNodes)))
	if err != nil {
		testcluster.Fatal(err)
	}
	r := reprise.NewRegistry(options...)
	bindOpenRuns(r)
	go testcluster.Serve(testcluster.Self(), nil, nil)
	if err := worker.Run(context.Background(), c, r, worker.WithProgram(os.Getenv(workerRelease))); err != nil {
		testcluster.Fatal(err)
	}
}

func bindOpenRuns(r *reprise.Registry) {
	reprise.Bind(r, openSaga, reprise.NoOutput(runOpenSaga))
	reprise.Bind(r, openSteps, reprise.NoOutput(runOpenSteps))
	reprise.Bind(r, openBook, reprise.NoOutput(callTeller))
	reprise.Bind(r, openUnbook, reprise.NoOutput(func(ctx context.Context, step string) error { return callTeller(ctx, "-"+step) }))
	reprise.Bind(r, openWrite, reprise.NoOutput(func(ctx context.Context, step string) error {
		return errors.Join(openWords.Write(ctx, step+"-before"), callTeller(ctx, step), openWords.Write(ctx, step+"-after"))
	}))
}

// openAction returns the action for a step: l is local, and o runs at most once.
func openAction(a reprise.Activity[string, reprise.None], step string) reprise.Action[string, reprise.None] {
	switch step[0] {
	case 'l':
		return a.With(reprise.Local(), reprise.Timeout(10*time.Minute))
	case 'o':
		return a.With(reprise.AtMostOnce())
	}
	return a.With()
}

func runOpenSaga(o *reprise.Orchestration, steps string) (err error) {
	var saga reprise.Saga
	defer saga.Compensate(o, &err)
	for step := range strings.FieldsSeq(steps) {
		if _, err := reprise.Step(o, &saga, openAction(openBook, step), openAction(openUnbook, step), step).Await(o); err != nil {
			return err
		}
	}
	return nil
}

// runOpenSteps knows more steps: p publishes, w writes to the stream, r races against an event, and "away" waits for
// an event without its place.
func runOpenSteps(o *reprise.Orchestration, steps string) (err error) {
	for step := range strings.FieldsSeq(steps) {
		switch {
		case step == "away":
			o.WithoutPlace(func() { _, err = openGoOn.Await(o) })
		case step[0] == 'p':
			err = openWords.Publish(o, step)
		case step[0] == 'l':
			_, err = openBook.Call(o, step, reprise.Local(), reprise.Timeout(10*time.Minute))
		case step[0] == 'r':
			err = raceOpenStep(o, step)
		case step[0] == 'w':
			_, err = openWrite.Call(o, step)
		default:
			_, err = openBook.Call(o, step)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// raceOpenStep books a step, and takes it back if the event comes first. It does so as the old rules require.
func raceOpenStep(o *reprise.Orchestration, step string) error {
	booking := openBook.Start(o, step)
	first, _, err := reprise.Any(o, booking, openGoOn.Receive(o))
	if err != nil || first == 0 {
		return err
	}
	awaitEnd(o, reprise.DefaultGrace, booking)
	_, err = openUnbook.Call(o, step)
	return err
}

func callTeller(ctx context.Context, step string) error {
	attempt := reprise.Attempt(ctx)
	query := url.Values{"run": {string(attempt.Instance)}, "step": {step}, "key": {attempt.Key}, "release": {os.Getenv(workerRelease)}}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, testcluster.Self().Extra+"?"+query.Encode(), nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return reprise.NonRetryable(fmt.Errorf("%w: %w", reprise.ErrOutcomeUnknown, err))
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return reprise.NewError("refused", fmt.Sprintf("book %s: %s", step, resp.Status))
	}
	return nil
}
