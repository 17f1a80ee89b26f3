//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// refuses checks that a rewind is refused with a text, and has no effect.
func (d *bureau) refuses(words, text, status string) {
	d.t.Helper()
	if err := d.rewind(words); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), text) {
		d.t.Fatalf("got %v, want a refusal with %q", err, text)
	}
	d.is(nil, status, "")
}

// job rewinds all runs, and returns what the job has counted.
func (d *bureau) job(words, want, effects string) string {
	d.t.Helper()
	id, _, err := d.Client().StartJob(d.t.Context(), client.Filter{Name: bureauRun.Name()}, client.Change{Action: history.Rewind, Guard: backTo(words)})
	d.is(err, want, effects)
	job, err := d.Client().Job(d.t.Context(), id)
	succeeds(d.t, err)
	return fmt.Sprint("done ", job.Done, ", skipped ", job.Skipped, ", refused ", job.Failed)
}

// The first command repairs a failure. For the second one, the step has succeeded.
func TestRepeatedRewindDoesNotPayAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) { return bureauPay.Call(o, "lost") })
		d.is(d.start(), "Failed", "pay(lost)")
		d.is(d.rewind("pay"), "1", "")
		d.Crash()
		d.plans("pay", "chosen[decision] pay:acted")
		d.refuses("pay", "--redo pay", "1")
		d.is(d.rewind("pay redo pay"), "Failed", "pay(lost)")
		d.is(d.rewind("pay"), "2", "")
	})
}

func TestRepeatedRedoNeedsAnotherReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) { return bureauPay.Call(o, "a") })
		d.is(d.start(), "1", "pay(a)")
		d.is(d.rewind("pay redo pay"), "2", "pay(a)")
		d.refuses("pay redo pay", "another --reason", "2")
		d.is(d.again("pay"), "3", "pay(a)")
		d.refuses("pay redo pay", "another --reason", "3")
	})
}

// Nothing has acted, so the first copy needs no permission. The copy of a request gets the first answer.
func TestRepeatedCopyDoesNotActAgain(t *testing.T) {
	for name, anew := range map[string]func(context.Context, *client.Client) error{
		"restart": func(ctx context.Context, c *client.Client) error {
			_, err := c.Restart(ctx, "order", client.AsNew(""))
			return err
		},
		"fork": func(ctx context.Context, c *client.Client) error {
			_, err := c.ForkWith(ctx, "order", 0, client.ForkOptions{Guard: backTo("pay")})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) { return bureauPay.Call(o, "declined") })
				d.is(d.start(), "Failed", "declined")
				once := client.Once(t.Context(), "copy", time.Now())
				d.is(anew(once, d.Client()), "Failed", "declined")
				d.is(anew(once, d.Client()), "Failed", "")
				if err := anew(t.Context(), d.Client()); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "forked before") {
					t.Fatalf("got %v, want a refusal", err)
				}
				_, _, err := d.Client().StartJob(t.Context(), client.Filter{IDPrefix: "order"}, client.Change{Action: history.Restart, NewIDs: true})
				d.is(err, "Failed", "")
				d.refuses("", "forked before", "Failed")
			})
		})
	}
}

// The operator adds a decision to the last command, instead of giving it alone.
func TestRepeatedRewindOfAParkedRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, summarize(nil))
		d.is(d.start(), "2", "pay(a) ask(q) send(2)")
		d.is(d.rewind("ask"), "parked", "ask(q)")
		d.refuses("ask ignore send", "leave out --from", "parked")
		d.is(d.rewind(" ignore send"), "4", "send(4)")
	})
}

func TestRepeatedJobKeepsTheNewApproval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const words = "ask drop approve ignore send"
		d := newBureau(t, startInNode, summarize(approval))
		d.is(d.start(), "Running", "pay(a) ask(q)")
		d.job(words, "Running", "ask(q)")
		d.is(d.approve(), "3", "send(3)")
		if got := d.job(words, "3", ""); got != "done 0, skipped 0, refused 1" {
			t.Errorf("the second job: %s", got)
		}
		d.job(words+" redo ask", "Running", "ask(q)")
		d.job(words+" redo ask", "Running", "")
	})
}

// After the repair, the payment is the first step that the bad release has run.
func TestRepeatedJobFromARelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInWorker, func(o *reprise.Orchestration) (string, error) {
			summary, err := bureauAsk.Call(o, "q")
			_, refused := bureauPay.Call(o, "a")
			return summary, errors.Join(err, refused)
		})
		d.is(d.start(), "1", "ask(q) pay(a)")
		d.program = "v2"
		d.killCode()
		d.job("release:test", "3", "ask(q)")
		d.job("release:test", "3", "")
	})
}

