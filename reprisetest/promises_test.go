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

var errReset = errors.New("the connection was reset")

// promising is like errands, but binds the chore with options that the descriptor of its caller lacks.
func promising(bound []reprise.ActivityOption, fn func(context.Context, int) (string, error), opts ...reprise.ActivityOption) *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, errand, func(o *reprise.Orchestration, n int) (string, error) { return chore.Call(o, n, opts...) })
	if fn != nil {
		reprise.Bind(r, reprise.NewActivity[int, string](chore.Name(), bound...), fn)
	}
	return r
}

var onlyOnce = []reprise.ActivityOption{reprise.AtMostOnce()}

func TestBoundAtMostOnceHoldsForOtherCallers(t *testing.T) {
	callers := map[string]reprise.ActivityOption{
		"default": reprise.Timeout(time.Minute),
		"policy":  reprise.Retry(3, time.Second),
		"handler": reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Second, c.Attempt < 3 }),
	}
	for _, trouble := range []string{"error", "timeout", "kill", "termination"} {
		for name, retries := range callers {
			t.Run(trouble+"/"+name, func(t *testing.T) {
				bothWays(t, func(t *testing.T, start starter) {
					began := make(chan int, 10)
					var mended atomic.Bool
					s := start(t, promising(onlyOnce, func(ctx context.Context, _ int) (string, error) {
						if began <- reprise.Attempt(ctx).Number; mended.Load() {
							return "paid", nil
						}
						if trouble != "error" {
							<-ctx.Done()
						}
						return "", errReset
					}, retries, reprise.Timeout(time.Minute)), brief)
					c, ctx := s.Client(), t.Context()
					h := begin(t, c, "e")
					if n := receive(t, began); n != 1 {
						t.Errorf("the first attempt has the number %d", n)
					}
					switch trouble {
					case "kill":
						s.killCode()
					case "termination":
						if err := h.Terminate(ctx, "stop"); err != nil {
							t.Fatal(err)
						}
					}
					if _, err := h.Result(ctx); !errors.Is(err, reprise.ErrOutcomeUnknown) && trouble != "termination" || len(began) > 0 {
						t.Fatalf("%v, after %d more attempts", err, len(began))
					}
					if in, err := h.Status(ctx); err != nil || len(in.ToCheck) != 1 {
						t.Errorf("to check: %v, %v", in.ToCheck, err)
					}
					mended.Store(true)
					s.Crash() // the guard is stored
					if err := h.Rewind(ctx, ""); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "is to run at most once") {
						t.Fatalf("the rewind: %v; want a refusal", err)
					}
					if err := c.RewindWith(ctx, "e", client.RewindOptions{Undone: history.Undone("").AllowRepeats()}); err != nil {
						t.Fatal(err)
					}
					if wantResult(t, h, "paid"); len(began) != 1 {
						t.Errorf("%d attempts after the rewind", len(began))
					}
				})
			})
		}
	}
}

func TestBoundAtMostOnceLeavesAnswersToTheCaller(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		s := start(t, promising(onlyOnce, func(ctx context.Context, _ int) (string, error) {
			if n := reprise.Attempt(ctx).Number; n > 2 {
				return fmt.Sprint("attempt ", n), nil
			}
			return "", reprise.NewError("refused", "busy")
		}, reprise.Retry(3, time.Second)), brief)
		wantResult(t, begin(t, s.Client(), "e"), "attempt 3")
	})
}

func TestPromisesOfAWorkerThatConnectsLater(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		s := start(t, promising(nil, nil), brief)
		h := begin(t, s.Client(), "e")
		time.Sleep(time.Minute)
		s.Crash()
		began, r := make(chan struct{}, 10), reprise.NewRegistry()
		reprise.Bind(r, reprise.NewActivity[int, string](chore.Name(), onlyOnce...), func(ctx context.Context, _ int) (string, error) {
			began <- struct{}{}
			<-ctx.Done()
			return "", ctx.Err()
		})
		s.host = "w2"
		kill := s.runWorker(t, r)
		receive(t, began)
		kill()
		s.host = "w3"
		s.runWorker(t, r)
		if _, err := h.Result(t.Context()); !errors.Is(err, reprise.ErrOutcomeUnknown) || len(began) > 0 {
			t.Errorf("%v, after %d more attempts", err, len(began))
		}
	})
}

func TestBoundLimiterHoldsUnlessTheCallNamesOne(t *testing.T) {
	bank := reprise.NewLimiter("bank", reprise.Units(2, time.Minute))
	bound := []reprise.ActivityOption{reprise.Uses(bank), reprise.LimiterKey("eu"), reprise.Cost(2)}
	for name, c := range map[string]struct {
		opts    []reprise.ActivityOption
		limited bool
	}{"none": {nil, true}, "its own": {[]reprise.ActivityOption{reprise.Uses(reprise.NewLimiter("free"))}, false}} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				began := make(chan time.Time, 10)
				s := start(t, promising(bound, func(ctx context.Context, _ int) (string, error) {
					began <- time.Now()
					return fmt.Sprint("attempt ", reprise.Attempt(ctx).Number), nil
				}, c.opts...), brief)
				all := []client.Handle[string]{begin(t, s.Client(), "a"), begin(t, s.Client(), "b"), begin(t, s.Client(), "c")}
				time.Sleep(10 * time.Second)
				s.Crash()
				for _, h := range all {
					wantResult(t, h, "attempt 1")
				}
				first, second, third := receive(t, began), receive(t, began), receive(t, began)
				if gap := min(second.Sub(first), third.Sub(second)); gap > 50*time.Second != c.limited || len(began) > 0 {
					t.Errorf("the attempts were %v apart, and %d more have followed", gap, len(began))
				}
			})
		})
	}
}

// A call that names both Local and AtMostOnce fails, too.
func TestLocalCallCannotKeepPromises(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		s := start(t, promising(onlyOnce, func(context.Context, int) (string, error) {
			t.Error("the function has run")
			return "", nil
		}, reprise.Local()), brief)
		h := begin(t, s.Client(), "e")
		if _, err := h.Result(t.Context()); err == nil || !strings.Contains(err.Error(), "remove the option Local") {
			t.Errorf("got %v", err)
		}
		if in, err := h.Status(t.Context()); err != nil || len(in.ToCheck) > 0 {
			t.Errorf("to check: %v, %v", in.ToCheck, err)
		}
	})
}
