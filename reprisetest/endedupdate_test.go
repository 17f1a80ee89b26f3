//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/timeline"
)

var (
	cashboxCode = reprise.NewOrchestrator[reprise.None, int]("cashbox")
	cashboxPay  = reprise.NewUpdate[int, int]("pay")
	// cashboxShop has a cashbox as its child, so that a rewind can bring that back after a termination.
	cashboxShop = reprise.NewOrchestrator[reprise.None, int]("cashbox.shop")
	// cashboxOpen takes two seconds, and fails while the cashbox is broken.
	cashboxOpen = reprise.NewActivity[string, reprise.None]("cashbox.open")
)

// cashbox is a run that adds up payments. All its times are simulated.
type cashbox struct {
	*site
	t      *testing.T
	broken atomic.Value // the input with which cashboxOpen fails
}

func startCashbox(t *testing.T, start starter, rules rules, code func(*reprise.Orchestration) (int, error)) *cashbox {
	x := newCashbox(t, start, rules, code)
	_, err := client.Run(t.Context(), x.Client(), cashboxCode, reprise.None{}, client.WithID("t"))
	succeeds(t, err)
	return x
}

func newCashbox(t *testing.T, start starter, rules rules, code func(*reprise.Orchestration) (int, error)) *cashbox {
	x, r := &cashbox{t: t}, rules.registry()
	x.broken.Store("a")
	reprise.Bind(r, cashboxOpen, func(_ context.Context, in string) (_ reprise.None, err error) {
		if time.Sleep(2 * time.Second); x.broken.Load() == in { // simulated; a payment arrives while the step runs
			err = reprise.NewError("refused", "broken")
		}
		return reprise.None{}, err
	})
	reprise.Bind(r, cashboxCode, func(o *reprise.Orchestration, _ reprise.None) (int, error) {
		cashboxPay.Check(o, func(int) error { return nil })
		return code(o)
	})
	reprise.Bind(r, cashboxShop, func(o *reprise.Orchestration, _ reprise.None) (int, error) {
		return cashboxCode.Call(o, reprise.None{}, reprise.ChildID("t"))
	})
	x.site = start(t, r, reprisetest.Keep())
	return x
}

// pay sends a payment after a second. An empty ID is none.
func (x *cashbox) pay(id string, amount int) error {
	time.Sleep(time.Second) // simulated; the run has begun its step by then
	c := x.Client()
	if id != "" {
		c = c.WithMessageID(id)
	}
	_, err := client.Update(x.t.Context(), c, "t", cashboxPay, amount)
	return err
}

// rewind waits for the failure, and chooses what fails next.
func (x *cashbox) rewind(broken string) {
	x.t.Helper()
	if in, err := x.Client().Wait(x.t.Context(), "t"); err != nil || in.Status != history.Failed {
		x.t.Fatalf("the run is %v: %v", in.Status, err)
	}
	x.broken.Store(broken)
	succeeds(x.t, x.Client().Rewind(x.t.Context(), "t", ""))
}

func (x *cashbox) holds(want int) {
	x.t.Helper()
	if got, err := client.Attach(x.Client(), cashboxCode, "t").Result(x.t.Context()); got != want || err != nil {
		x.t.Fatalf("the cashbox holds %d, want %d: %v", got, want, err)
	}
}

func openCashbox(o *reprise.Orchestration, inputs ...string) error {
	for _, in := range inputs {
		if _, err := cashboxOpen.Call(o, in); err != nil {
			return err
		}
	}
	return nil
}

// takePayments opens the cashbox, and takes payments until none comes.
func takePayments(o *reprise.Orchestration, inputs ...string) (sum int, _ error) {
	if err := openCashbox(o, inputs...); err != nil {
		return 0, err
	}
	for {
		u, err := reprise.WithTimeout(o, time.Minute, cashboxPay.Receive(o))
		if err != nil {
			return sum, nil
		}
		sum += u.In
		u.Reply(sum, nil)
	}
}

func withAndWithoutID(t *testing.T, test func(t *testing.T, start starter, id string)) {
	for _, id := range []string{"", "m"} {
		t.Run("ID="+id, func(t *testing.T) { bothWays(t, func(t *testing.T, start starter) { test(t, start, id) }) })
	}
}

func wantUnclear(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, client.ErrEnded) || errors.Is(err, client.ErrNotTaken) {
		t.Fatalf("got %v, want ErrEnded alone", err)
	}
}

