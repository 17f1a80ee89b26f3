//go:build long

package reprisetest_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	spoken   = reprise.NewStream[string]("spoken")
	speak    = reprise.NewActivity[reprise.None, reprise.None]("speak", reprise.Retry(3, time.Second))
	speaking = reprise.NewOrchestrator[reprise.None, reprise.None]("speaking")
)

// speaker binds an orchestrator that publishes "(" and ")" around an activity.
func speaker(fn func(context.Context) error, opts ...reprise.ActivityOption) *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, speak, reprise.NoOutput(func(ctx context.Context, _ reprise.None) error { return fn(ctx) }))
	reprise.Bind(r, speaking, reprise.NoOutput(func(o *reprise.Orchestration, in reprise.None) error {
		if err := spoken.Publish(o, "("); err != nil {
			return err
		}
		_, err := speak.Call(o, in, opts...)
		return errors.Join(err, spoken.Publish(o, ")"))
	}))
	return r
}

// listen runs the orchestration and reads its stream to the end. It returns all that came, with "-" for a
// retraction, what is left of that, and the error of the orchestration.
func listen(t testing.TB, c *client.Client) (came, left string, err error) {
	t.Helper()
	run, err := client.Run(t.Context(), c, speaking, reprise.None{}, client.WithID("talk"))
	if err != nil {
		t.Fatal(err)
	}
	var items []client.Item[string]
	for item, err := range client.Read(t.Context(), c, "talk", spoken) {
		if err != nil {
			t.Fatal(err)
		}
		if items, came = item.Apply(items), came+item.Value; item.Retract {
			came += "-"
		}
	}
	for _, item := range items {
		left += item.Value
	}
	_, err = run.Result(t.Context())
	return came, left, err
}

// sayAll writes each letter, and lets simulated time pass after it.
func sayAll(ctx context.Context, s reprise.Stream[string], letters string) error {
	for _, letter := range letters {
		if err := s.Write(ctx, string(letter)); err != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond) // simulated
	}
	return nil
}

var errStutter = reprise.NewError("stutter", "stutter")

func TestStreamsKeepWhatSucceeds(t *testing.T) {
	failsOnce := func(ctx context.Context) error {
		if reprise.Attempt(ctx).Number == 1 {
			return errors.Join(sayAll(ctx, spoken, "xy"), errStutter)
		}
		return errors.Join(sayAll(ctx, spoken, "ab"), spoken.Write(ctx, "c"))
	}
	for name, c := range map[string]struct {
		fn         func(context.Context) error
		options    []reprise.ActivityOption
		came, left string
	}{
		"retry": {failsOnce, nil, "(xy-abc)", "(abc)"},
		"local": {failsOnce, []reprise.ActivityOption{reprise.Local()}, "(abc)", "(abc)"},
		"timeout": {func(ctx context.Context) error {
			if reprise.Attempt(ctx).Number > 1 {
				return nil
			}
			err := spoken.Write(ctx, "x")
			<-ctx.Done()
			return errors.Join(err, spoken.Write(context.WithoutCancel(ctx), ""))
		}, []reprise.ActivityOption{reprise.Timeout(time.Second)}, "(x-)", "()"},
		"resume": {func(ctx context.Context) error {
			done, err := reprise.Progress[int](ctx)
			for ; err == nil && done < 5; done++ {
				if err = sayAll(ctx, spoken.KeepAtHeartbeats(), "abcde"[done:done+1]); done == 3 && reprise.Attempt(ctx).Number == 1 {
					return errStutter
				}
				err = errors.Join(err, reprise.Heartbeat(ctx, done+1))
			}
			return err
		}, nil, "(abcd-de)", "(abcde)"},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				if came, left, err := listen(t, start(t, speaker(c.fn, c.options...)).Client()); came != c.came || left != c.left || err != nil {
					t.Errorf("%q came and %q is left, want %q and %q; %v", came, left, c.came, c.left, err)
				}
			})
		})
	}
}

