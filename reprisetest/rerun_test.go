//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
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
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	bureauRun     = reprise.NewOrchestrator[reprise.None, string]("bureau.run")
	bureauOuter   = reprise.NewOrchestrator[reprise.None, string]("bureau.outer")
	bureauChild   = reprise.NewOrchestrator[string, string]("bureau.child")
	bureauAsk     = reprise.NewActivity[string, string]("ask")
	bureauPay     = reprise.NewActivity[string, string]("pay", reprise.Retry(1, 0))
	bureauSend    = reprise.NewActivity[string, string]("send")
	bureauBook    = reprise.NewEntity[int]("bureau")
	bureauCount   = reprise.NewOperation[string, string](bureauBook, "count")
	bureauApprove = reprise.NewEvent[string]("approve")
	bureauSign    = reprise.NewUpdate[string, string]("sign")
)

// bureau has a service that honours keys, and numbers its answers. The input "slow" takes five minutes, "declined" is refused,
// and the outcome of "lost" is unknown the first time.
type bureau struct {
	*site
	t *testing.T

	mu      sync.Mutex // guards the fields below
	answers map[string]string
	effects []string
}

type bureauCode func(o *reprise.Orchestration) (string, error)

func newBureau(t *testing.T, start starter, code bureauCode, opts ...reprise.RegistryOption) *bureau {
	d, r := &bureau{t: t, answers: map[string]string{}}, reprise.NewRegistry(opts...)
	for _, a := range []reprise.Activity[string, string]{bureauAsk, bureauPay, bureauSend} {
		reprise.Bind(r, a, func(ctx context.Context, in string) (string, error) {
			if in == "declined" {
				d.act(fmt.Sprint(time.Now()), in)
				return "", reprise.NewError("refused", "declined")
			}
			answer, first := d.act(reprise.Attempt(ctx).Key, a.Name()+"("+in+")")
			if in == "lost" && first {
				return "", reprise.ErrOutcomeUnknown
			} else if in == "slow" {
				select {
				case <-time.After(5 * time.Minute):
				case <-ctx.Done():
					return "", ctx.Err()
				}
			}
			return answer, nil
		})
	}
	reprise.Bind(r, bureauCount, func(_ *reprise.EntityContext, n *int, in string) (string, error) {
		*n++
		answer, _ := d.act(fmt.Sprint(*n), "ask("+in+")")
		return answer, nil
	})
	reprise.Bind(r, bureauChild, func(o *reprise.Orchestration, in string) (string, error) { return bureauAsk.Call(o, in) })
	reprise.Bind(r, bureauRun, func(o *reprise.Orchestration, _ reprise.None) (string, error) { return code(o) })
	reprise.Bind(r, bureauOuter, func(o *reprise.Orchestration, in reprise.None) (string, error) {
		return bureauRun.Call(o, in, reprise.ChildID("order"))
	})
	reprise.DeclareQueue(r, graceQueue)
	d.site = start(t, r, reprisetest.MayPark())
	return d
}

func (d *bureau) act(key, what string) (answer string, first bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if first = d.answers[key] == ""; first {
		d.answers[key], d.effects = fmt.Sprint(len(d.answers)+1), append(d.effects, what)
	}
	return d.answers[key], first
}

func (d *bureau) start(opts ...client.StartOption) error {
	_, err := client.Run(d.t.Context(), d.Client(), bureauRun, reprise.None{}, append(opts, client.WithID("order"))...)
	return err
}

// backTo returns a guard. Its words are the point, and then pairs of a choice and a step.
func backTo(words string) *history.Guard {
	all := strings.Split(words, " ")
	g := &history.Guard{From: all[0]}
	if pick, name, ok := strings.Cut(g.From, ":"); ok {
		g.Pick, g.From = history.Pick(pick), name
	}
	for pair := range slices.Chunk(all[1:], 2) {
		g = g.With(history.Decision{Choice: history.Choice(pair[0]), Step: pair[1]})
	}
	return g
}

func (d *bureau) rewind(words string) error {
	return d.Client().RewindWith(d.t.Context(), "order", client.RewindOptions{Guard: backTo(words)})
}