func TestRewindLeavesAnUntakenUpdateOut(t *testing.T) {
	for name, story := range map[string]struct {
		sentAfter time.Duration
		code      func(*reprise.Orchestration) (int, error)
	}{
		"sent before the failure": {0, func(o *reprise.Orchestration) (int, error) { return takePayments(o, "a") }},
		"sent before a local activity": {0, func(o *reprise.Orchestration) (int, error) {
			slept := o.Sleep(3 * time.Second)
			if _, err := cashboxOpen.Call(o, "a", reprise.Local()); err != nil || slept != nil {
				return 0, errors.Join(slept, err)
			}
			return takePayments(o)
		}},
		"sent after the failure": {2 * time.Second, func(o *reprise.Orchestration) (int, error) {
			if err := errors.Join(openCashbox(o, "a"), o.Sleep(5*time.Second)); err != nil {
				return 0, err
			}
			return takePayments(o)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutID(t, func(t *testing.T, start starter, id string) {
				x := startCashbox(t, start, newRules, story.code)
				time.Sleep(story.sentAfter) // simulated; it brings the run to the point of the story
				first := x.pay(id, 5)
				x.rewind("")
				succeeds(t, x.pay(id, 5))
				x.killCode()
				x.holds(5)
				wantKinds(t, first, client.ErrNotTaken)
				line, err := x.Client().Timeline(t.Context(), "t", timeline.Query{})
				succeeds(t, err)
				for _, r := range line.Rows {
					if r.State == timeline.Open {
						t.Errorf("the timeline shows %+v", r)
					}
				}
			})
		})
	}
}

func TestUntakenUpdateLeavesTheWaitThatHasIt(t *testing.T) {
	tip := reprise.NewUpdate[int, int]("tip")
	withAndWithoutID(t, func(t *testing.T, start starter, id string) {
		x := startCashbox(t, start, newRules, func(o *reprise.Orchestration) (sum int, _ error) {
			o.Go(func(o *reprise.Orchestration) {
				both, err := reprise.All(o, tip.Receive(o), cashboxPay.Receive(o))
				for i := 0; i < len(both) && err == nil; i++ {
					sum += both[i].In
					both[i].Reply(sum, nil)
				}
			})
			if err := openCashbox(o, "a"); err != nil {
				return 0, err
			}
			err := o.WaitUntil(func() bool { return sum > 0 })
			return sum, err
		})
		wantKinds(t, x.pay(id, 5), client.ErrNotTaken)
		x.rewind("")
		tipped := make(chan error, 1)
		go func() {
			_, err := client.Update(t.Context(), x.Client(), "t", tip, 1)
			tipped <- err
		}()
		succeeds(t, x.pay(id, 7), <-tipped)
		x.holds(8)
	})
}

func TestUntakenUpdateStaysOutThroughRewinds(t *testing.T) {
	for _, second := range []string{"a", "b"} { // the second rewind removes the first one, or keeps it
		t.Run(second, func(t *testing.T) {
			withAndWithoutID(t, func(t *testing.T, start starter, id string) {
				x := startCashbox(t, start, newRules, func(o *reprise.Orchestration) (int, error) {
					err := errors.Join(openCashbox(o, "a"), o.Sleep(time.Second))
					if err != nil {
						return 0, err
					}
					return takePayments(o, "b")
				})
				first := x.pay(id, 5)
				x.rewind(second)
				again := x.pay(id, 5)
				x.rewind("")
				x.holds(0)
				wantKinds(t, first, client.ErrNotTaken)
				wantKinds(t, again, client.ErrNotTaken)
			})
		})
	}
}

func TestUpdateThatItsCheckRefusedLaterStaysOut(t *testing.T) {
	withAndWithoutID(t, func(t *testing.T, start starter, id string) {
		x := startCashbox(t, start, newRules, func(o *reprise.Orchestration) (int, error) {
			var closed error
			cashboxPay.Check(o, func(int) error { return closed })
			closed = openCashbox(o, "a")
			sum, _ := takePayments(o)
			return sum, closed
		})
		refused := x.pay(id, 5)
		x.rewind("")
		x.holds(0)
		wantKinds(t, refused, client.ErrRefused)
	})
}

func TestRewindGoesOnWithATakenUpdate(t *testing.T) {
	withAndWithoutID(t, func(t *testing.T, start starter, id string) {
		x := startCashbox(t, start, newRules, func(o *reprise.Orchestration) (int, error) {
			u, err := cashboxPay.Receive(o).Await(o)
			if err = errors.Join(err, openCashbox(o, "a")); err != nil {
				return 0, err
			}
			u.Reply(u.In, nil)
			sum, err := takePayments(o)
			return u.In + sum, err
		})
		wantUnclear(t, x.pay(id, 5))
		if x.rewind(""); id != "" {
			succeeds(t, x.pay(id, 5))
		}
		x.holds(5)
	})
}