// A step of the next round is another one.
func TestSamePointAfterAContinueAsNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			if _, err := summarize(approval)(o); err != nil {
				return "", err
			}
			return "", bureauRun.ContinueAsNew(o, reprise.None{})
		})
		d.is(d.start(), "Running", "pay(a) ask(q)")
		d.is(d.rewind("ask"), "Running", "ask(q)")
		d.is(d.approve(), "Running", "send(3) pay(a) ask(q)")
		d.is(d.rewind("ask"), "Running", "ask(q)")
	})
}

// The input of the review does not change, and the approval goes to a run below it.
func TestRerunAsksAboutAnApprovalInALaterChild(t *testing.T) {
	review := reprise.NewOrchestrator[int, string]("review")
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
			reprise.Bind(r, review, func(o *reprise.Orchestration, depth int) (string, error) {
				if depth == 0 {
					return review.Call(o, 1, reprise.ChildID("reviewer"))
				}
				return approval(o)
			})
			return startInNode(t, r, opts...)
		}, summarize(func(o *reprise.Orchestration) (string, error) { return review.Call(o, 0, reprise.ChildID("review")) }))
		approve := func() error { return client.Raise(t.Context(), d.Client(), "reviewer", bureauApprove, "ok") }
		d.is(d.start(), "Running", "pay(a) ask(q)")
		d.is(d.rewind("first:ask deliver review"), "Running", "ask(q)")
		d.is(approve(), "3", "send(3)")
		d.plans("ask ignore send", "chosen[decision] pay:result-kept ask:new-key review:unclaimed send:same-input review:message")
		d.refuses("ask ignore send drop approve", "--redo review", "3")
		d.is(d.rewind("ask ignore send redo review"), "Running", "ask(q)")
		d.is(approve(), "5", "send(5)")
		d.is(d.rewind("last:ask ignore send deliver review"), "7", "ask(q) send(7)")
	})
}

// The plan has no line for the child, or its history does not show the approval, or its silence was one.
func TestRerunAsksAboutAHiddenApprovalInALaterChild(t *testing.T) {
	review := reprise.NewOrchestrator[bool, string]("review")
	for _, how := range []string{"unlisted", "continued", "purged", "suspended", "unread", "expired"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newBureau(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
					reprise.Bind(r, review, func(o *reprise.Orchestration, byHand bool) (string, error) {
						if !byHand {
							return "ok", nil
						}
						if how == "expired" { // nobody has objected in time
							return "ok", o.Sleep(time.Second)
						} else if how == "unread" {
							_, _ = reprise.NewEvent[string]("open").Await(o)
						}
						answer, err := approval(o)
						if err == nil && how == "continued" {
							err = review.ContinueAsNew(o, false)
						}
						return answer, err
					})
					return startInNode(t, r, opts...)
				}, summarize(func(o *reprise.Orchestration) (string, error) {
					for i := 0; how == "unlisted" && i < history.MaxPlannedSteps; i++ {
						if _, err := review.Call(o, false); err != nil {
							return "", err
						}
					}
					return review.Call(o, true, reprise.ChildID("reviewer"))
				}))
				c, ctx, status, sent := d.Client(), t.Context(), "2", "send(2)"
				if how == "suspended" || how == "unread" {
					status, sent = "Running", ""
				}
				if how == "expired" {
					d.is(d.start(), status, "pay(a) ask(q) send(2)")
				} else {
					if d.is(d.start(), "Running", "pay(a) ask(q)"); how == "suspended" {
						succeeds(t, c.Suspend(ctx, "reviewer", "audit"))
					}
					d.is(client.Raise(ctx, c, "reviewer", bureauApprove, "ok"), status, sent)
				}
				if how == "purged" {
					_, err := c.Purge(ctx, "reviewer")
					succeeds(t, err)
				}
				d.refuses("ask ignore send", "--deliver review", status)
				if err := d.rewind("ask ignore send deliver review"); status == "Running" {
					d.is(err, "Running", "ask(q)")
				} else {
					d.is(err, "4", "ask(q) send(4)")
				}
			})
		})
	}
}

