//go:build long

package reprisetest_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
)

// after is [bureau.is] when some time has passed.
func (d *bureau) after(wait time.Duration, want, effects string) {
	d.t.Helper()
	time.Sleep(wait) // simulated
	d.is(nil, want, effects)
}

// vetoWindow fails if somebody objects within an hour.
func vetoWindow(o *reprise.Orchestration) (string, error) {
	if _, err := reprise.WithTimeout(o, time.Hour, bureauApprove.Receive(o)); !errors.Is(err, reprise.ErrTimeout) {
		return "", errors.Join(err, errors.New("vetoed"))
	}
	return "", nil
}

func TestRerunOpensAnExpiredWindowAgain(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		d := newBureau(t, start, summarize(vetoWindow))
		d.is(d.start(), "Running", "pay(a) ask(q)")
		d.after(time.Hour, "2", "send(2)")
		d.plans("ask", "chosen[] pay:result-kept ask:new-key timer:waits-again send:unclaimed")
		d.is(d.rewind("ask ignore send"), "Running", "ask(q)")
		d.Crash()
		d.after(50*time.Minute, "Running", "")
		d.after(10*time.Minute, "4", "send(4)")
		// A window before the step stays as it is.
		d.plans("send", "chosen[] pay:result-kept ask:result-kept timer:stays-expired send:new-key send:unclaimed")
		d.is(d.again("ask ignore send"), "Running", "ask(q)")
		d.is(d.approve(), "Failed", "")
	})
}

// What has followed the old expiry is claimed after the new one. If an answer comes in time, the run parks.
func TestRerunClaimsWhatHasFollowedAnExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			summary, err := bureauChild.Call(o, "q")
			verdict := "rejected"
			if _, answered := vetoWindow(o); answered != nil {
				verdict = "approved"
			}
			_, failed := bureauSend.Call(o, verdict)
			return summary + verdict, errors.Join(err, failed)
		})
		d.is(d.start(), "Running", "ask(q)")
		d.after(time.Hour, "1rejected", "send(rejected)")
		d.is(d.rewind("ask"), "Running", "ask(q)")
		d.after(time.Hour, "3rejected", "")
		d.is(d.rewind("bureau.child"), "Running", "ask(q)")
		d.is(d.approve(), "parked", "")
		d.is(d.rewind(" ignore send"), "4approved", "send(approved)")
	})
}

func TestRerunKeepsASleepExpiredOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, summarize(func(o *reprise.Orchestration) (string, error) {
			_, vetoed := vetoWindow(o)
			return "", errors.Join(vetoed, o.WithTimerName("pause").Sleep(time.Hour))
		}))
		d.is(d.start(), "Running", "pay(a) ask(q)")
		d.after(2*time.Hour, "2", "send(2)")
		d.plans("ask keep-result pause", "chosen[] pay:result-kept ask:new-key timer:waits-again pause:stays-expired send:unclaimed")
		d.is(d.rewind("ask keep-result pause ignore send"), "Running", "ask(q)")
		d.after(time.Hour, "4", "send(4)")

		// A further rewind forgets the sleep that this one keeps, and that the code has not got to.
		d.is(d.again("ask keep-result pause ignore send"), "Running", "ask(q)")
		d.is(d.again("ask ignore send"), "Running", "ask(q)")
		d.after(time.Hour, "Running", "")
		d.after(time.Hour, "7", "send(7)")
	})
}

func TestRerunKeepsTheLimitOfAStepThatStaysFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			summary, err := bureauAsk.Call(o, "q")
			late := o.Within(10*time.Second, func(o *reprise.Orchestration) error {
				_, err := bureauPay.Call(o, "slow")
				return err
			})
			if errors.Is(late, reprise.ErrTimeout) {
				_, late = bureauSend.Call(o, "invoice")
			}
			return summary, errors.Join(err, late)
		})
		d.is(d.start(), "1", "ask(q) pay(slow) send(invoice)")
		d.plans("ask keep-failure pay", "chosen[] ask:new-key timer:stays-expired pay:unclaimed send:unclaimed")
		d.is(d.rewind("ask keep-failure pay"), "4", "ask(q)")
	})
}

// The timer stands still while the new step is held, so the old one behind it cannot be claimed. It does not act twice.
func TestRerunParksIfANewStepWaitsForASleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			summary, err := bureauAsk.Call(o, "q")
			sent := bureauSend.Start(o, summary)
			slept := o.Sleep(time.Hour)
			_, unpaid := bureauPay.Call(o, "a")
			_, unsent := sent.Await(o)
			return summary, errors.Join(err, slept, unpaid, unsent)
		})
		d.is(d.start(), "Running", "ask(q) send(1)")
		d.after(time.Hour, "1", "pay(a)")
		d.is(d.rewind("ask ignore send"), "parked", "ask(q)")
		d.after(2*time.Hour, "parked", "")
		d.is(d.rewind(" ignore pay"), "Running", "send(4)")
		d.after(time.Hour, "4", "")
	})
}

// The code gets the result with its first try, so the back-off does not come again. Neither does it end an equal wait.
func TestRerunSkipsTheBackOffOfAKeptStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, summarize(func(o *reprise.Orchestration) (string, error) {
			again := reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return time.Hour, true })
			if _, err := bureauSend.Call(o, "lost", again); err != nil {
				return "", err
			}
			return vetoWindow(o)
		}))
		d.is(d.start(), "Running", "pay(a) ask(q) send(lost)")
		d.after(3*time.Hour, "2", "send(2)")
		d.plans("ask", "chosen[] pay:result-kept ask:new-key send:unclaimed timer:waits-again send:unclaimed")
		d.is(d.rewind("ask ignore send"), "Running", "ask(q)")
		d.after(time.Hour, "5", "send(5)")
	})
}