// The code has taken the update, but fails before it gets there again. So the update must survive a further rewind.
func TestUpdateFromBeforeARewindIsNotRefused(t *testing.T) {
	for _, continues := range []bool{false, true} {
		t.Run(fmt.Sprint("continues=", continues), func(t *testing.T) {
			withAndWithoutID(t, func(t *testing.T, start starter, id string) {
				var continued atomic.Bool
				x := startCashbox(t, start, newRules, func(o *reprise.Orchestration) (int, error) {
					if continued.Load() {
						return takePayments(o, "b")
					}
					if err := openCashbox(o, "a"); err != nil {
						_, other := cashboxPay.Receive(o).Await(o)
						return 0, errors.Join(err, other)
					}
					if continued.Store(continues); continues {
						return 0, cashboxCode.ContinueAsNew(o, reprise.None{})
					}
					return takePayments(o, "b")
				})
				wantUnclear(t, x.pay(id, 5))
				if x.rewind("b"); id != "" {
					wantUnclear(t, x.pay(id, 5))
				}
				x.rewind("")
				x.holds(5)
			})
		})
	}
}

func TestRewindUnderOldRulesDeliversAnUntakenUpdate(t *testing.T) {
	withAndWithoutID(t, func(t *testing.T, start starter, id string) {
		x := startCashbox(t, start, oldRules, func(o *reprise.Orchestration) (int, error) { return takePayments(o, "a") })
		wantUnclear(t, x.pay(id, 5))
		x.rewind("")
		x.holds(5)
	})
}

// terminateWithPayments starts a shop, sends its cashbox some payments one after the other, terminates the cashbox, and
// rewinds the shop. It returns the errors of the payments.
func (x *cashbox) terminateWithPayments(before func(), id string, amounts ...int) []error {
	c, ctx := x.Client(), x.t.Context()
	x.broken.Store("")
	_, err := client.Run(ctx, c, cashboxShop, reprise.None{}, client.WithID("shop"))
	succeeds(x.t, err)
	time.Sleep(time.Second) // simulated; the cashbox begins
	before()
	errs := make([]error, len(amounts))
	var payments sync.WaitGroup
	for i, amount := range amounts {
		payments.Go(func() { errs[i] = x.pay(paymentID(id, amount), amount) })
		time.Sleep(2 * time.Second) // simulated; it arrives
	}
	succeeds(x.t, c.Terminate(ctx, "t", nil))
	payments.Wait()
	x.Crash()               // the next leader has only what is stored
	time.Sleep(time.Minute) // simulated; it takes over
	_, err = c.Wait(ctx, "shop")
	succeeds(x.t, err, c.Rewind(ctx, "shop", ""))
	return errs
}

func paymentID(id string, amount int) string {
	if id == "" {
		return ""
	}
	return fmt.Sprint(id, amount)
}

// takeOneThenSleep takes one payment, and the others after an hour.
func takeOneThenSleep(o *reprise.Orchestration) (int, error) {
	u, err := cashboxPay.Receive(o).Await(o)
	if err = errors.Join(err, o.Sleep(time.Hour)); err != nil {
		return 0, err
	}
	u.Reply(u.In, nil)
	sum, err := takePayments(o)
	return u.In + sum, err
}

func TestTerminationRefusesTheUntakenUpdates(t *testing.T) {
	withAndWithoutID(t, func(t *testing.T, start starter, id string) {
		x := newCashbox(t, start, newRules, takeOneThenSleep)
		errs := x.terminateWithPayments(func() {}, id, 1, 10, 100)
		wantUnclear(t, errs[0])
		wantKinds(t, errs[1], client.ErrNotTaken)
		wantKinds(t, errs[2], client.ErrNotTaken)
		succeeds(t, x.pay(paymentID(id, 10), 10))
		x.killCode()
		x.holds(11)
	})
}

func TestTerminationRefusesAStoredUpdate(t *testing.T) {
	withAndWithoutID(t, func(t *testing.T, start starter, id string) {
		x := newCashbox(t, start, newRules, takeOneThenSleep)
		errs := x.terminateWithPayments(func() { succeeds(t, x.Client().Suspend(t.Context(), "t", "")) }, id, 10)
		wantKinds(t, errs[0], client.ErrNotTaken)
		succeeds(t, x.pay(paymentID(id, 10), 10))
		x.holds(10)
	})
}

func TestTerminationUnderOldRulesRefusesNoUpdate(t *testing.T) {
	withAndWithoutID(t, func(t *testing.T, start starter, id string) {
		x := newCashbox(t, start, oldRules, takeOneThenSleep)
		for _, err := range x.terminateWithPayments(func() {}, id, 1, 10) {
			wantUnclear(t, err)
		}
		x.holds(11)
	})
}

