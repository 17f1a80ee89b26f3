//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// A local activity waits for its retry, and has begun just before the named step. It has not failed yet, so its retries
// must not get the old error without running.
func TestRerunInTheBackOffOfALocalActivityWithItsOwnRetries(t *testing.T) {
	for name, retries := range map[string]reprise.Retries{
		"Retry":        reprise.Retry(3, 90*time.Second),
		"RetryForever": reprise.RetryForever(90 * time.Second),
		"RetryWith":    reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return 90 * time.Second, true }),
	} {
		for choice, want := range map[string][2]string{"run-again": {"Running", "declined ask(q)"}, "keep-failure": {"Failed", "ask(q)"}} {
			t.Run(name+"/"+choice, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
						payment := bureauPay.Start(o, "declined", reprise.Local(), retries)
						if _, err := bureauAsk.Call(o, "q"); err != nil {
							return "", err
						}
						return payment.Await(o)
					})
					d.is(d.start(), "Running", "declined ask(q)")
					if err := d.rewind("ask"); !errors.Is(err, client.ErrRefused) {
						t.Fatalf("got %v, want a refusal", err)
					}
					d.is(d.rewind("ask "+choice+" pay"), want[0], want[1])
				})
			})
		}
	}
}

// All tries of an activity get the failure that it keeps, so a handler that never gives up must not be asked for ever.
func TestKeptFailureEndsTheRetriesOfAHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			payment := bureauPay.Start(o, "declined", reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return 90 * time.Second, true }))
			if err := o.Sleep(time.Second); err != nil {
				return "", err
			}
			if _, err := bureauAsk.Call(o, "q"); err != nil {
				return "", err
			}
			return payment.Await(o)
		})
		d.is(d.start(), "Running", "declined ask(q)")
		succeeds(t, d.rewind("pay keep-failure pay"))
		time.Sleep(time.Minute) // simulated; the try that was open gets its own failure, and waits once more
		d.is(nil, "Failed", "")
	})
}

// The timer that follows the failure is a time limit of the next step. So the failure is final, and stays as it was.
func TestRerunTakesNoTimeLimitForABackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			_, declined := bureauPay.Call(o, "declined", reprise.Local())
			answer, err := reprise.WithTimeout(o, time.Hour, bureauAsk.Start(o, "q"))
			return fmt.Sprint(declined != nil, reprise.IsNonRetryable(declined), " ", answer), err
		})
		d.is(d.start(), "true false 2", "declined ask(q)")
		d.is(d.rewind("ask"), "true false 3", "ask(q)")
	})
}

// The failure arrives in the episode of the named step, and a retry is due. Only the operator can end the retries.
func TestRerunAsksAboutAnActivityInItsBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			failed := false
			payment := bureauPay.Start(o, "declined", reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) {
				failed = true
				return time.Hour, true
			}))
			if err := o.WaitUntil(func() bool { return failed }); err != nil {
				return "", err
			}
			if _, err := bureauAsk.Call(o, "q"); err != nil {
				return "", err
			}
			return payment.Await(o)
		})
		d.is(d.start(), "Running", "declined ask(q)")
		d.refuses("ask", "--run-again pay", "Running")
		d.is(d.rewind("ask run-again pay"), "Running", "declined ask(q)")
	})
}

// The back-off has fired, but a cancellation has come before the next try. So the retries had not ended.
func TestKeptFailureEndsTheRetriesAfterABackOffHasFired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			if _, err := bureauAsk.Call(o, "q"); err != nil {
				return "", err
			}
			payment := bureauPay.Start(o, "declined", reprise.Local(), reprise.RetryForever(90*time.Second))
			if _, err := bureauSend.Call(o, "a"); err != nil {
				return "", err
			}
			return payment.Await(o)
		})
		c, ctx := d.Client(), t.Context()
		d.is(d.start(), "Running", "ask(q) declined send(a)")
		succeeds(t, c.Suspend(ctx, "order", ""), client.Cancel(ctx, c, "order"))
		time.Sleep(time.Hour) // simulated
		d.is(c.Resume(ctx, "order", ""), "Canceled", "")
		revive := client.RewindOptions{Guard: backTo("ask keep-failure pay"), Undone: history.Undone("").AllowRepeats()}
		d.is(c.RewindWith(ctx, "order", revive), "Failed", "ask(q)")
	})
}
