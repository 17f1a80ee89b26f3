//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	tillCharge = reprise.NewActivity[int, int]("till.charge")
	tillRefund = reprise.NewActivity[int, int]("till.refund")
	tillShip   = reprise.NewActivity[int, int]("till.ship")
	tillOrder  = reprise.NewOrchestrator[int, int]("till.order")

	errSoldOut     = reprise.NewError("till.sold_out", "sold out")
	errUnavailable = errors.New("503 Service Unavailable")
)

// troubledTill is a shop whose steps fail as a test says.
type troubledTill struct {
	options []reprise.ActivityOption
	// fails returns the error of an attempt. It may be missing for a step.
	fails map[string]func(ctx context.Context, attempt int) error

	mu       sync.Mutex
	attempts []string
	keys     map[string]bool
}

func (s *troubledTill) registry() *reprise.Registry {
	r := reprise.NewRegistry()
	s.keys = make(map[string]bool)
	for _, step := range []reprise.Activity[int, int]{tillCharge, tillRefund, tillShip} {
		name := strings.TrimPrefix(step.Name(), "till.")
		reprise.Bind(r, step, func(ctx context.Context, _ int) (int, error) {
			a := reprise.Attempt(ctx)
			s.mu.Lock()
			s.attempts, s.keys[a.Key] = append(s.attempts, name), true
			s.mu.Unlock()
			if fail := s.fails[name]; fail != nil {
				return 1, fail(ctx, a.Number)
			}
			return 1, nil
		})
	}
	reprise.Bind(r, tillOrder, func(o *reprise.Orchestration, _ int) (_ int, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err = reprise.Step(o, &saga, tillCharge.With(s.options...), tillRefund.With(s.options...), 1).Await(o); err != nil {
			return 0, err
		}
		return tillShip.Call(o, 1, s.options...)
	})
	return r
}

// saw checks the attempts, and that each step has had one key.
func (s *troubledTill) saw(t *testing.T, want string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Join(s.attempts, " "); got != strings.TrimSpace(want) {
		t.Errorf("attempts: %s; want %s", got, want)
	}
	if steps := slices.Compact(slices.Clone(s.attempts)); len(s.keys) != len(steps) {
		t.Errorf("the steps %v had the keys %v", steps, s.keys)
	}
}

type tillFaults = map[string]func(context.Context, int) error

func failsUpTo(attempts int, err error) func(context.Context, int) error {
	return func(_ context.Context, attempt int) error {
		if attempt <= attempts {
			return err
		}
		return nil
	}
}

// throttling looks like an error of AWS, which has a type for each code.
type throttling struct{}

func (*throttling) Error() string        { return "slow down" }
func (*throttling) ErrorCode() string    { return "ThrottlingException" }
func (*throttling) ErrorMessage() string { return "slow down" }

// serverError has its code in a field. Inside a struct without a name, it is of no module, and so stands for the error of a library.
type serverError struct{ Code string }

func (e *serverError) Error() string     { return e.Code }
func (e *serverError) ErrorCode() string { return e.Code }

type declineCode string

func (c declineCode) Error() string     { return string(c) }
func (c declineCode) ErrorCode() string { return string(c) }

type outOfStock struct{ Left int }

func (*outOfStock) Error() string     { return "out of stock" }
func (*outOfStock) ErrorCode() string { return "till.out_of_stock" }

func TestTroubleIsTriedAgain(t *testing.T) {
	for name, fail := range (tillFaults{
		"lost answer":     failsUpTo(2, fmt.Errorf("post to the bank: %w", io.ErrUnexpectedEOF)),
		"code of AWS":     failsUpTo(2, fmt.Errorf("put: %w", &throttling{})),
		"code in a field": failsUpTo(2, struct{ *serverError }{&serverError{"Busy"}}),
		"our own code":    failsUpTo(2, reprise.ErrTimeout),
		"deadline":        failsUpTo(2, context.DeadlineExceeded),
		"panic": func(_ context.Context, attempt int) error {
			if attempt <= 2 {
				panic("nil map")
			}
			return nil
		},
		"timeout": func(ctx context.Context, attempt int) error {
			if attempt <= 2 {
				<-ctx.Done()
			}
			return ctx.Err()
		},
	}) {
		t.Run(name, func(t *testing.T) {
			localOrNot(t, func(t *testing.T, start starter, options ...reprise.ActivityOption) {
				s := troubledTill{options: append(options, reprise.Timeout(time.Second)), fails: tillFaults{"charge": fail}}
				if _, err := client.Execute(t.Context(), start(t, s.registry()).Client(), tillOrder, 0); err != nil {
					t.Error(err)
				}
				s.saw(t, "charge charge charge ship")
			})
		})
	}
}