// A webhook that is delivered again is still the approval of the old result.
func TestDroppedApprovalDoesNotReturnWithItsMessageID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, summarize(approval))
		approve := func(id string) error {
			return client.Raise(t.Context(), d.Client().WithMessageID(id), "order", bureauApprove, "ok")
		}
		d.is(d.start(), "Running", "pay(a) ask(q)")
		d.is(approve("old"), "2", "send(2)")
		d.is(d.rewind("ask drop approve ignore send"), "Running", "ask(q)")
		d.is(approve("old"), "Running", "")
		d.is(approve("new"), "4", "send(4)")
	})
}

// The first rewind has put the approval in front of the point of the second.
func TestRedoAsksAboutAMessageThatARewindHasMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			_, unsent := bureauSend.Call(o, "hello")
			_, _ = bureauPay.Call(o, "lost") // it goes on without
			summary, err := bureauAsk.Call(o, "q")
			_, unapproved := approval(o)
			return summary, errors.Join(unsent, err, unapproved)
		})
		d.is(d.start(), "Running", "send(hello) pay(lost) ask(q)")
		d.is(d.approve(), "3", "")
		d.is(d.rewind("send keep-failure pay deliver approve"), "3", "send(hello)")
		d.refuses("pay run-again pay redo ask", "--drop approve", "3")
		d.is(d.rewind("pay run-again pay redo ask drop approve"), "Running", "ask(q)")
		d.is(d.approve(), "5", "")
	})
}

// The confirmation is for a payment that was refunded.
func TestRedoOfAnUndoneStepAsksAboutLaterMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (_ string, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			receipt, err := reprise.Step(o, &saga, bureauPay, bureauSend, "a").Await(o)
			if _, unconfirmed := approval(o); receipt == "1" {
				return "", errors.Join(err, unconfirmed, errors.New("out of stock"))
			}
			return receipt, err
		})
		d.is(d.start(), "Running", "pay(a)")
		d.is(d.approve(), "Failed", "send(a)")
		for _, words := range []string{"", " redo pay"} {
			if err := d.redo(words); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "--drop approve") {
				t.Fatalf("got %v, want a question about the event", err)
			}
		}
		d.is(d.redo(" drop approve"), "Running", "pay(a)")
		d.is(d.approve(), "3", "")
	})
}

// chargeAndConfirm fails after its first payment, and refunds it.
func chargeAndConfirm(confirm bureauCode) bureauCode {
	return func(o *reprise.Orchestration) (_ string, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		receipt, err := reprise.Step(o, &saga, bureauPay, bureauSend, "a").Await(o)
		confirmation, unconfirmed := confirm(o)
		if _, unsent := bureauAsk.Call(o, "ship", reprise.Local()); receipt == "1" {
			return "", errors.Join(err, unconfirmed, unsent, errors.New("out of stock"))
		}
		return confirmation, err
	}
}

func (d *bureau) redo(words string) error {
	return d.Client().RewindWith(d.t.Context(), "order", client.RewindOptions{Undone: history.RedoUndone, Guard: backTo(words)})
}

// The child has confirmed a payment that was refunded.
func TestRedoOfAnUndoneStepAsksAboutLaterChildren(t *testing.T) {
	for choice, want := range map[string][2]string{"deliver": {"2", "pay(a)"}, "redo": {"6", "pay(a) ask(confirm)"}} {
		synctest.Test(t, func(t *testing.T) {
			d := newBureau(t, startInNode, chargeAndConfirm(func(o *reprise.Orchestration) (string, error) {
				confirmation, err := bureauChild.Call(o, "confirm")
				return confirmation, errors.Join(err, o.Sleep(time.Second))
			}))
			d.is(d.start(), "Failed", "pay(a) ask(confirm) ask(ship) send(a)")
			if err := d.redo(""); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "--"+choice+" bureau.child") {
				t.Fatalf("got %v, want a question about the child", err)
			}
			d.is(d.redo(" "+choice+" bureau.child"), want[0], want[1])
		})
	}
}

// The customer has had time to object to the first payment, but not to the second.
func TestRedoOfAnUndoneStepStartsLaterWaitsFromZero(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, chargeAndConfirm(func(o *reprise.Orchestration) (string, error) { return "silence", o.Sleep(90 * time.Second) }))
		d.is(d.start(), "Running", "pay(a)")
		d.is(nil, "Failed", "ask(ship) send(a)")
		d.is(d.redo(""), "Running", "pay(a)")
		d.is(nil, "silence", "")
	})
}
