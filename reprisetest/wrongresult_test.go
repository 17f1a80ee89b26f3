//go:build long

package reprisetest_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// waitsForResult returns the task under which a run waits for a result that fits.
func waitsForResult(t *testing.T, c *client.Client, id history.InstanceID) int32 {
	t.Helper()
	time.Sleep(time.Minute) // simulated; the code sees the result
	in, err := c.Status(t.Context(), id)
	if err != nil || in.Parked != "" || len(in.Causes) != 1 || !in.Causes[0].AwaitsResult() || !in.Causes[0].NeedsPerson || in.Causes[0].LastFailure == "" {
		t.Fatalf("it is %v, parked for %q, and waits for %+v: %v", in.Status, in.Parked, in.Causes, err)
	}
	return *in.Causes[0].Task
}

func TestWrongResultByHandWaitsForAnother(t *testing.T) {
	const id = "order"
	thirty := strings.Repeat("charge ", history.DefaultAttempts)
	for name, c := range map[string]struct {
		act    func(ctx context.Context, c *client.Client, task int32) error
		status history.Status
		want   string
	}{
		"result": {func(ctx context.Context, c *client.Client, task int32) error {
			return client.Resolve(ctx, c, id, task, 1)
		}, history.Completed, "ship"},
		"result in bulk": {func(ctx context.Context, c *client.Client, _ int32) error {
			_, _, err := c.StartJob(ctx, client.Filter{WaitsFor: "activity:till.charge"}, client.Change{Action: history.Resolve, Data: history.JSONPayload("1")})
			return err
		}, history.Completed, "ship"},
		"failure": {func(ctx context.Context, c *client.Client, task int32) error {
			return client.ResolveFailed(ctx, c, id, task, errSoldOut)
		}, history.Failed, "refund"},
		"cancel": {func(ctx context.Context, c *client.Client, _ int32) error {
			return client.Cancel(ctx, c, id)
		}, history.Canceled, "refund"},
	} {
		t.Run(name, func(t *testing.T) {
			localOrNot(t, func(t *testing.T, start starter, options ...reprise.ActivityOption) {
				s := troubledTill{options: options, fails: tillFaults{"charge": failsUpTo(1000, reprise.RetryAfter(errUnavailable, time.Second))}}
				n, ctx := start(t, s.registry()), t.Context()
				_, err := client.Run(ctx, n.Client(), tillOrder, 0, client.WithID(id))
				succeeds(t, err)
				time.Sleep(time.Minute) // simulated; the step uses up its attempts
				in, err := n.Client().Status(ctx, id)
				succeeds(t, err)
				task := *in.Causes[0].Task
				for _, wrong := range []history.Payload{history.Payload(`"1"`), history.Payload("null"), nil} {
					succeeds(t, n.Client().Resolve(ctx, id, task, wrong))
					task = waitsForResult(t, n.Client(), id)
				}
				n.Crash()
				succeeds(t, n.Client().RetryNow(ctx, id, waitsForResult(t, n.Client(), id)))
				task = waitsForResult(t, n.Client(), id)
				answer, err := n.Client().Why(ctx, id)
				if text := fmt.Sprint(answer, answer.Advice); err != nil || !strings.Contains(text, "does not fit") || !strings.Contains(text, fmt.Sprintf("resolve order %d --result", task)) {
					t.Errorf("why: %s, %v", text, err)
				}
				if now, err := n.Client().Overview(ctx); err != nil || len(now.Troubles) != 1 || now.Troubles[0].Code != "wrong-result" {
					t.Errorf("now: %+v, %v", now.Troubles, err)
				}
				succeeds(t, c.act(ctx, n.Client(), task))
				time.Sleep(time.Minute) // simulated; the run ends
				if in, err := n.Client().Status(ctx, id); err != nil || in.Status != c.status {
					t.Errorf("it is %v, and waits for %v: %v", in.Status, in.Waiting, err)
				}
				s.saw(t, thirty+c.want)
			})
		})
	}
}

func TestWrongResultByTokenWaitsForAnother(t *testing.T) {
	type receipt struct{ Ref string }
	pay, order := reprise.NewActivity[int, receipt]("pay"), reprise.NewOrchestrator[int, receipt]("order")
	typo := history.Payload(`{"Reff":"x"}`)
	for name, then := range map[string]func(t *testing.T, c *client.Client, token string){
		"after a failure and a rewind": func(t *testing.T, c *client.Client, token string) {
			ctx := t.Context()
			succeeds(t, c.CompleteActivity(ctx, token, typo))
			succeeds(t, client.ResolveFailed(ctx, c, "order", waitsForResult(t, c, "order"), errSoldOut))
			time.Sleep(time.Minute) // simulated; the run fails
			succeeds(t, c.Rewind(ctx, "order", ""))
			succeeds(t, client.Resolve(ctx, c, "order", waitsForResult(t, c, "order"), receipt{"x"}))
			time.Sleep(time.Minute) // simulated; the run ends
			if in, err := c.Status(ctx, "order"); err != nil || string(in.Output) != `{"Ref":"x"}` {
				t.Errorf("it is %v with %s: %v", in.Status, in.Output, err)
			}
		},
		"during a cancellation": func(t *testing.T, c *client.Client, token string) {
			ctx := t.Context()
			succeeds(t, client.Cancel(ctx, c, "order"))
			time.Sleep(time.Second) // simulated; the code sees the cancellation
			succeeds(t, c.CompleteActivity(ctx, token, typo))
			time.Sleep(time.Second) // simulated; the code sees the result
			if in, err := c.Status(ctx, "order"); err != nil || in.Status != history.Canceled || len(in.ToCheck) != 1 {
				t.Errorf("it is %v, with %v to check: %v", in.Status, in.ToCheck, err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				r, tokens := reprise.NewRegistry(), make(chan string, 2)
				reprise.Bind(r, pay, func(ctx context.Context, _ int) (receipt, error) {
					tokens <- reprise.Attempt(ctx).Token()
					return receipt{}, reprise.ErrPending
				})
				reprise.Bind(r, order, func(o *reprise.Orchestration, _ int) (receipt, error) { return pay.Call(o, 1) })
				c := start(t, r).Client()
				_, err := client.Run(t.Context(), c, order, 0, client.WithID("order"))
				succeeds(t, err)
				time.Sleep(time.Second) // simulated; the activity hands out its token
				if then(t, c, <-tokens); len(tokens) > 0 {
					t.Error("the activity has run again")
				}
			})
		})
	}
}