// The saved progress and the kept items agree, although the last heartbeats die with the process.
func TestStreamsResumeAfterAKill(t *testing.T) {
	const text = "abcdefghijklmnopqrstuvwxyz"
	bothWays(t, func(t *testing.T, start starter) {
		s := start(t, speaker(func(ctx context.Context) error {
			done, err := reprise.Progress[int](ctx)
			for ; err == nil && done < len(text); done++ {
				if err = sayAll(ctx, spoken.KeepAtHeartbeats(), text[done:done+1]); err == nil {
					err = reprise.Heartbeat(ctx, done+1)
				}
			}
			return err
		}))
		if _, err := client.Run(t.Context(), s.Client(), speaking, reprise.None{}, client.WithID("talk")); err != nil {
			t.Fatal(err)
		}
		for item, err := range client.Read(t.Context(), s.Client(), "talk", spoken) {
			if err != nil || item.Value == "r" {
				break
			}
		}
		s.killCode()
		left, writers := "", map[int64]bool{}
		for item, err := range client.Read(t.Context(), s.Client(), "talk", spoken, client.FinalOnly()) {
			if err != nil {
				t.Fatal(err)
			}
			left, writers[item.Task] = left+item.Value, true
		}
		if left != "("+text+")" || len(writers) != 3 {
			t.Errorf("%q is left, from %d writers", left, len(writers))
		}
	})
}

// The items are more than a buffer holds, so the goroutines also wait for room.
func TestGoroutinesShareAStream(t *testing.T) {
	pad := strings.Repeat(" ", 20<<10)
	bothWays(t, func(t *testing.T, start starter) {
		_, left, err := listen(t, start(t, speaker(func(ctx context.Context) error {
			var all sync.WaitGroup
			errs := make([]error, 4)
			for g := range errs {
				all.Go(func() {
					for i := range 10 {
						errs[g] = errors.Join(errs[g], spoken.Write(ctx, fmt.Sprintf(" %d%d%s", g, i, pad)))
					}
				})
			}
			all.Wait()
			return errors.Join(errs...)
		})).Client())
		got := strings.Fields(strings.Trim(left, "()"))
		slices.SortStableFunc(got, func(a, b string) int { return int(a[0]) - int(b[0]) })
		if err != nil || len(got) != 40 || !slices.IsSorted(got) || len(slices.Compact(got)) != 40 {
			t.Errorf("got %v, %v", got, err)
		}
	})
}

// The activity ignores the error, and still fails. The orchestrator has one of the streams.
func TestTooManyStreamsFailTheActivity(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		var refused error
		attempts := 0
		_, left, err := listen(t, start(t, speaker(func(ctx context.Context) error {
			attempts++
			for i := range history.MaxStreams {
				refused = sayAll(ctx, reprise.NewStream[string](fmt.Sprint("s", i)), "xx")
			}
			return nil
		})).Client())
		if !errors.Is(err, reprise.ErrStreamFull) || !errors.Is(refused, reprise.ErrStreamFull) || attempts != 1 || left != "()" {
			t.Errorf("after %d attempts, %q is left; the write: %v; the orchestration: %v", attempts, left, refused, err)
		}
	})
}

func TestStreamsThroughFaults(t *testing.T) {
	t.Setenv("REPRISETEST_SEED", cmp.Or(os.Getenv("REPRISETEST_SEED"), fmt.Sprint(dose.Seed(1))))
	reprisetest.Explore(t, func(t testing.TB) {
		r := speaker(func(ctx context.Context) error { return sayAll(ctx, spoken, "abc") })
		if came, left, err := listen(t, reprisetest.Start(t, r).Client()); left != "(abc)" || err != nil {
			t.Errorf("%q came and %q is left; %v", came, left, err)
		}
	}, reprisetest.Runs(10))
}
