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
)

// The function needs five seconds after the end of its context.
func TestHostDeliversTheOutcomeOfACanceledActivity(t *testing.T) {
	type options = []reprise.ActivityOption
	errRefused := reprise.NewError("test.refused", "refused")
	for name, c := range map[string]struct {
		options         options
		returns, want   error
		neverRuns, kill bool
	}{
		"success":            {},
		"own error":          {options: options{reprise.Retry(3, 0)}, returns: errRefused, want: errRefused},
		"error of a context": {options: options{reprise.Retry(3, 0)}, returns: context.Canceled, want: reprise.ErrOutcomeUnknown},
		"beyond its timeout": {options: options{reprise.Timeout(2 * time.Second), reprise.AtMostOnce()}},
		"pending":            {returns: reprise.ErrPending, want: reprise.ErrOutcomeUnknown},
		"host dies":          {kill: true, want: reprise.ErrOutcomeUnknown},
		"behind a limiter":   {options: options{reprise.Uses(graceLimit)}, neverRuns: true, want: reprise.ErrNotBegun},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var book graceBank
				r := reprise.NewRegistry()
				reprise.Bind(r, graceRefund, func(context.Context, string) (int, error) { return 0, nil })
				reprise.Bind(r, graceCharge, func(ctx context.Context, _ string) (int, error) {
					<-ctx.Done()
					if cause, ok := errors.AsType[*reprise.CanceledError](context.Cause(ctx)); ok {
						book.note(cause.Reason)
					}
					time.Sleep(5 * time.Second)
					return 7, c.returns
				})
				reprise.Bind(r, graceOrder, func(o *reprise.Orchestration, in string) (int, error) {
					if _, err := graceRefund.Call(o, in, reprise.Uses(graceLimit)); err != nil { // takes the only permit
						return 0, err
					}
					if got, err := graceCharge.Call(o, in, c.options...); !errors.Is(err, c.want) || err == nil && got != 7 {
						return 0, fmt.Errorf("got %d and %v, want the error %v", got, err, c.want)
					}
					return 0, nil
				})
				n := start(t, r)
				run, err := client.Run(t.Context(), n.Client(), graceOrder, "")
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				if err := run.Cancel(t.Context(), client.Reason("sold out")); err != nil {
					t.Fatal(err)
				}
				if time.Sleep(time.Second); c.kill {
					n.killCode()
				}
				if _, err := run.Result(t.Context()); err != nil {
					t.Error(err)
				}
				time.Sleep(5 * time.Second)
				if got := strings.Join(book.read(), ","); c.neverRuns && got != "" || !c.neverRuns && got != "sold out" {
					t.Errorf("the functions have seen the reasons %q", got)
				}
			})
		})
	}
}

// One step fails, so the other is canceled. A rewind runs that one again, unless it has succeeded all the same.
func TestRewindAfterACanceledSibling(t *testing.T) {
	for name, c := range map[string]struct {
		child, succeeds, once bool
		calls                 int32
	}{
		"activity":           {calls: 2},
		"activity, succeeds": {succeeds: true, calls: 1},
		"at most once":       {once: true, calls: 1},
		"child":              {child: true, calls: 2},
		"child, succeeds":    {child: true, succeeds: true, calls: 1},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var failed atomic.Bool
				var calls atomic.Int32
				r := reprise.NewRegistry()
				reprise.Bind(r, graceRefund, func(context.Context, string) (int, error) {
					if time.Sleep(time.Second); !failed.Swap(true) {
						return 0, reprise.NonRetryable(errors.New("broken"))
					}
					return 0, nil
				})
				reprise.Bind(r, graceCharge, func(ctx context.Context, _ string) (int, error) {
					if calls.Add(1) == 1 {
						if <-ctx.Done(); !c.succeeds {
							return 0, ctx.Err()
						}
					}
					return 7, nil
				})
				reprise.Bind(r, graceChild, func(o *reprise.Orchestration, in string) (int, error) { return graceCharge.Call(o, in) })
				reprise.Bind(r, graceOrder, func(o *reprise.Orchestration, in string) (int, error) {
					var sibling reprise.Future[int]
					switch {
					case c.child:
						sibling = graceChild.Start(o, in)
					case c.once:
						sibling = graceCharge.Start(o, in, reprise.AtMostOnce())
					default:
						sibling = graceCharge.Start(o, in)
					}
					if _, err := graceRefund.Call(o, in); err != nil {
						return 0, err
					}
					return sibling.Await(o)
				})
				run, err := client.Run(t.Context(), start(t, r).Client(), graceOrder, "")
				if err != nil {
					t.Fatal(err)
				}
				if _, err := run.Result(t.Context()); err == nil {
					t.Fatal("the run has not failed")
				}
				switch err := run.Rewind(t.Context(), ""); {
				case c.once && err != nil && strings.Contains(err.Error(), "at most once"):
					return
				case c.once || err != nil:
					t.Fatalf("the rewind has returned %v", err)
				}
				if got, err := run.Result(t.Context()); got != 7 || err != nil || calls.Load() != c.calls {
					t.Errorf("got %d and %v after %d calls, want 7 after %d", got, err, calls.Load(), c.calls)
				}
			})
		})
	}
}
