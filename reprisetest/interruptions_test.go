//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var (
	lorry      = reprise.NewActivity[string, string]("lorry")
	haulage    = reprise.NewOrchestrator[string, string]("haulage")
	milestones = reprise.NewStream[int]("milestones")
	errNoRoad  = reprise.NewError("no_road", "there is no road")
)

// haul is a run with one activity, and notes each call of its function.
type haul struct {
	*site
	t   *testing.T
	run client.Handle[string]

	mu      sync.Mutex
	lasted  []time.Duration // of the calls that have returned, in whole minutes
	callers []reprise.AttemptInfo
}

// startHaul passes fn the number of its call, from 1.
func startHaul(t *testing.T, start starter, fn func(ctx context.Context, call int) error, opts ...reprise.ActivityOption) *haul {
	h, r := &haul{t: t}, reprise.NewRegistry()
	reprise.Bind(r, lorry, func(ctx context.Context, _ string) (string, error) {
		attempt, began := reprise.Attempt(ctx), time.Now()
		h.mu.Lock()
		h.callers = append(h.callers, attempt)
		call := len(h.callers)
		h.mu.Unlock()
		err := fn(ctx, call)
		h.mu.Lock()
		defer h.mu.Unlock()
		h.lasted = append(h.lasted, time.Since(began).Round(time.Minute)/time.Minute)
		return "arrived", err
	})
	reprise.Bind(r, haulage, func(o *reprise.Orchestration, _ string) (string, error) {
		out, err := lorry.Call(o, "", opts...)
		if errors.Is(err, reprise.ErrOutcomeUnknown) {
			return "unknown", nil
		}
		return out, err
	})
	h.site = mayPark(start)(t, r) // a slow local activity parks its run meanwhile
	var err error
	if h.run, err = client.Run(t.Context(), h.Client(), haulage, ""); err != nil {
		t.Fatal(err)
	}
	return h
}

// ends checks the output, and for how many minutes each call has run. All calls are the same attempt.
func (h *haul) ends(output string, minutes ...time.Duration) {
	h.t.Helper()
	if got, err := h.run.Result(h.t.Context()); got != output || err != nil {
		h.t.Fatalf("the run returned %q, %v; want %q", got, err, output)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Equal(h.lasted, minutes) {
		h.t.Errorf("the calls took %d minutes; want %d", h.lasted, minutes)
	}
	for _, a := range h.callers {
		if a.Key != h.callers[0].Key || a.Number != 1 {
			h.t.Errorf("attempt %d has the key %q; want attempt 1 with %q", a.Number, a.Key, h.callers[0].Key)
		}
	}
}

// shows checks the codes of all troubles.
func (h *haul) shows(codes ...string) {
	h.t.Helper()
	now, err := h.Client().Overview(h.t.Context())
	var got []string
	for _, trouble := range now.Troubles {
		got = append(got, trouble.Code)
	}
	if err != nil || !slices.Equal(got, codes) {
		h.t.Errorf("now shows %+v, %v; want %q", now.Troubles, err, codes)
	}
}

func (h *haul) explains(texts ...string) {
	h.t.Helper()
	answer, err := h.Client().Why(h.t.Context(), h.run.ID())
	for _, want := range texts {
		if got := fmt.Sprint(answer.Sentences, answer.Advice); err != nil || !strings.Contains(got, want) {
			h.t.Errorf("why says %s, %v; want %q", got, err, want)
		}
	}
}

func drive(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// localOrNot is bothWays, with ordinary and with local activities.
func localOrNot(t *testing.T, test func(*testing.T, starter, ...reprise.ActivityOption)) {
	t.Run("dispatched", func(t *testing.T) { bothWays(t, func(t *testing.T, start starter) { test(t, start) }) })
	t.Run("local", func(t *testing.T) { bothWays(t, func(t *testing.T, start starter) { test(t, start, reprise.Local()) }) })
}

func TestIdleLimitDoublesUntilSlowWorkEnds(t *testing.T) {
	localOrNot(t, func(t *testing.T, start starter, opts ...reprise.ActivityOption) {
		slow := func(ctx context.Context, _ int) error { return reprise.NonRetryable(drive(ctx, 50*time.Minute)) }
		startHaul(t, start, slow, append(opts, reprise.Retry(1, 0))...).ends("arrived", 10, 20, 40, 50)
	})
}

func TestLateSuccessCounts(t *testing.T) {
	localOrNot(t, func(t *testing.T, start starter, opts ...reprise.ActivityOption) {
		startHaul(t, start, func(ctx context.Context, _ int) error {
			<-ctx.Done()
			if cause := context.Cause(ctx); !strings.Contains(cause.Error(), "no sign of life for 10m") {
				t.Errorf("the cause is %v", cause)
			}
			time.Sleep(15 * time.Minute)
			return nil
		}, opts...).ends("arrived", 25)
	})
}

func TestSignsOfLifeKeepAnAttemptGoing(t *testing.T) {
	for name, sign := range map[string]func(context.Context) error{
		"heartbeat": func(ctx context.Context) error { return reprise.Heartbeat(ctx, nil) },
		"write":     func(ctx context.Context) error { return milestones.Write(ctx, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			localOrNot(t, func(t *testing.T, start starter, opts ...reprise.ActivityOption) {
				h := startHaul(t, start, func(ctx context.Context, _ int) (err error) {
					for range 4 {
						err = errors.Join(err, drive(ctx, 9*time.Minute), sign(ctx))
					}
					return err
				}, opts...)
				if time.Sleep(35 * time.Minute); len(opts) == 0 {
					h.shows()
				}
				h.ends("arrived", 36)
			})
		})
	}
}

func TestItemsOfAnInterruptedCallAreDropped(t *testing.T) {
	localOrNot(t, func(t *testing.T, start starter, opts ...reprise.ActivityOption) {
		h := startHaul(t, start, func(ctx context.Context, call int) error {
			return errors.Join(milestones.Write(ctx, call), drive(ctx, 15*time.Minute))
		}, opts...)
		h.ends("arrived", 10, 15)
		var got []int
		for item, err := range client.Read(t.Context(), h.Client(), h.run.ID(), milestones) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, item.Value)
		}
		if !slices.Equal(got, []int{2}) {
			t.Errorf("the stream has %v; want only the item of the second call", got)
		}
	})
}