// again is rewind for a point to which the run has gone back before.
func (d *bureau) again(words string) error {
	p, err := d.Client().Preview(d.t.Context(), "order", client.Change{Action: history.Rewind, Guard: backTo(words)})
	if err != nil {
		return err
	}
	return d.Client().RewindWith(d.t.Context(), "order", client.RewindOptions{Guard: backTo(fmt.Sprint(words, " redo ", *p.Plan.From)), Reason: newReason()})
}

// newReason differs from those of earlier rewinds, because time passes after each.
func newReason() string { return time.Now().String() }

// is checks what has become of "order" a minute after a request, and the effects since the last check.
func (d *bureau) is(request error, want, effects string) {
	d.t.Helper()
	succeeds(d.t, request)
	time.Sleep(time.Minute) // simulated
	in, err := d.Client().Status(d.t.Context(), "order")
	succeeds(d.t, err)
	got := in.Status.String()
	if in.Status == history.Completed {
		got, err = client.Attach(d.Client(), bureauRun, "order").Result(d.t.Context())
	} else if in.Parked != "" {
		got = "parked"
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if did := strings.Join(d.effects, " "); got != want || did != effects {
		d.t.Fatalf("got %q (%v %v %s) with the effects %q, want %q with %q", got, err, in.Failure, in.Parked, did, want, effects)
	}
	d.effects = nil
}

// plans checks the dry run: its point, its objections, and the reason of each line. A refused rewind must change nothing.
func (d *bureau) plans(words, want string) {
	d.t.Helper()
	c, ctx := d.Client(), d.t.Context()
	before, err := c.Status(ctx, "order")
	succeeds(d.t, err)
	p, err := c.Preview(ctx, "order", client.Change{Action: history.Rewind, Guard: backTo(words)})
	if err != nil || p.Plan == nil {
		d.t.Fatalf("%+v, %v", p, err)
	}
	got := fmt.Sprint(p.Plan.Point, p.Plan.Objections)
	for _, s := range p.Plan.Steps {
		got += fmt.Sprintf(" %s:%s", s.Name, s.Reason)
	}
	if got != want || p.Plan.Stops == before.Status.Ended() {
		d.t.Fatalf("got the plan %s (%s), which stops: %t; want %s", got, p.Refusal, p.Plan.Stops, want)
	}
	if p.Refusal != "" {
		if err := d.rewind(words); !errors.Is(err, client.ErrRefused) {
			d.t.Fatalf("got %v, want a refusal", err)
		}
	}
	if after, err := c.Status(ctx, "order"); err != nil || after.Execution != before.Execution || after.HistoryEvents != before.HistoryEvents {
		d.t.Fatalf("it has changed from %+v to %+v, %v", before, after, err)
	}
}

// summarize pays, asks, waits for something, and sends the answer.
func summarize(wait bureauCode) bureauCode {
	return func(o *reprise.Orchestration) (string, error) {
		if _, err := bureauPay.Call(o, "a"); err != nil {
			return "", err
		}
		summary, err := bureauAsk.Call(o, "q")
		if err == nil && wait != nil {
			_, err = wait(o)
		}
		if err == nil {
			_, err = bureauSend.Call(o, summary)
		}
		return summary, err
	}
}

func approval(o *reprise.Orchestration) (string, error) { return bureauApprove.Await(o) }

func (d *bureau) approve() error {
	return client.Raise(d.t.Context(), d.Client(), "order", bureauApprove, "ok")
}

func TestRerunOfACompletedRun(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		d := newBureau(t, start, summarize(nil))
		d.is(d.start(), "2", "pay(a) ask(q) send(2)")
		d.plans("", "missing[from] pay:result-kept ask:result-kept send:result-kept")
		d.plans("none", "missing[from] pay:result-kept ask:result-kept send:result-kept")
		d.plans("ask", "chosen[] pay:result-kept ask:new-key send:unclaimed")
		d.is(d.rewind("ask"), "parked", "ask(q)")
		d.Crash()
		d.is(d.rewind(" ignore send"), "4", "send(4)")
		d.is(d.again("ask ignore send"), "6", "ask(q) send(6)")
		d.is(d.rewind("last:send ignore send"), "6", "send(6)")
	})
}

func TestRerunOfAParkedRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			return summarize(func(o *reprise.Orchestration) (string, error) { o.Timer(24 * time.Hour); return "", nil })(o)
		})
		d.is(d.start(), "2", "pay(a) ask(q) send(2)")
		d.is(d.rewind("ask"), "parked", "ask(q)")
		if err := d.rewind(" redo send"); !errors.Is(err, client.ErrRefused) {
			t.Fatalf("got %v, want a refusal", err)
		}
		d.is(d.again("ask ignore send"), "5", "ask(q) send(5)")
	})
}

// Three steps have one name. Their inputs are equal, or new code changes that of the redone one.
func TestRerunOfEachKindOfStep(t *testing.T) {
	type step = func(*reprise.Orchestration, string) (string, error)
	for kind, c := range map[string]struct {
		name string
		call step
	}{
		"activity": {"ask", func(o *reprise.Orchestration, in string) (string, error) { return bureauAsk.Call(o, in) }},
		"local": {"ask", func(o *reprise.Orchestration, in string) (string, error) {
			return bureauAsk.Call(o, in, reprise.Local())
		}},
		"child": {"bureau.child", func(o *reprise.Orchestration, in string) (string, error) { return bureauChild.Call(o, in) }},
		"call": {"count", func(o *reprise.Orchestration, in string) (string, error) {
			return bureauCount.Call(o, bureauBook.Key("k"), in)
		}},
	} {
		t.Run(kind, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var fixed atomic.Bool
				d := newBureau(t, start, func(o *reprise.Orchestration) (all string, _ error) {
					for i := range 3 {
						in := "q"
						if i == 0 && fixed.Load() {
							in = "fixed"
						}
						answer, err := c.call(o, in)
						if err = errors.Join(err, o.Sleep(time.Second)); err != nil {
							return "", err
						}
						all += answer
					}
					return all, nil
				})
				d.is(d.start(), "123", "ask(q) ask(q) ask(q)")
				if err := d.rewind(c.name); !strings.Contains(fmt.Sprint(err), "--from-first") {
					t.Fatalf("got %v, want a refusal", err)
				}
				d.is(d.rewind("first:"+c.name+" deliver bureau.child"), "423", "ask(q)")
				d.is(d.rewind("last:"+c.name), "425", "ask(q)")
				fixed.Store(true)
				d.is(d.again("first:"+c.name+" deliver bureau.child"), "625", "ask(fixed)")
				d.is(d.rewind("first:"+c.name+" redo "+c.name), "789", "ask(fixed) ask(q) ask(q)")
			})
		})
	}
}

func TestRerunOfAMessageAndOfAChildWithItsOwnID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			answer, err := bureauChild.Call(o, "c", reprise.ChildID("child"))
			return answer, errors.Join(err, bureauCount.Signal(o, bureauBook.Key("k"), "s"), bureauCount.Signal(o, bureauBook.Key("k"), "s"))
		})
		d.is(d.start(), "1", "ask(c) ask(s) ask(s)")
		d.is(d.rewind("bureau.child"), "4", "ask(c)")
		d.is(d.rewind("first:count"), "4", "ask(s)")
	})
}

func TestRerunOfOneItem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fixed atomic.Bool
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			last := "slow"
			if fixed.Load() {
				last = "fixed"
			}
			first, second := bureauAsk.Start(o, "a"), bureauAsk.Start(o, last)
			_, err1 := first.Await(o)
			_, err2 := second.Await(o)
			_, err3 := bureauSend.Call(o, "done")
			return last, errors.Join(err1, err2, err3)
		})
		succeeds(t, d.start())
		time.Sleep(2 * time.Hour) // simulated
		d.effects = nil
		fixed.Store(true)
		d.is(d.rewind("last:ask"), "fixed", "ask(fixed)")
	})
}

// A failure that has led to the step stays, whichever episode has it. A later one runs again with its old key.
func TestRerunKeepsEarlierFailuresAndOldKeys(t *testing.T) {
	for name, opts := range map[string][]reprise.ActivityOption{"activity": nil, "local": {reprise.Local()}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
					_, declined := bureauPay.Call(o, "declined", opts...)
					summary, err := bureauAsk.Call(o, "q", opts...)
					paid, _ := bureauPay.Call(o, "lost", opts...)
					return fmt.Sprint(declined != nil, " ", summary, paid), err
				})
				d.is(d.start(), "true 2", "declined ask(q) pay(lost)")
				d.is(d.rewind("ask keep-failure pay"), "true 4", "ask(q)")
				d.is(d.again("ask"), "true 53", "ask(q)")
			})
		})
	}
}

