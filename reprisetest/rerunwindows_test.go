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
)

// earlyWindow begins its window a turn before it asks.
func earlyWindow(o *reprise.Orchestration) (string, error) {
	window := o.Timer(time.Hour)
	return summarize(func(o *reprise.Orchestration) (string, error) {
		_, err := window.Await(o)
		return "", err
	})(o)
}

func TestRerunOpensAWindowThatBeganBeforeTheStep(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		d := newBureau(t, start, earlyWindow)
		d.is(d.start(), "Running", "pay(a) ask(q)")
		d.after(time.Hour, "2", "send(2)")
		d.plans("ask", "chosen[] timer:waits-again pay:result-kept ask:new-key send:unclaimed")
		d.is(d.rewind("ask ignore send"), "Running", "ask(q)")
		d.Crash()
		d.after(50*time.Minute, "Running", "")
		d.after(10*time.Minute, "4", "send(4)")
		d.is(d.again("ask ignore send keep-result timer"), "6", "ask(q) send(6)")
	})
}

func TestRerunOpensAWindowThatHasNearlyRunOut(t *testing.T) {
	for words, c := range map[string]struct {
		reason string
		left   time.Duration
	}{"ask": {"waits-again", time.Hour}, "ask keep-result timer": {"awaited", 10 * time.Minute}} {
		t.Run(words, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newBureau(t, startInNode, earlyWindow)
				d.is(d.start(), "Running", "pay(a) ask(q)")
				d.after(48*time.Minute, "Running", "")
				d.plans(words, "chosen[] timer:"+c.reason+" pay:result-kept ask:new-key")
				d.is(d.rewind(words), "Running", "ask(q)")
				d.after(c.left-3*time.Minute, "Running", "")
				d.after(time.Minute, "3", "send(3)")
			})
		})
	}
}

// The code would set the window for what is left until its end, whatever has become of the old one.
func TestRerunAsksAboutAWindowUntilAFixedTime(t *testing.T) {
	for _, old := range []string{"expired", "running", "answered"} {
		t.Run(old, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
					end := o.Now().Add(time.Hour)
					return summarize(func(o *reprise.Orchestration) (string, error) {
						if _, err := reprise.WithTimeout(o, end.Sub(o.Now()), bureauApprove.Receive(o)); !errors.Is(err, reprise.ErrTimeout) {
							return "", errors.Join(err, errors.New("vetoed"))
						}
						return "", nil
					})(o)
				})
				d.is(d.start(), "Running", "pay(a) ask(q)")
				switch old {
				case "expired":
					d.after(time.Hour, "2", "send(2)")
					d.plans("ask", "chosen[decision] pay:result-kept ask:new-key timer:fixed-time send:unclaimed")
					d.refuses("ask ignore send", "--keep-result timer", "2")
					d.is(d.rewind("ask ignore send keep-result timer"), "4", "ask(q) send(4)")
				case "running":
					d.plans("ask", "chosen[decision] pay:result-kept ask:new-key timer:fixed-time")
					d.is(d.rewind("ask keep-result timer"), "Running", "ask(q)")
					d.after(time.Hour, "3", "send(3)")
				case "answered":
					d.is(d.approve(), "Failed", "")
					d.plans("ask drop approve", "chosen[decision] pay:result-kept ask:new-key timer:fixed-time approve:dropped")
				}
			})
		})
	}
}

func TestRerunOpensAWindowOfCodeThatReadsTheClockOnRequest(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		d := newBureau(t, start, summarize(func(o *reprise.Orchestration) (string, error) {
			o.Now()
			return vetoWindow(o)
		}))
		d.is(d.start(), "Running", "pay(a) ask(q)")
		d.after(time.Hour, "2", "send(2)")
		d.refuses("ask ignore send", "--redo timer", "2")
		d.is(d.rewind("ask ignore send redo timer"), "Running", "ask(q)")
		d.after(time.Hour, "4", "send(4)")
	})
}