func TestInterruptedCallMayHaveActed(t *testing.T) {
	hangsOnce := func(ctx context.Context, call int) error {
		if call == 1 {
			return drive(ctx, time.Hour)
		}
		return errNoRoad
	}
	t.Run("refused", func(t *testing.T) {
		localOrNot(t, func(t *testing.T, start starter, opts ...reprise.ActivityOption) {
			startHaul(t, start, hangsOnce, opts...).ends("unknown", 10, 0)
		})
	})
	t.Run("canceled", func(t *testing.T) {
		bothWays(t, func(t *testing.T, start starter) {
			h := startHaul(t, start, func(ctx context.Context, _ int) error {
				<-ctx.Done()
				time.Sleep(10 * time.Second)
				return errNoRoad
			})
			time.Sleep(10*time.Minute + 5*time.Second)
			if err := h.run.Cancel(t.Context()); err != nil {
				t.Fatal(err)
			}
			h.ends("unknown", 10)
		})
	})
}

func TestFunctionThatIgnoresItsContextIsShownAndAwaited(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		h := startHaul(t, start, func(ctx context.Context, call int) error {
			if call == 1 {
				time.Sleep(time.Hour)
			}
			return ctx.Err()
		})
		time.Sleep(9 * time.Minute)
		h.shows()
		time.Sleep(3 * time.Minute)
		h.shows("idle")
		h.explains("no sign of life since", "waits until the function returns", "resolve")
		h.ends("arrived", 60, 0)
	})
}

func TestIdleLimitSurvivesACrash(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		h := startHaul(t, start, func(ctx context.Context, _ int) error { return drive(ctx, 30*time.Minute) })
		time.Sleep(35 * time.Minute)
		h.shows("interrupted")
		h.explains("interrupted before, after 20m0s", "twice as long")
		if h.killCode(); h.host != "n1" {
			h.Crash()
		}
		h.ends("arrived", 10, 20, 5, 30)
	})
}

func TestSomeAttemptsAreNotInterrupted(t *testing.T) {
	for name, c := range map[string]struct {
		option reprise.ActivityOption
		shown  []string
	}{
		"AtMostOnce":       {reprise.AtMostOnce(), []string{"idle-at-most-once"}},
		"Timeout":          {option: reprise.Timeout(2 * time.Hour)},
		"HeartbeatTimeout": {option: reprise.HeartbeatTimeout(2 * time.Hour)},
		"ScheduleToClose":  {option: reprise.ScheduleToClose(2 * time.Hour)},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				h := startHaul(t, start, func(ctx context.Context, _ int) error { return drive(ctx, time.Hour) }, c.option)
				time.Sleep(30 * time.Minute)
				h.shows(c.shown...)
				h.ends("arrived", 60)
			})
		})
	}
}

func TestLongWaitForACompletionIsShown(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		h := startHaul(t, start, func(context.Context, int) error { return reprise.ErrPending })
		time.Sleep(9 * time.Minute)
		h.shows()
		time.Sleep(time.Hour)
		h.shows("not-completed")
		in, err := h.run.Status(t.Context())
		if err != nil || len(in.Causes) != 1 || in.Causes[0].State != history.ActivityByToken {
			t.Fatalf("causes %+v, %v", in.Causes, err)
		}
		if err := client.CompleteActivity(t.Context(), h.Client(), in.Causes[0].Token, "by hand"); err != nil {
			t.Fatal(err)
		}
		h.ends("by hand", 0)
	})
}
