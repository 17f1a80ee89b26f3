package reprisetest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

var errSpoiled = reprise.NewError("spoiled", "the sample is spoiled")

// labOrder is an attempt that waits for an outside program.
type labOrder struct {
	token    string
	progress int
}

// startLab starts the run "sample", whose one activity finishes outside the cluster.
func startLab(t *testing.T) (c *client.Client, orders chan labOrder, result func(context.Context) (string, error)) {
	examine := reprise.NewOrchestrator[reprise.None, string]("examine")
	analyze := reprise.NewActivity[reprise.None, string]("analyze", reprise.Retry(3, time.Second), reprise.HeartbeatTimeout(time.Hour))
	orders = make(chan labOrder, 3)
	r := reprise.NewRegistry()
	reprise.Bind(r, examine, func(o *reprise.Orchestration, in reprise.None) (string, error) { return analyze.Call(o, in) })
	reprise.Bind(r, analyze, func(ctx context.Context, _ reprise.None) (string, error) {
		progress, err := reprise.Progress[int](ctx)
		if err != nil {
			return "", err
		}
		orders <- labOrder{reprise.Attempt(ctx).Token(), progress}
		return "", reprise.ErrPending
	})
	c = reprisetest.Start(t, r).Client()
	run, err := client.Run(t.Context(), c, examine, reprise.None{}, client.WithID("sample"))
	if err != nil {
		t.Fatal(err)
	}
	return c, orders, run.Result
}

func TestHeartbeatsOfAnOutsideProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, orders, _ := startLab(t)
		first := <-orders
		for _, percent := range []int{20, 40, 60} { // together, they take longer than the timeout
			time.Sleep(45 * time.Minute)
			if err := client.HeartbeatActivity(t.Context(), c, first.token, percent); err != nil {
				t.Fatal(err)
			}
		}
		if second := <-orders; second.progress != 60 {
			t.Errorf("after the silence, the next attempt begins at %d %%, want 60", second.progress)
		}
		if err := client.HeartbeatActivity(t.Context(), c, first.token, 80); !errors.Is(err, client.ErrStale) {
			t.Errorf("a heartbeat of the first attempt: %v, want ErrStale", err)
		}
	})
}

func TestFailuresOfAnOutsideProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, orders, result := startLab(t)
		first := <-orders
		if err := client.FailActivity(t.Context(), c, first.token, nil); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("a failure without an error: %v, want ErrInvalid", err)
		}
		if err := client.FailActivity(t.Context(), c, first.token, errors.New("the machine is busy")); err != nil {
			t.Fatal(err)
		}
		if err := client.FailActivity(t.Context(), c, (<-orders).token, reprise.NonRetryable(errSpoiled)); err != nil {
			t.Fatal(err)
		}
		_, err := result(t.Context())
		remote, ok := errors.AsType[*reprise.RemoteError](err)
		if !errors.Is(err, errSpoiled) || !ok || len(orders) > 0 {
			t.Fatalf("the run has ended with %v, after %d more attempts", err, len(orders))
		}
		if got := remote.Failure().Text(); got != remote.Error() {
			t.Errorf("the recorded failure says %q, and its error %q", got, remote)
		}
	})
}

func TestEmptyCallbackIsNoVerdict(t *testing.T) {
	type verdict struct{ Approved bool }
	synctest.Test(t, func(t *testing.T) {
		ask, order := reprise.NewActivity[int, verdict]("ask"), reprise.NewOrchestrator[int, verdict]("order")
		r, tokens := reprise.NewRegistry(), make(chan string, 2)
		reprise.Bind(r, ask, func(ctx context.Context, _ int) (verdict, error) {
			tokens <- reprise.Attempt(ctx).Token()
			return verdict{}, reprise.ErrPending
		})
		reprise.Bind(r, order, func(o *reprise.Orchestration, _ int) (verdict, error) { return ask.Call(o, 1) })
		c := reprisetest.Start(t, r).Client()
		if _, err := client.Run(t.Context(), c, order, 0, client.WithID("order")); err != nil {
			t.Fatal(err)
		}
		if err := c.CompleteActivity(t.Context(), <-tokens, []byte("{}")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // the run would have ended by now
		if in, err := c.Status(t.Context(), "order"); err != nil || in.Status != history.Running {
			t.Errorf("the run is %v with the output %s, %v; want it to wait for a verdict", in.Status, in.Output, err)
		}
	})
}

func TestResolveGivesAResultByHand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, orders, result := startLab(t)
		order := <-orders
		attempt, err := history.ParseAttemptToken(order.token)
		if err := errors.Join(err, client.Resolve(t.Context(), c, "sample", attempt.TaskID, "healthy")); err != nil {
			t.Fatal(err)
		}
		if err := client.CompleteActivity(t.Context(), c, order.token, "ill"); !errors.Is(err, client.ErrStale) {
			t.Errorf("a late result: %v, want ErrStale", err)
		}
		if got, err := result(t.Context()); got != "healthy" || err != nil {
			t.Errorf("the result is %q, %v", got, err)
		}
	})
}