func TestAnswerIsFinalAndItsUndoIsTriedAgain(t *testing.T) {
	for name, answer := range map[string]error{
		"value":         fmt.Errorf("ship: %w", errSoldOut),
		"type":          &outOfStock{3},
		"own field":     &serverError{"no_such_street"},
		"own enum":      declineCode("no_such_street"),
		"non-retryable": reprise.NonRetryable(errUnavailable),
	} {
		t.Run(name, func(t *testing.T) {
			localOrNot(t, func(t *testing.T, start starter, options ...reprise.ActivityOption) {
				s := troubledTill{options: options, fails: tillFaults{"ship": failsUpTo(1, answer), "refund": failsUpTo(1, errUnavailable)}}
				_, err := client.Execute(t.Context(), start(t, s.registry()).Client(), tillOrder, 0)
				if err == nil || errors.Is(err, reprise.ErrOutcomeUnknown) {
					t.Errorf("got %v, want a clear failure", err)
				}
				s.saw(t, "charge ship refund refund")
			})
		})
	}
}

func TestGivingUpAfterTroubleLeavesTheOutcomeUnknown(t *testing.T) {
	for name, c := range map[string]struct {
		options []reprise.ActivityOption
		want    string
	}{
		"retry":             {[]reprise.ActivityOption{reprise.Retry(2, time.Second)}, "charge charge refund"},
		"one local attempt": {[]reprise.ActivityOption{reprise.Retry(1, 0), reprise.Local()}, "charge refund"},
		"at most once":      {[]reprise.ActivityOption{reprise.AtMostOnce()}, "charge refund"},
		"schedule to close": {[]reprise.ActivityOption{reprise.ScheduleToClose(5 * time.Second)}, "charge charge charge refund"},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				s := troubledTill{options: c.options, fails: tillFaults{"charge": failsUpTo(9, errUnavailable)}}
				if _, err := client.Execute(t.Context(), start(t, s.registry()).Client(), tillOrder, 0); !errors.Is(err, reprise.ErrOutcomeUnknown) {
					t.Errorf("got %v, want an unknown outcome", err)
				}
				s.saw(t, c.want)
			})
		})
	}
}

func TestStepThatKeepsFailingWaitsForAPerson(t *testing.T) {
	const id = "order"
	thirty := strings.Repeat("charge ", history.DefaultAttempts)
	for name, c := range map[string]struct {
		act    func(ctx context.Context, c *client.Client, task int32) error
		status history.Status
		want   string
	}{
		"retry": {func(ctx context.Context, c *client.Client, task int32) error {
			return c.RetryNow(ctx, id, task)
		}, history.Completed, thirty + "charge charge ship"},
		"result": {func(ctx context.Context, c *client.Client, task int32) error {
			return client.Resolve(ctx, c, id, task, 1)
		}, history.Completed, thirty + "ship"},
		"failure": {func(ctx context.Context, c *client.Client, task int32) error {
			return client.ResolveFailed(ctx, c, id, task, errSoldOut)
		}, history.Failed, thirty + "refund"},
		"failure in bulk": {func(ctx context.Context, c *client.Client, _ int32) error {
			_, _, err := c.StartJob(ctx, client.Filter{WaitsFor: "activity:till.charge"}, client.Change{Action: history.Resolve, Reason: "closed"})
			return err
		}, history.Failed, thirty + "refund"},
		"cancel": {func(ctx context.Context, c *client.Client, _ int32) error {
			return client.Cancel(ctx, c, id)
		}, history.Canceled, thirty + "refund"},
	} {
		t.Run(name, func(t *testing.T) {
			localOrNot(t, func(t *testing.T, start starter, options ...reprise.ActivityOption) {
				s := troubledTill{options: options, fails: tillFaults{"charge": failsUpTo(history.DefaultAttempts+1, reprise.RetryAfter(errUnavailable, time.Second))}}
				n, ctx := start(t, s.registry()), t.Context()
				if _, err := client.Run(ctx, n.Client(), tillOrder, 0, client.WithID(id)); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				n.Crash() // the same program is no repair
				time.Sleep(10 * time.Minute)
				s.saw(t, thirty)
				in, err := n.Client().Status(ctx, id)
				if err != nil || len(in.Causes) != 1 || !in.Causes[0].AwaitsRepair() || !in.Causes[0].NeedsPerson || !strings.Contains(in.Waiting[0], "503") {
					t.Fatalf("it waits for %+v, %v", in.Causes, err)
				}
				now, err := n.Client().Overview(ctx)
				if err != nil || len(now.Troubles) != 1 || now.Troubles[0].Code != "keeps-failing" || !strings.Contains(now.Troubles[0].Detail, "503") {
					t.Errorf("now: %+v, %v", now.Troubles, err)
				}
				if err := c.act(ctx, n.Client(), *in.Causes[0].Task); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				if in, err := n.Client().Status(ctx, id); err != nil || in.Status != c.status {
					t.Errorf("it is %v, and waits for %v: %v", in.Status, in.Waiting, err)
				}
				s.saw(t, c.want)
			})
		})
	}
}

