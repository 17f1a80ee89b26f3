//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	errand = reprise.NewOrchestrator[int, string]("errand")
	chore  = reprise.NewActivity[int, string]("chore")
)

// errands returns a registry in which errand calls chore with the options, and returns its result.
func errands(fn func(context.Context, int) (string, error), opts ...reprise.ActivityOption) *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, errand, func(o *reprise.Orchestration, n int) (string, error) { return chore.Call(o, n, opts...) })
	reprise.Bind(r, chore, fn)
	return r
}

// begin starts an errand with an ID.
func begin(t *testing.T, c *client.Client, id reprise.InstanceID, opts ...client.StartOption) client.Handle[string] {
	t.Helper()
	h, err := client.Run(t.Context(), c, errand, 0, append(opts, client.WithID(id))...)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func wantResult(t *testing.T, h client.Handle[string], want string) {
	t.Helper()
	if got, err := h.Result(t.Context()); got != want || err != nil {
		t.Errorf("the result is %q, %v; want %q", got, err, want)
	}
}

// receive returns what a function of the test sends.
func receive[T any](t *testing.T, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(time.Minute):
		t.Fatal("the activity has sent nothing for a minute")
	}
	return v
}

// brief fails a test that hangs, before much time is simulated.
var brief = reprisetest.Patience(10 * time.Minute)

// The first attempt fails, and the second one dies with its process.
func TestAttemptsShareTheKeyAndRaiseTheFence(t *testing.T) {
	for name, opts := range map[string][]reprise.ActivityOption{"sent": nil, "local": {reprise.Local()}} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				attempts := make(chan reprise.AttemptInfo, 10)
				var calls atomic.Int64
				s := start(t, errands(func(ctx context.Context, _ int) (string, error) {
					call := calls.Add(1)
					attempts <- reprise.Attempt(ctx)
					switch call {
					case 1:
						return "", reprise.NewError("refused", "not yet")
					case 2:
						<-ctx.Done()
					}
					return "done", ctx.Err()
				}, append(opts, reprise.Retry(2, time.Second))...), brief)
				h := begin(t, s.Client(), "e")
				all := []reprise.AttemptInfo{receive(t, attempts), receive(t, attempts)}
				s.killCode()
				wantResult(t, h, "done")
				all = append(all, receive(t, attempts))
				for i, a := range all {
					if a.Key == "" || a.Key != all[0].Key || a.Number != min(i+1, 2) || a.Instance != "e" || a.Name != chore.Name() || a.Node != s.host {
						t.Errorf("attempt %d is %+v", i, a)
					}
					if i > 0 && a.Fence.Compare(all[i-1].Fence) <= 0 {
						t.Errorf("the fence %v follows %v", a.Fence, all[i-1].Fence)
					}
				}
			})
		})
	}
}

func TestAtMostOnceIsNotRepeatedAfterAKill(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		began := make(chan struct{}, 10)
		s := start(t, errands(func(ctx context.Context, _ int) (string, error) {
			began <- struct{}{}
			<-ctx.Done()
			return "", ctx.Err()
		}, reprise.AtMostOnce()), brief)
		h := begin(t, s.Client(), "e")
		receive(t, began)
		s.killCode()
		if _, err := h.Result(t.Context()); !errors.Is(err, reprise.ErrOutcomeUnknown) || len(began) > 0 {
			t.Errorf("%v, after %d more attempts", err, len(began))
		}
	})
}

// A handler repeats an attempt that has returned an error, but not one that has timed out.
func TestAtMostOnceOverrulesARetryHandler(t *testing.T) {
	always := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Second, c.Attempt < 5 })
	bothWays(t, func(t *testing.T, start starter) {
		began := make(chan struct{}, 10)
		s := start(t, errands(func(ctx context.Context, _ int) (string, error) {
			if began <- struct{}{}; reprise.Attempt(ctx).Number == 1 {
				return "", reprise.NewError("refused", "busy")
			}
			<-ctx.Done()
			return "", ctx.Err()
		}, reprise.AtMostOnce(), reprise.Timeout(time.Minute), always), brief)
		if _, err := begin(t, s.Client(), "e").Result(t.Context()); !errors.Is(err, reprise.ErrTimeout) || len(began) != 2 {
			t.Errorf("%v, after %d attempts", err, len(began))
		}
	})
}

// Heartbeats keep an attempt alive. When they end, the next attempt gets the progress of the last one.
func TestHeartbeats(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		silenced := make(chan error, 1)
		s := start(t, errands(func(ctx context.Context, _ int) (string, error) {
			done, err := reprise.Progress[int](ctx)
			if n := reprise.Attempt(ctx).Number; n > 1 || err != nil {
				return fmt.Sprintf("attempt %d after %d", n, done), err
			}
			for ; done < 30; done++ {
				if err := reprise.Heartbeat(ctx, done+1); err != nil {
					return "", err
				}
				time.Sleep(time.Second) // the work
			}
			<-ctx.Done()
			silenced <- context.Cause(ctx)
			return "", ctx.Err()
		}, reprise.HeartbeatTimeout(5*time.Second), reprise.Retry(2, time.Second)), brief)
		wantResult(t, begin(t, s.Client(), "e"), "attempt 2 after 30")
		if cause := receive(t, silenced); !strings.Contains(cause.Error(), "no heartbeat") {
			t.Errorf("the silent attempt ended with %v", cause)
		}
	})
}