// The new summary is wrong, too, and nobody has approved it. So the code has not got to the old payment.
func TestSecondRerunBeforeAnOldStepIsClaimed(t *testing.T) {
	for name, ask := range map[string]reprise.Doer[string, string]{"activity": bureauAsk, "child": bureauChild} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				d := newBureau(t, start, func(o *reprise.Orchestration) (string, error) {
					summary, err := reprise.Step(o, new(reprise.Saga), ask, bureauSend, "q").Await(o)
					_, refused := approval(o)
					_, unpaid := bureauPay.Call(o, "a")
					_, unsent := bureauSend.Call(o, summary)
					return summary, errors.Join(err, refused, unpaid, unsent)
				})
				d.is(d.start(), "Running", "ask(q)")
				d.is(d.approve(), "1", "pay(a) send(1)")
				d.is(d.rewind("ask drop approve"), "Running", "ask(q)")
				d.is(d.rewind("ask redo ask"), "Running", "ask(q)")
				d.is(d.approve(), "parked", "")
				why, err := d.Client().Why(t.Context(), "order")
				if text := fmt.Sprint(why.Sentences); err != nil || !strings.Contains(text, `"send" with another input`) || strings.Contains(text, `"pay"`) {
					t.Errorf("why says %s, %v", text, err)
				}
				d.is(d.rewind(" ignore send"), "5", "send(5)")
			})
		})
	}
}

// The window is nearly over when the step first begins. Each rewind to a failure must leave it what the redo has given it.
func TestRewindKeepsTheTimeThatARerunHasGivenAWindow(t *testing.T) {
	for name, opts := range map[string][]reprise.ActivityOption{"activity": nil, "local": {reprise.Local()}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var broken atomic.Bool
				d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
					window := o.Timer(time.Hour)
					slept := o.Sleep(50 * time.Minute)
					summary, err := bureauAsk.Call(o, "q", opts...)
					if summary != "1" && broken.Load() {
						return "", errors.New("broken")
					}
					_, unexpired := window.Await(o)
					return summary, errors.Join(slept, err, unexpired)
				})
				broken.Store(true)
				d.is(d.start(), "Running", "")
				d.after(50*time.Minute, "Running", "ask(q)")
				d.is(d.rewind("ask"), "Failed", "ask(q)")
				d.is(d.rewind(""), "Failed", "")
				broken.Store(false)
				d.is(d.rewind(""), "Running", "")
				d.after(55*time.Minute, "Running", "")
				d.after(5*time.Minute, "2", "")
			})
		})
	}
}

// The code computes what is left until a fixed time in the turn of the step, and sets the window in the next one.
func TestRerunAsksAboutAWindowFromTheClockOfAnEarlierTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		end := time.Now().Add(time.Hour)
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			_, unpaid := bureauPay.Call(o, "a")
			left := end.Sub(o.Now())
			summary, err := bureauAsk.Call(o, "q")
			_, unsent := bureauSend.Call(o, "draft")
			return summary, errors.Join(unpaid, err, unsent, o.Sleep(left))
		})
		d.is(d.start(), "Running", "pay(a) ask(q) send(draft)")
		d.after(time.Hour, "2", "")
		d.refuses("ask", "--keep-result timer", "2")
		// Behind that turn, the duration stays as it was.
		d.is(d.rewind("send"), "Running", "send(draft)")
		d.after(55*time.Minute, "Running", "")
		d.after(5*time.Minute, "2", "")
	})
}

func TestForkKeepsTheTimeThatARerunHasGivenAWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, earlyWindow)
		d.is(d.start(), "Running", "pay(a) ask(q)")
		d.after(time.Hour, "2", "send(2)")
		d.is(d.rewind("ask ignore send"), "Running", "ask(q)")
		in, err := d.Client().Status(t.Context(), "order")
		succeeds(t, err)
		_, err = d.Client().ForkWith(t.Context(), "order", int(in.HistoryEvents), client.ForkOptions{Undone: history.Undone("").AllowRepeats()})
		d.is(err, "Running", "")
		d.after(55*time.Minute, "Running", "")
		d.after(5*time.Minute, "4", "send(4) send(4)")
	})
}
