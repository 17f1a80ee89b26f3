//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// askThen asks, and then runs more code.
func askThen(more bureauCode) bureauCode {
	return func(o *reprise.Orchestration) (string, error) {
		answer, err := bureauAsk.Call(o, "q")
		if err == nil {
			_, err = more(o)
		}
		return answer, err
	}
}

func TestRerunMindsWhatCannotBeStopped(t *testing.T) {
	for objection, more := range map[string]bureauCode{
		"may have begun": func(o *reprise.Orchestration) (string, error) {
			return bureauSend.Call(o, "slow", reprise.Local(), reprise.Timeout(time.Hour))
		},
		"together with its sub-orchestrations": func(o *reprise.Orchestration) (string, error) { return bureauChild.Call(o, "slow") },
	} {
		t.Run(objection, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newBureau(t, startInNode, askThen(more))
				c, ctx := d.Client(), t.Context()
				succeeds(t, d.start())
				time.Sleep(time.Second) // simulated
				succeeds(t, c.Suspend(ctx, "order", ""))
				if err := d.rewind("ask"); !strings.Contains(fmt.Sprint(err), objection) {
					t.Errorf("got %v, want a refusal", err)
				}
				succeeds(t, c.Terminate(ctx, "order", nil))
				time.Sleep(time.Hour) // likewise
			})
		})
	}
}

// The result of a step waits in the inbox, so that step does not run again.
func TestRerunKeepsResultsThatTheCodeHasNotGot(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		d := newBureau(t, start, askThen(func(o *reprise.Orchestration) (string, error) {
			return bureauSend.Call(o, "slow", reprise.AtMostOnce())
		}))
		c, ctx := d.Client(), t.Context()
		d.is(d.start(), "Running", "ask(q) send(slow)")
		d.plans("ask", "chosen[repeats] ask:new-key send:at-most-once")
		succeeds(t, c.Suspend(ctx, "order", ""))
		time.Sleep(time.Hour) // simulated
		d.plans("ask", "chosen[] ask:new-key send:unclaimed")
		d.is(errors.Join(d.rewind("ask"), c.Resume(ctx, "order", "")), "3", "ask(q)")
	})
}

func TestRerunLeavesAnEarlierTimerAndACancellationThatWaits(t *testing.T) {
	for want, cancels := range map[string]bool{"1h0m0s": false, "Canceled": true} {
		synctest.Test(t, func(t *testing.T) {
			d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
				began, timer := o.Now(), o.Timer(time.Hour)
				_, paid := bureauPay.Call(o, "a")
				_, asked := bureauAsk.Call(o, "q")
				_, err := timer.Await(o)
				return o.Now().Sub(began).Round(time.Minute).String(), errors.Join(paid, asked, err)
			})
			c, ctx := d.Client(), t.Context()
			d.is(d.start(), "Running", "pay(a) ask(q)")
			time.Sleep(30 * time.Minute) // simulated
			if cancels {
				succeeds(t, c.Suspend(ctx, "order", ""), client.Cancel(ctx, c, "order"))
			}
			succeeds(t, d.rewind("ask keep-result timer"), c.Resume(ctx, "order", ""))
			time.Sleep(time.Hour) // likewise
			d.effects = nil
			d.is(nil, want, "")
		})
	}
}

// The new code does not fit the end of the history, and the run has given up its place there.
func TestRerunOfARunThatIsParkedAwayFromItsQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var changed atomic.Bool
		d := newBureau(t, startInNode, askThen(func(o *reprise.Orchestration) (string, error) {
			if changed.Load() {
				return bureauSend.Call(o, "new")
			}
			var err error
			o.WithoutPlace(func() { err = o.Sleep(2 * time.Minute) })
			return "", err
		}))
		d.is(d.start(client.InQueue(graceQueue, "")), "Running", "ask(q)")
		changed.Store(true)
		d.Crash()
		time.Sleep(time.Hour) // simulated
		d.is(nil, "parked", "")
		d.is(d.rewind("ask"), "2", "ask(q) send(new)")
		_, err := client.Run(t.Context(), d.Client(), bureauChild, "next", client.InQueue(graceQueue, ""))
		d.is(err, "2", "ask(next)")
	})
}

// Retention spares the run for its unread event, and counts from the new end after the rewind.
func TestRerunOfARunThatHasLeftAnEventUnread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
			return startInNode(t, r, append(opts, reprisetest.Retention(time.Hour))...)
		}, askThen(func(o *reprise.Orchestration) (string, error) { return "", o.Sleep(90 * time.Second) }))
		d.is(d.start(), "Running", "ask(q)")
		d.is(d.approve(), "1", "")
		time.Sleep(2 * time.Hour) // simulated
		d.plans("ask", "chosen[decision] ask:new-key timer:waits-again approve:message")
		d.is(d.rewind("ask drop approve"), "Running", "ask(q)")
		d.is(nil, "2", "")
		var kinds []history.UnhandledKind
		for item, err := range d.Client().Unhandled(t.Context(), history.UnhandledFilter{}) {
			succeeds(t, err)
			kinds = append(kinds, item.Kind)
		}
		if fmt.Sprint(kinds) != "[event]" {
			t.Errorf("unhandled are %v, want only the dropped event", kinds)
		}
		time.Sleep(2 * time.Hour) // likewise
		if _, err := d.Client().Status(t.Context(), "order"); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("got %v, want it deleted", err)
		}
	})
}

// The reply to a dropped update needs no claim, and that to a delivered one does.
func TestRerunWithAnUpdateThatHasItsReply(t *testing.T) {
	for choice, want := range map[string]string{"drop": "Running", "deliver": "parked"} {
		synctest.Test(t, func(t *testing.T) {
			d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
				answer, err := bureauAsk.Call(o, "q")
				signed, failed := bureauSign.Receive(o).Await(o)
				if failed == nil {
					signed.Reply(answer, nil)
				}
				return answer, errors.Join(err, failed)
			})
			sign := func() error { _, err := client.Update(t.Context(), d.Client(), "order", bureauSign, "me"); return err }
			d.is(d.start(), "Running", "ask(q)")
			d.is(sign(), "1", "")
			if d.is(d.rewind("ask "+choice+" sign"), want, "ask(q)"); choice == "drop" {
				d.is(sign(), "2", "")
			}
		})
	}
}

// The history has only the pause before the local activity, and no step.
func TestRestartMindsALocalActivityWithoutAnOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			o.Timer(time.Hour)
			return bureauPay.Call(o, "slow", reprise.Local(), reprise.Timeout(time.Hour))
		})
		succeeds(t, d.start())
		time.Sleep(time.Second / 2) // simulated
		d.is(d.Client().Terminate(t.Context(), "order", nil), "Terminated", "pay(slow)")
		if _, err := d.Client().Restart(t.Context(), "order"); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "may have acted") {
			t.Fatalf("got %v, want a refusal", err)
		}
	})
}