// The turn that the termination gives up has taken the update, and has acted on it.
func TestTerminationInALocalActivityRefusesNoUpdate(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		x := startCashbox(t, start, newRules, func(o *reprise.Orchestration) (int, error) {
			slept := o.Sleep(3 * time.Second)
			_, taken := cashboxPay.Receive(o).Await(o)
			_, err := cashboxOpen.Call(o, "b", reprise.Local())
			return 0, errors.Join(slept, taken, err)
		})
		paid := make(chan error, 1)
		go func() { paid <- x.pay("", 5) }()
		time.Sleep(4 * time.Second) // simulated; the activity runs
		succeeds(t, x.Client().Terminate(t.Context(), "t", nil))
		wantUnclear(t, <-paid)
		time.Sleep(2 * time.Second) // simulated; the activity returns
	})
}

// The code takes the update and acts on it, in a turn that is never recorded.
func TestTerminationAfterALostTurnRefusesNoUpdate(t *testing.T) {
	for name, lose := range map[string]func(*cashbox){
		"suspension": func(x *cashbox) { succeeds(x.t, x.Client().Suspend(x.t.Context(), "t", "")) },
		"suspension and new leader": func(x *cashbox) {
			succeeds(x.t, x.Client().Suspend(x.t.Context(), "t", ""))
			x.Crash()
		},
		"panic":               func(*cashbox) {},
		"lost code and panic": func(x *cashbox) { x.killCode() },
	} {
		for where, wait := range map[string]time.Duration{"history": 1500 * time.Millisecond, "inbox": 0} {
			t.Run(name+"/"+where, func(t *testing.T) {
				withAndWithoutID(t, func(t *testing.T, start starter, id string) {
					var taken atomic.Bool
					x := startCashbox(t, mayPark(start), newRules, func(o *reprise.Orchestration) (int, error) {
						slept := o.Sleep(wait)
						_, err := cashboxPay.Receive(o).Await(o)
						taken.Store(true)
						_, acted := cashboxOpen.Call(o, "b", reprise.Local())
						panic(fmt.Sprint("bug", slept, err, acted))
					})
					paid := make(chan error, 1)
					go func() { paid <- x.pay(id, 5) }()
					time.Sleep(2 * time.Second) // simulated; the activity runs
					if !taken.Load() {
						t.Error("the code has not taken the update")
					}
					lose(x)
					time.Sleep(time.Minute) // simulated; the lost turn returns
					succeeds(t, x.Client().Terminate(t.Context(), "t", nil))
					if wantUnclear(t, <-paid); id != "" {
						wantUnclear(t, x.pay(id, 5))
					}
					time.Sleep(time.Minute) // simulated; no activity runs any more
				})
			})
		}
	}
}

// The turn has the update before anything has stored it.
func TestTerminationRefusesNoUnstoredUpdateOfATurn(t *testing.T) {
	withAndWithoutID(t, func(t *testing.T, start starter, id string) {
		taken := make(chan bool, 8)
		x := startCashbox(t, start, newRules, func(o *reprise.Orchestration) (int, error) {
			_, err := cashboxPay.Receive(o).Await(o)
			taken <- true //reprisevet:ignore tells the test that the turn has the update
			_, acted := cashboxOpen.Call(o, "b", reprise.Local())
			return 0, errors.Join(err, acted)
		})
		paid := make(chan error, 1)
		go func() { paid <- x.pay(id, 5) }()
		<-taken
		succeeds(t, x.Client().Terminate(t.Context(), "t", nil))
		if wantUnclear(t, <-paid); id != "" {
			wantUnclear(t, x.pay(id, 5))
		}
		time.Sleep(time.Minute) // simulated; the activity returns
	})
}

// The earlier leader may have woken the code with a message that it never stored.
func TestNewLeaderRefusesOnlyLaterUpdates(t *testing.T) {
	for _, end := range []string{"termination", "return"} {
		t.Run(end, func(t *testing.T) {
			withAndWithoutID(t, func(t *testing.T, start starter, id string) {
				x := startCashbox(t, start, newRules, func(o *reprise.Orchestration) (int, error) { return 0, o.Sleep(time.Hour) })
				before, after := make(chan error, 1), make(chan error, 1)
				go func() { before <- x.pay(paymentID(id, 1), 1) }()
				time.Sleep(2 * time.Second) // simulated; it arrives
				x.Crash()
				time.Sleep(time.Minute) // simulated; the caller asks again
				go func() { after <- x.pay(paymentID(id, 10), 10) }()
				if time.Sleep(2 * time.Second); end == "termination" { // simulated; it arrives
					succeeds(t, x.Client().Terminate(t.Context(), "t", nil))
				}
				wantUnclear(t, <-before)
				wantKinds(t, <-after, client.ErrNotTaken)
			})
		})
	}
}
