//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func succeeds(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// wantSpoken reads the stream to its end, with and without retractions.
func wantSpoken(t *testing.T, c *client.Client, want string) {
	t.Helper()
	for _, opts := range [][]client.ReadOption{{client.FinalOnly()}, nil} {
		var items []client.Item[string]
		for item, err := range client.Read(t.Context(), c, "talk", spoken, opts...) {
			succeeds(t, err)
			items = item.Apply(items)
		}
		var got strings.Builder
		for _, item := range items {
			got.WriteString(item.Value)
		}
		if got.String() != want {
			t.Fatalf("the stream has %.50q, want %.50q", got.String(), want)
		}
	}
}

// The result comes after two seconds, and waits in the inbox through a crash.
func TestItemsAreFinalOnlyIfTheCodeGetsTheResult(t *testing.T) {
	type speech = reprise.Future[reprise.None]
	within := func(d time.Duration) func(*reprise.Orchestration, speech) error {
		return func(o *reprise.Orchestration, f speech) error {
			if _, err := reprise.WithTimeout(o, d, f); err != nil {
				return errors.Join(spoken.Publish(o, "fallback."), o.Sleep(time.Second))
			}
			return nil
		}
	}
	for name, c := range map[string]struct {
		code      func(*reprise.Orchestration, speech) error
		want, old string // under old rules, the code does not wait for a canceled call
	}{
		"in time":    {within(3 * time.Second), "slow.", "slow."},
		"too late":   {within(time.Second), "slow.", "fallback."},
		"ended":      {func(o *reprise.Orchestration, _ speech) error { return o.Sleep(time.Second) }, "slow.", ""},
		"terminated": {within(time.Hour), "", ""},
		"canceled after a look": {func(o *reprise.Orchestration, f speech) error {
			slept := o.Sleep(time.Second)
			_, _, err := reprise.NewEvent[int]("none").TryReceive(o)
			f.Cancel(o)
			return errors.Join(slept, err, o.Sleep(time.Second))
		}, "slow.", ""},
	} {
		t.Run(name, func(t *testing.T) {
			underEachRules(t, func(t *testing.T, start starter, rules rules) {
				r, ctx := rules.registry(), t.Context()
				reprise.Bind(r, speak, reprise.NoOutput(func(ctx context.Context, _ reprise.None) error {
					time.Sleep(1500 * time.Millisecond) // simulated
					return sayAll(ctx, spoken, "slow.")
				}))
				reprise.Bind(r, speaking, reprise.NoOutput(func(o *reprise.Orchestration, in reprise.None) error { return c.code(o, speak.Start(o, in)) }))
				s := start(t, r)
				_, err := client.Run(ctx, s.Client(), speaking, reprise.None{}, client.WithID("talk"))
				time.Sleep(500 * time.Millisecond) // simulated; the activity begins
				succeeds(t, err, s.Client().Suspend(ctx, "talk", ""))
				time.Sleep(4 * time.Second) // simulated; the timer and the result arrive
				if s.Crash(); name == "terminated" {
					succeeds(t, s.Client().Terminate(ctx, "talk", nil))
				} else {
					succeeds(t, s.Client().Resume(ctx, "talk", ""))
				}
				want := c.want
				if rules == oldRules {
					want = c.old
				}
				wantSpoken(t, s.Client(), want)
			})
		})
	}
}

// Under old rules, the code fails before it reaches a result. It then fails once more, so that a second rewind returns
// that result, too.
func TestRewindAppendsRetractedItemsOnce(t *testing.T) {
	for _, size := range []int{1, 250 << 10} {
		bothWays(t, func(t *testing.T, start starter) {
			const items = 17
			r, ctx := oldRules.registry(), t.Context()
			sibling := bindFailsOnce(r)
			var runs atomic.Int32
			reprise.Bind(r, speak, reprise.NoOutput(func(ctx context.Context, _ reprise.None) (err error) {
				runs.Add(1)
				time.Sleep(2 * time.Second) // simulated; the sibling fails first
				for range items {
					err = errors.Join(err, spoken.Write(ctx, strings.Repeat("x", size)))
				}
				return err
			}))
			reprise.Bind(r, speaking, reprise.NoOutput(func(o *reprise.Orchestration, in reprise.None) error {
				speech, other := speak.Start(o, in), sibling.Start(o, in)
				_, _ = reprise.Race(o, speech, other) // the run fails in any case
				return errStutter
			}))
			c := start(t, r).Client()
			defer time.Sleep(2 * time.Second) // simulated; canceled attempts return
			_, err := client.Run(ctx, c, speaking, reprise.None{}, client.WithID("talk"))
			time.Sleep(500 * time.Millisecond) // simulated; the activities begin
			succeeds(t, err, c.Suspend(ctx, "talk", ""))
			time.Sleep(4 * time.Second) // simulated; both outcomes arrive
			succeeds(t, c.Resume(ctx, "talk", ""))
			wantSpoken(t, c, "")
			if size > 1 {
				if err := c.Rewind(ctx, "talk", ""); err == nil || !strings.Contains(err.Error(), "--allow-repeats") {
					t.Fatalf("got %v", err)
				}
				succeeds(t, c.RewindWith(ctx, "talk", client.RewindOptions{Undone: history.Undone("").AllowRepeats()}))
				if wantSpoken(t, c, ""); runs.Load() != 2 {
					t.Errorf("%d runs", runs.Load())
				}
				return
			}
			for range 2 {
				succeeds(t, c.Rewind(ctx, "talk", ""))
				if wantSpoken(t, c, strings.Repeat("x", items)); runs.Load() != 1 {
					t.Errorf("%d runs", runs.Load())
				}
			}
		})
	}
}