func TestRerunNeedsADecisionForAnApproval(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		d := newBureau(t, start, summarize(approval))
		d.is(d.start(), "Running", "pay(a) ask(q)")
		d.is(d.rewind("ask"), "Running", "ask(q)")
		d.is(d.approve(), "3", "send(3)")
		d.plans("ask redo ask", "chosen[decision] pay:result-kept ask:new-key send:unclaimed approve:message")
		d.plans("ask redo ask deliver APPROVE", "chosen[] pay:result-kept ask:new-key send:unclaimed approve:delivered")
		d.is(d.again("ask deliver approve ignore send"), "5", "ask(q) send(5)")
		// It stands before the step by now.
		d.plans("ask redo ask ignore send", "chosen[decision] pay:result-kept ask:new-key send:same-input approve:message")
		d.is(d.again("ask drop approve redo send ignore send"), "Running", "ask(q)")
		dropped, _, err := d.Client().DroppedEventsPage(t.Context(), "order", "")
		if err != nil || len(dropped) != 1 || string(dropped[0].Input) != `"ok"` {
			t.Fatalf("dropped are %+v, %v", dropped, err)
		}
		if why, err := d.Client().Why(t.Context(), "order"); !strings.Contains(fmt.Sprint(why.Sentences), "were dropped") {
			t.Errorf("why says %q, %v", why.Sentences, err)
		}
		d.is(d.approve(), "7", "send(7)")
	})
}

// An earlier rewind has returned the approval before the code has claimed the step.
func TestRerunFindsAnApprovalThatARewindHasMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			_, failed := bureauPay.Call(o, "lost")
			summary, err := bureauAsk.Call(o, "q")
			_, refused := approval(o)
			return summary, errors.Join(failed, err, refused)
		})
		d.is(d.start(), "Running", "pay(lost) ask(q)")
		d.is(d.approve(), "Failed", "")
		d.is(d.rewind(" run-again pay"), "2", "")
		d.plans("ask", "chosen[decision] pay:result-kept ask:new-key approve:message")
		d.is(d.rewind("ask drop approve"), "Running", "ask(q)")
	})
}

func TestRerunOfASuspendedRunWithUnreadMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, summarize(approval))
		c, ctx := d.Client(), t.Context()
		d.is(d.start(), "Running", "pay(a) ask(q)")
		d.is(errors.Join(c.Suspend(ctx, "order", "wrong"), d.approve()), "Suspended", "")
		signed := make(chan error, 1)
		go func() { _, err := client.Update(ctx, c, "order", bureauSign, "me"); signed <- err }()
		d.is(nil, "Suspended", "")
		d.plans("ask drop approve", "chosen[decision] pay:result-kept ask:new-key approve:dropped sign:message")
		d.is(d.rewind("ask drop approve drop sign"), "Suspended", "")
		if err := <-signed; !strings.Contains(fmt.Sprint(err), "a rewind has dropped it") {
			t.Errorf("the update has got %v", err)
		}
		d.is(c.Resume(ctx, "order", ""), "Running", "ask(q)")
		d.is(d.approve(), "3", "send(3)")
	})
}

// Neither its parent nor its queue sees an end. What runs keeps its key, and a child goes on.
func TestRerunOfARunningChild(t *testing.T) {
	for name, slow := range map[string]reprise.Doer[string, string]{"activity": bureauSend, "child": bureauChild} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				d := newBureau(t, start, func(o *reprise.Orchestration) (string, error) {
					summary, err := bureauPay.Call(o, "q")
					sent, failed := reprise.Step(o, new(reprise.Saga), slow, bureauSend, "slow").Await(o)
					return summary + sent, errors.Join(err, failed)
				})
				h, err := client.Run(t.Context(), d.Client(), bureauOuter, reprise.None{})
				d.is(err, "Running", map[string]string{"activity": "pay(q) send(slow)", "child": "pay(q) ask(slow)"}[name])
				d.is(d.rewind("pay deliver bureau.child"), "Running", "pay(q)")
				if got, err := h.Result(t.Context()); got != "32" || err != nil {
					t.Fatalf("the parent has got %q, %v", got, err)
				}
				d.is(nil, "32", "")
				p, err := d.Client().Preview(t.Context(), "order", client.Change{Action: history.Rewind, Guard: backTo("pay")})
				if err != nil || !slices.Contains(p.Plan.Objections, history.ObjectionParent) || !strings.Contains(p.Refusal, string(h.ID())) {
					t.Fatalf("got %+v, %v; want the parent to be named", p, err)
				}
			})
		})
	}
}