func TestEndOfInterestReachesTheFunction(t *testing.T) {
	for name, c := range map[string]struct {
		opts     []reprise.ActivityOption
		end      func(context.Context, *client.Client) error
		canceled bool
		reason   string
	}{
		"cancel": {nil, func(ctx context.Context, c *client.Client) error {
			return client.Cancel(ctx, c, "e", client.Reason("the customer has left"))
		}, true, "the customer has left"},
		"terminate": {nil, func(ctx context.Context, c *client.Client) error { return c.Terminate(ctx, "e", nil) }, true, ""},
		"timeout":   {[]reprise.ActivityOption{reprise.Timeout(time.Second)}, func(context.Context, *client.Client) error { return nil }, false, "timed out"},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				running := make(chan context.Context, 1)
				s := start(t, errands(func(ctx context.Context, _ int) (string, error) {
					running <- ctx
					<-ctx.Done()
					return "", ctx.Err()
				}, c.opts...), brief)
				begin(t, s.Client(), "e")
				attempt := receive(t, running)
				if err := c.end(t.Context(), s.Client()); err != nil {
					t.Fatal(err)
				}
				eventually(t, "the attempt is canceled", func() bool { return attempt.Err() != nil })
				if cause := context.Cause(attempt); errors.Is(cause, reprise.ErrCanceled) != c.canceled || !strings.Contains(cause.Error(), c.reason) {
					t.Errorf("the cause is %q, want the reason %q; ErrCanceled: %t", cause, c.reason, c.canceled)
				}
			})
		})
	}
}

func TestClientCompletesAPendingActivity(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		tokens := make(chan string, 1)
		c := start(t, errands(func(ctx context.Context, _ int) (string, error) {
			tokens <- reprise.Attempt(ctx).Token()
			return "", reprise.ErrPending
		}), brief).Client()
		h := begin(t, c, "e")
		token := receive(t, tokens)
		time.Sleep(time.Minute) // a person decides
		if err := client.CompleteActivity(t.Context(), c, token, "approved"); err != nil {
			t.Fatal(err)
		}
		wantResult(t, h, "approved")
	})
}

func TestPanicOfAnActivityIsItsFailure(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c := start(t, errands(func(context.Context, int) (string, error) { panic("out of paper") }, reprise.Retry(1, 0)), brief).Client()
		if _, err := begin(t, c, "e").Result(t.Context()); err == nil || !strings.Contains(err.Error(), "out of paper") {
			t.Errorf("got %v", err)
		}
	})
}

func TestLabelsChooseWhereAnActivityRuns(t *testing.T) {
	for label, want := range map[string]error{"gpu=true": nil, "gpu=false": reprise.ErrTimeout} {
		t.Run(label, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				r := errands(func(context.Context, int) (string, error) { return "done", nil }, reprise.OnNodes(label), reprise.ScheduleToStart(time.Minute))
				c := start(t, r, brief, reprisetest.Labels(map[string]string{"gpu": "true"})).Client()
				if _, err := begin(t, c, "e").Result(t.Context()); !errors.Is(err, want) {
					t.Errorf("got %v, want %v", err, want)
				}
			})
		})
	}
}

// Each attempt takes ten seconds. With each of these limits, twelve of them begin in groups of three.
func TestLimitsOfAnActivity(t *testing.T) {
	rate := reprise.Rate{Count: 3, Per: 10 * time.Second}
	for name, c := range map[string]struct {
		limits reprise.ActivityLimits
		most   int // that begin within nine seconds; a rate allows a burst first
	}{
		"AtOnce":           {reprise.ActivityLimits{AtOnce: 3}, 3},
		"AtOncePerCluster": {reprise.ActivityLimits{AtOncePerCluster: 3}, 3},
		"Rate":             {reprise.ActivityLimits{Rate: rate}, 6},
		"RatePerCluster":   {reprise.ActivityLimits{RatePerCluster: rate}, 6},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var mu sync.Mutex // guards begins
				var begins []time.Time
				r := errands(func(context.Context, int) (string, error) {
					mu.Lock()
					begins = append(begins, time.Now())
					mu.Unlock()
					time.Sleep(10 * time.Second) // the work
					return "done", nil
				})
				reprise.LimitActivity(r, chore, c.limits)
				api := start(t, r, brief).Client()
				var all []client.Handle[string]
				for i := range 12 {
					all = append(all, begin(t, api, reprise.InstanceID(fmt.Sprint("e", i))))
				}
				for _, h := range all {
					wantResult(t, h, "done")
				}
				most := 0
				for i, at := range begins {
					within, _ := slices.BinarySearchFunc(begins[i:], at.Add(9*time.Second), time.Time.Compare)
					most = max(most, within)
				}
				if most < 3 || most > c.most || len(begins) != len(all) {
					t.Errorf("%d attempts, of which up to %d began within nine seconds", len(begins), most)
				}
			})
		})
	}
}

func TestNodeCountsTheWork(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		s := start(t, errands(func(ctx context.Context, _ int) (string, error) {
			if reprise.Attempt(ctx).Number == 1 {
				return "", reprise.NewError("refused", "not yet")
			}
			return "done", nil
		}, reprise.Retry(2, time.Second)), brief)
		wantResult(t, begin(t, s.Client(), "e"), "done")
		synctest.Wait()
		page := httptest.NewRecorder()
		s.Process().MetricsHandler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		for _, want := range []string{
			`reprise_orchestrations_started_total{name="errand"} 1`,
			`reprise_orchestration_seconds_count{name="errand",outcome="completed"} 1`,
			`reprise_attempt_seconds_count{name="chore",outcome="failed"} 1`,
			`reprise_attempt_seconds_count{name="chore",outcome="completed"} 1`,
		} {
			if !strings.Contains(page.Body.String(), want+"\n") {
				t.Errorf("the metrics lack %s", want)
			}
		}
	})
}