// Each attempt writes one digit, and each run has two attempts.
func TestRewoundActivityGoesOnFromItsProgress(t *testing.T) {
	twice := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Second, c.Attempt%2 == 1 })
	for name, retries := range map[string]reprise.Retries{"policy": reprise.Retry(2, time.Second), "handler": twice} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				r := reprise.NewRegistry()
				reprise.Bind(r, speak, reprise.NoOutput(func(ctx context.Context, _ reprise.None) error {
					done, err := reprise.Progress[int](ctx)
					if err = errors.Join(err, spoken.KeepAtHeartbeats().Write(ctx, fmt.Sprint(done))); done == 5 {
						return err
					}
					return errors.Join(err, reprise.Heartbeat(ctx, done+1), spoken.KeepAtHeartbeats().Write(ctx, "x"), errStutter)
				}))
				reprise.Bind(r, speaking, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) {
					return speak.Call(o, in, retries)
				})
				c := start(t, r).Client()
				_, _, err := listen(t, c)
				for i := 0; err != nil && i < 4; i++ {
					succeeds(t, c.Rewind(t.Context(), "talk", ""))
					in, failed := c.Wait(t.Context(), "talk")
					err = errors.Join(failed, c.Outcome(in))
				}
				wantSpoken(t, c, "012345")
			})
		})
	}
}

// The activity begins after the failure to which the rewind goes back, and still runs at the end.
func TestProgressFindsAnActivityThatIsStartedAgain(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		sibling := bindFailsOnce(r)
		reprise.Bind(r, speak, reprise.NoOutput(func(ctx context.Context, _ reprise.None) error {
			done, err := reprise.Progress[int](ctx)
			if done > 0 {
				return sayAll(ctx, spoken, "345")
			}
			err = errors.Join(err, sayAll(ctx, spoken.KeepAtHeartbeats(), "012"), reprise.Heartbeat(ctx, 3))
			<-ctx.Done()
			return errors.Join(err, ctx.Err())
		}))
		reprise.Bind(r, speaking, reprise.NoOutput(func(o *reprise.Orchestration, in reprise.None) error {
			_, err := sibling.Call(o, in)
			if err == nil {
				err = o.Sleep(time.Second) // the activity gets another ID
			}
			speak.Start(o, in)
			return errors.Join(err, o.Sleep(5*time.Second), o.Sleep(time.Second))
		}))
		c := start(t, r).Client()
		if _, left, err := listen(t, c); left != "012" || err == nil {
			t.Fatalf("got %q, %v", left, err)
		}
		succeeds(t, c.RewindWith(t.Context(), "talk", decide(history.RunAgain, sibling.Name(), speak.Name())))
		wantSpoken(t, c, "012345")
	})
}

// The code has cleaned up what the progress stands for.
func TestProgressWithoutKeptItemsEndsWithItsActivity(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		var failed atomic.Bool
		reprise.Bind(r, speak, reprise.NoOutput(func(ctx context.Context, _ reprise.None) error {
			done, err := reprise.Progress[int](ctx)
			if err = errors.Join(err, spoken.Write(ctx, fmt.Sprint("from ", done))); failed.Swap(true) {
				return err
			}
			return errors.Join(err, reprise.Heartbeat(ctx, 3), errStutter)
		}))
		reprise.Bind(r, speaking, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) {
			return speak.Call(o, in, reprise.Retry(1, time.Second))
		})
		c := start(t, r).Client()
		if _, _, err := listen(t, c); err == nil {
			t.Fatal("the run has completed")
		}
		succeeds(t, c.Rewind(t.Context(), "talk", ""))
		wantSpoken(t, c, "from 0")
	})
}

// Under old rules, the first execution continues as new before it reaches a result. The second one gets its own, and
// never ends.
func TestFinalItemsReachReadersOfAnOpenRun(t *testing.T) {
	underEachRules(t, func(t *testing.T, start starter, rules rules) {
		r, ctx := rules.registry(), t.Context()
		say, rounds := reprise.NewActivity[string, reprise.None]("say"), reprise.NewOrchestrator[string, reprise.None]("rounds")
		reprise.Bind(r, say, reprise.NoOutput(func(ctx context.Context, text string) error {
			defer time.Sleep(1500 * time.Millisecond) // simulated
			return spoken.Write(ctx, text)
		}))
		reprise.Bind(r, rounds, reprise.NoOutput(func(o *reprise.Orchestration, text string) error {
			if say.Start(o, text); text == "new" {
				return o.Sleep(time.Hour)
			}
			if err := o.Sleep(time.Second); err != nil {
				return err
			}
			return rounds.ContinueAsNew(o, "new")
		}))
		c := start(t, r).Client()
		_, err := client.Run(ctx, c, rounds, "old", client.WithID("talk"))
		time.Sleep(500 * time.Millisecond) // simulated; the activity begins
		succeeds(t, err, c.Suspend(ctx, "talk", ""))
		time.Sleep(2 * time.Second) // simulated; the timer and the result arrive
		succeeds(t, c.Resume(ctx, "talk", ""))
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		want := []string{"old", "new"}
		if rules == oldRules {
			want = want[1:]
		}
		for item, err := range client.Read(ctx, c, "talk", spoken, client.FinalOnly()) {
			if item.Value != want[0] || err != nil {
				t.Errorf("got %q, %v; want %q", item.Value, err, want[0])
			}
			if want = want[1:]; len(want) == 0 {
				return
			}
		}
		t.Error("the stream has ended")
	})
}