func TestRerunKeepsThePlaceAndTheWaitingClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, summarize(approval))
		c, ctx := d.Client(), t.Context()
		h, err := client.Run(ctx, c, bureauRun, reprise.None{}, client.StartOnce("order"), client.InQueue(graceQueue, ""))
		d.is(err, "Running", "pay(a) ask(q)")
		result := make(chan string, 1)
		go func() { got, err := h.Result(ctx); result <- fmt.Sprint(got, err) }()
		_, err = client.Run(ctx, c, bureauChild, "next", client.WithID("next"), client.InQueue(graceQueue, ""))
		d.is(err, "Running", "")
		if p, err := c.Preview(ctx, "next", client.Change{Action: history.Rewind, Guard: backTo("ask")}); err != nil || p.Plan.Point != history.PointMissing {
			t.Fatalf("the plan of a run that has not begun: %+v, %v", p, err)
		}
		once := client.Once(ctx, "repair", time.Now())
		d.is(c.RewindWith(once, "order", client.RewindOptions{Guard: backTo("ask")}), "Running", "ask(q)")
		d.Crash()
		d.is(c.RewindWith(once, "order", client.RewindOptions{Guard: backTo("ask")}), "Running", "")
		d.is(d.approve(), "3", "send(3) ask(next)")
		if got := <-result; got != "3<nil>" {
			t.Errorf("the client has got %s", got)
		}
		d.is(d.rewind("send"), "3", "send(3)")
		_, err = client.Run(ctx, c, bureauRun, reprise.None{}, client.StartOnce("order"), client.InQueue(graceQueue, ""))
		d.is(err, "3", "")
	})
}

func TestRerunOfAnEndedRunAsksBeforeItGoesOn(t *testing.T) {
	for status, end := range map[string]func(context.Context, *client.Client) error{
		"Canceled":   func(ctx context.Context, c *client.Client) error { return client.Cancel(ctx, c, "order") },
		"Terminated": func(ctx context.Context, c *client.Client) error { return c.Terminate(ctx, "order", nil) },
	} {
		t.Run(status, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newBureau(t, startInNode, summarize(approval))
				c, ctx := d.Client(), t.Context()
				d.is(d.start(), "Running", "pay(a) ask(q)")
				d.is(end(ctx, c), status, "")
				d.refuses("", "--allow-repeats", status)
				d.is(c.RewindWith(ctx, "order", client.RewindOptions{Undone: history.Undone("").AllowRepeats()}), "Running", "")
				d.is(end(ctx, c), status, "")
				d.plans("ask", "chosen[repeats] pay:result-kept ask:new-key")
				d.is(c.RewindWith(ctx, "order", client.RewindOptions{Guard: backTo("ask"), Undone: history.Undone("").AllowRepeats()}), "Running", "ask(q)")
				d.is(d.approve(), "3", "send(3)")
			})
		})
	}
}

// A timer that fired at once would be a time limit that the step cannot meet.
func TestRerunStartsTheTimersOfItsStepAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			began, asked := o.Now(), bureauAsk.Start(o, "slow")
			if err := o.Sleep(10 * time.Second); err != nil {
				return "", err
			}
			slept := o.Now().Sub(began) >= 10*time.Second
			answer, err := asked.Await(o)
			return fmt.Sprint(answer, slept), err
		})
		d.is(d.start(), "Running", "ask(slow)")
		time.Sleep(time.Hour) // simulated
		d.is(d.rewind("ask redo timer"), "Running", "ask(slow)")
		time.Sleep(time.Hour) // likewise
		d.is(nil, "2true", "")
	})
}