func TestRewindTriesAStepAgainThatAPersonHasFailed(t *testing.T) {
	localOrNot(t, func(t *testing.T, start starter, options ...reprise.ActivityOption) {
		s := troubledTill{options: options}
		var down atomic.Bool
		s.fails = tillFaults{"ship": func(context.Context, int) error {
			if down.Load() {
				return reprise.RetryAfter(errUnavailable, time.Second)
			}
			return nil
		}}
		r, parcel := s.registry(), reprise.NewOrchestrator[int, int]("till.parcel")
		reprise.Bind(r, parcel, func(o *reprise.Orchestration, _ int) (int, error) { return tillShip.Call(o, 1, options...) })
		down.Store(true)
		c, ctx := start(t, r).Client(), t.Context()
		h, err := client.Run(ctx, c, parcel, 0)
		succeeds(t, err)
		time.Sleep(time.Minute)
		in, err := c.Status(ctx, h.ID())
		succeeds(t, err)
		succeeds(t, client.ResolveFailed(ctx, c, h.ID(), *in.Causes[0].Task, errSoldOut))
		if _, err := h.Result(ctx); !errors.Is(err, errSoldOut) || !errors.Is(err, reprise.ErrOutcomeUnknown) {
			t.Fatalf("got %v, want the error of the person, and an unknown outcome", err)
		}
		down.Store(false)
		succeeds(t, c.Rewind(ctx, h.ID(), ""))
		time.Sleep(time.Minute)
		if in, err := c.Status(ctx, h.ID()); err != nil || in.Status != history.Completed {
			t.Errorf("it is %v, and waits for %v: %v", in.Status, in.Waiting, err)
		}
		s.saw(t, strings.Repeat("ship ", history.DefaultAttempts+1))
	})
}

func TestStepThatKeepsFailingFailsTheTest(t *testing.T) {
	for name, options := range map[string][]reprise.ActivityOption{"ordinary": nil, "local": {reprise.Local()}} {
		test := func(t *testing.T) {
			s, v := troubledTill{options: options, fails: tillFaults{"ship": failsUpTo(1000, errors.New("no such street"))}}, &verdict{TB: t}
			_, err := client.Execute(t.Context(), reprisetest.Start(v, s.registry()).Client(), tillOrder, 0)
			if err == nil || len(v.failures) != 1 || !strings.Contains(v.failures[0], "no such street") || !strings.Contains(v.failures[0], "reprise.NewError") {
				t.Errorf("the call returned %v, the test heard %q", err, v.failures)
			}
		}
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				if test(t); time.Since(began) < 23*time.Hour || time.Since(began) > 32*time.Hour {
					t.Errorf("the attempts took %v, want about a day", time.Since(began))
				}
			})
		})
		t.Run(name+" in real time", func(t *testing.T) {
			dose.ProofOnly(t, "it waits in real time")
			t.Parallel()
			test(t)
		})
	}
}
