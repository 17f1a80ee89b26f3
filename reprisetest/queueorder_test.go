//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var newestOnly = reprise.NewQueue("newest-only", reprise.PerKey(1), reprise.CancelOldest())

// insistent retries a child in [newestOnly] after a minute. Its input is the child's ID.
var insistent = reprise.NewOrchestrator[history.InstanceID, reprise.None]("insistent")

func bindInsistent(r *reprise.Registry) {
	reprise.Bind(r, insistent, func(o *reprise.Orchestration, id history.InstanceID) (reprise.None, error) {
		again := reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return time.Minute, true })
		return obedient.Call(o, reprise.None{}, reprise.InQueue(newestOnly, "acme"), reprise.ChildID(id), again)
	})
}

func (q queueTest) insist(child history.InstanceID) {
	q.Helper()
	_, err := client.Run(q.Context(), q.c, insistent, child, client.WithID("parent"))
	q.must(err)
}

func TestDisplacedChildIsNotRetried(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.insist("old")
		q.want("old=working")
		q.start(newestOnly, "new")
		q.want("old=Canceled parent=Failed new=working")
		if p, err := q.c.Preview(q.Context(), "parent", client.Change{Action: history.Rewind}); err != nil || !strings.Contains(fmt.Sprint(p.Consequences), `"old" fails again`) {
			q.Errorf("preview: %+v, %v", p, err)
		}
		q.must(q.c.Rewind(q.Context(), "parent", ""))
		q.want("old=Failed parent=Failed new=working")
		_, err := q.c.Purge(q.Context(), "old")
		q.must(err)
		q.must(q.c.RewindWith(q.Context(), "parent", client.RewindOptions{Undone: history.Undone("").AllowRepeats()}))
		q.want("old=Canceled parent=Failed new=working")
	}, bindInsistent)
}

func TestRetryKeepsItsAge(t *testing.T) {
	for newer, want := range map[string]string{"none": "old=working", "runs": "old=Canceled parent=Failed new=working", "ended": "old=Canceled parent=Failed"} {
		t.Run(newer, func(t *testing.T) {
			withQueues(t, func(q queueTest) {
				q.insist("old")
				q.want("old=working")
				q.tell("old", "fail")
				q.want("old=Failed")
				if newer != "none" {
					q.start(newestOnly, "new")
				}
				if newer == "ended" {
					q.tell("new", "end")
				}
				q.killCode()
				time.Sleep(time.Minute) // simulated; until the retry
				q.want(want)
			}, bindInsistent)
		})
	}
}

func TestRewindAndForkKeepTheirAge(t *testing.T) {
	withQueues(t, func(q queueTest) {
		wantRefusals := func() {
			_, err := q.c.ForkWith(q.Context(), "old", 3, forkAs("fork"))
			for _, err := range []error{err, q.c.Rewind(q.Context(), "old", "")} {
				if !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "restart it") {
					q.Errorf("got %v, want a refusal that names the restart", err)
				}
			}
			if p, err := q.c.Preview(q.Context(), "old", client.Change{Action: history.Rewind}); err != nil || p.Refusal == "" || len(p.RunsAgain) > 0 {
				q.Errorf("preview: %+v, %v", p, err)
			}
			q.wantWhy("old", "not this time", "reprise restart old", "reprise rewind")
		}
		q.start(newestOnly, "old")
		q.want("old=working")
		q.tell("old", "fail")
		q.want("old=Failed")
		q.start(newestOnly, "new")
		q.want("new=working")
		wantRefusals()
		_, err := q.c.ForkWith(q.Context(), "new", 3, forkAs("twin"))
		q.must(err)
		q.want("new=working twin=queued")
		q.tell("new", "end")
		q.tell("twin", "end")
		q.want("twin=Completed")
		wantRefusals()
		q.wantCounts(newestOnly, 0, 0)
	})
}

func (q queueTest) wantWhy(id history.InstanceID, says, advises, avoids string) {
	q.Helper()
	a, err := q.c.Why(q.Context(), id)
	q.must(err)
	advice := ""
	for _, one := range a.Advice {
		advice += strings.Join(one.Command, " ") + "; "
	}
	if !strings.Contains(a.String(), says) || !strings.Contains(advice, advises) || strings.Contains(advice, avoids) {
		q.Errorf("why %s: %v, with the advice %q; want %q and %q, but not %q", id, a, advice, says, advises, avoids)
	}
}

func TestWhyBehindASuspendedDisplacedRun(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(newestOnly, "old")
		q.want("old=working")
		q.must(q.c.Suspend(q.Context(), "old", ""))
		q.start(newestOnly, "new")
		q.want("new=queued")
		q.wantWhy("new", "it is suspended", "reprise resume old; reprise terminate old", "--per-key")
		q.must(q.c.Resume(q.Context(), "old", ""))
		q.want("old=Canceled new=working")
	})
}

func TestWhyNamesTheCancellationOfARunWithoutPlace(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(onePerKey, "rests")
		q.tell("rests", "rest")
		q.start(onePerKey, "works")
		q.start(onePerKey, "waits")
		q.want("rests=resting works=working waits=queued")
		q.must(client.Cancel(q.Context(), q.c, "rests"))
		q.must(client.Cancel(q.Context(), q.c, "waits", client.Reason("not needed")))
		q.want("works=working waits=Canceled")
		q.wantWhy("rests", "rests was canceled, but its code needs the place", "reprise terminate rests", "reprise resume")
		q.wantWhy("waits", "canceled before it began: not needed", "", "reprise")
	})
}

func TestFailedStartCancelsNothing(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(newestOnly, "live")
		q.must(q.try("taken"))
		q.insist("taken")
		q.want("live=working")
		q.wantCounts(newestOnly, 1, 0)
	}, bindInsistent)
}

func TestCancelWithoutPlace(t *testing.T) {
	strict := reprise.NewQueue("strict", reprise.PerKey(1), reprise.InAll(1), reprise.CancelWithoutPlace(), reprise.CancelOldest())
	withQueues(t, func(q queueTest) {
		q.start(newestOnly, "spared")
		q.start(strict, "old")
		q.tell("spared", "rest")
		q.tell("old", "rest")
		q.must(q.try("other", client.InQueue(strict, "other")))
		q.want("spared=resting old=resting other=working")
		q.tell("other", "end")
		q.Crash()
		q.start(newestOnly, "beside")
		q.start(strict, "new")
		q.want("spared=resting beside=working old=Canceled new=working")
		q.tell("spared", "wake")
		q.tell("beside", "end")
		q.tell("new", "rest")
		q.want("spared=working new=resting")
		q.must(q.c.Terminate(q.Context(), "new", nil))
		q.start(strict, "last")
		q.want("last=working")
	})
}

func TestNextRunWaitsForAnEndingActivity(t *testing.T) {
	var (
		slow     = reprise.NewOrchestrator[time.Duration, reprise.None]("slow-to-end")
		slowStep = reprise.NewActivity[time.Duration, reprise.None]("slow-step")
	)
	withQueues(t, func(q queueTest) {
		for i, c := range []struct {
			queue        reprise.Queue
			ends, waited time.Duration
		}{{newestOnly, 8 * time.Second, 0}, {refusing, 8 * time.Second, 0}, {onePerKey, 40 * time.Second, history.QueueGrace - 9*time.Second}} {
			h, err := client.Run(q.Context(), q.c, slow, c.ends, client.InQueue(c.queue, "acme"))
			q.must(err)
			q.want(string(h.ID()) + "=Running")
			says := "taken by " + string(h.ID()) // a canceled run waits for its activity
			if !c.queue.Limits().WhenFull.Cancels() {
				says = string(h.ID()) + " is still ending"
				q.must(q.c.Terminate(q.Context(), h.ID(), nil))
			}
			next := history.InstanceID(fmt.Sprint("next-", i))
			q.start(c.queue, next)
			time.Sleep(c.waited) // simulated
			q.want(string(next) + "=queued")
			if a, err := q.c.Why(q.Context(), next); err != nil || !strings.Contains(a.String(), says) {
				q.Errorf("why: %v, %v", a, err)
			}
			q.want(string(next) + "=working")
			q.wantCounts(c.queue, 1, 0)
		}
		_, err := client.Run(q.Context(), q.c, slow, 8*time.Second, client.WithID("same"), client.InQueue(onePerKey, "other"))
		q.must(err)
		q.want("same=Running")
		q.must(q.try("same", client.InQueue(onePerKey, "other"), client.ReplaceExisting(history.Running)))
		q.want("same=queued")
		q.wantWhy("same", "an activity of the run that it replaced is still ending;", "", "--per-key")
		time.Sleep(10 * time.Second) // until the last activity has returned
	}, func(r *reprise.Registry) {
		reprise.Bind(r, slow, func(o *reprise.Orchestration, d time.Duration) (reprise.None, error) { return slowStep.Call(o, d) })
		reprise.Bind(r, slowStep, func(ctx context.Context, d time.Duration) (reprise.None, error) {
			<-ctx.Done()
			time.Sleep(d) // simulated cleanup
			return reprise.None{}, reprise.NewError("refused", "stopped")
		})
	})
}

func TestPreparedStartBringsNoOldLimitsBack(t *testing.T) {
	withQueues(t, func(q queueTest) {
		prepare := func() client.Prepared {
			p, err := client.PrepareRun(q.Context(), q.c, obedient, reprise.None{}, client.InQueue(reprise.NewQueue(onePerKey.Name(), reprise.PerKey(100)), "acme"))
			q.must(err)
			return p
		}
		old := prepare()
		time.Sleep(time.Second) // simulated; the deployment comes later
		q.start(onePerKey, "a", "b")
		q.must(q.c.Deliver(q.Context(), old, client.Receipt{ID: "1", Sent: time.Now()}))
		q.want("b=queued")
		q.must(q.c.Deliver(q.Context(), prepare(), client.Receipt{ID: "2", Sent: time.Now()}))
		q.want("b=working")
	})
}

func TestNewestRunCanBeRewound(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(newestOnly, "old", "new")
		q.tell("new", "fail")
		q.want("old=Canceled new=Failed")
		q.must(q.c.Rewind(q.Context(), "new", ""))
		q.want("new=working")
	})
}

func TestEndedBookingLeavesNothing(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(newestOnly, "live")
		q.must(q.try("booked", client.InQueue(newestOnly, "acme"), client.WithStartAt(time.Now().Add(time.Second))))
		q.must(q.try("typo", client.InQueueNamed("typo", "acme"), client.WithStartAt(time.Now().Add(time.Hour))))
		q.must(client.Cancel(q.Context(), q.c, "booked"))
		q.must(q.c.Terminate(q.Context(), "typo", nil))
		q.want("live=working booked=Canceled")
		if d, err := q.c.Queues().Get(q.Context(), history.QueueQuery{Queue: "typo"}); err == nil {
			q.Errorf("the queue is still there: %+v", d)
		}
	})
}

func TestMessagesThatStartOneRunDoNotDisplaceIt(t *testing.T) {
	sender := reprise.NewOrchestrator[reprise.None, reprise.None]("sends-twice")
	withQueues(t, func(q queueTest) {
		errs := make(chan error, 2)
		for range cap(errs) {
			go func() {
				_, err := client.RunAndRaise(q.Context(), q.c, obedient, reprise.None{}, instruction, "rest", client.WithID("a"), client.InQueue(newestOnly, "acme"))
				errs <- err
			}()
		}
		q.must(errors.Join(<-errs, <-errs))
		q.want("a=working") // the second event has ended its rest
		_, err := client.Run(q.Context(), q.c, sender, reprise.None{})
		q.must(err)
		q.want("a=Canceled b=working")
		q.wantCounts(newestOnly, 1, 0)
	}, func(r *reprise.Registry) {
		reprise.Bind(r, sender, func(o *reprise.Orchestration, none reprise.None) (reprise.None, error) {
			send := func() error {
				return reprise.StartAndSend(o, obedient, none, instruction, "rest", reprise.ChildID("b"), reprise.InQueue(newestOnly, "acme"))
			}
			return none, errors.Join(send(), send())
		})
	})
}

func TestNextRunWaitsForGrandchildren(t *testing.T) {
	var (
		nested  = reprise.NewOrchestrator[int, reprise.None]("nested")
		lingers = reprise.NewActivity[reprise.None, reprise.None]("lingers")
	)
	withQueues(t, func(q queueTest) {
		_, err := client.Run(q.Context(), q.c, nested, 2, client.WithID("top"), client.InQueue(onePerKey, "acme"))
		q.must(err)
		q.start(onePerKey, "next")
		q.want("top=Running")
		q.must(q.c.Terminate(q.Context(), "top", nil))
		q.want("next=queued")
		_, err = q.c.Purge(q.Context(), "top")
		q.must(err)
		q.Crash()
		q.want("next=queued")
		time.Sleep(history.QueueGrace) // simulated
		q.want("next=working")
	}, func(r *reprise.Registry) {
		reprise.Bind(r, nested, func(o *reprise.Orchestration, depth int) (reprise.None, error) {
			if depth > 0 {
				return nested.Call(o, depth-1)
			}
			return lingers.Call(o, reprise.None{})
		})
		reprise.Bind(r, lingers, func(ctx context.Context, none reprise.None) (reprise.None, error) {
			<-ctx.Done()
			time.Sleep(12 * time.Second) // simulated cleanup
			return none, ctx.Err()
		})
	})
}

// A first try that an old release has stored leaves no age either.
func TestRetryWithoutAnAgeCountsFromItsFirstTry(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.must(q.try("old"))
		q.insist("old")
		q.want("parent=Running")
		q.tell("old", "end")
		q.start(newestOnly, "new")
		q.tell("new", "end")
		q.want("old=Completed new=Completed")
		_, err := q.c.Purge(q.Context(), "old")
		q.must(err)
		time.Sleep(time.Minute) // simulated; until the retry
		q.want("old=Canceled parent=Failed")
	}, bindInsistent)
}

func TestNextRunWaitsForALocalActivity(t *testing.T) {
	t.Run("running", func(t *testing.T) { terminateInALocalActivity(t, false) })
	t.Run("suspended", func(t *testing.T) { terminateInALocalActivity(t, true) })
}

func terminateInALocalActivity(t *testing.T, suspended bool) {
	var (
		busy  = reprise.NewOrchestrator[reprise.None, reprise.None]("busy-in-its-turn")
		local = reprise.NewActivity[reprise.None, reprise.None]("slow-local")
	)
	withQueues(t, func(q queueTest) {
		_, err := client.Run(q.Context(), q.c, busy, reprise.None{}, client.WithID("old"), client.InQueue(onePerKey, "acme"))
		q.must(err)
		q.start(onePerKey, "next")
		time.Sleep(time.Second) // simulated; until the function runs
		if suspended {
			q.must(q.c.Suspend(q.Context(), "old", ""))
		}
		q.must(q.c.Terminate(q.Context(), "old", nil))
		time.Sleep(time.Second) // simulated; it still runs
		q.wantWhy("next", "old is still ending", "", "--per-key")
		q.want("next=working")
	}, func(r *reprise.Registry) {
		reprise.Bind(r, busy, func(o *reprise.Orchestration, none reprise.None) (reprise.None, error) {
			return local.Call(o, none, reprise.Local())
		})
		reprise.Bind(r, local, func(_ context.Context, none reprise.None) (reprise.None, error) {
			time.Sleep(4 * time.Second) // simulated work
			return none, nil
		})
	})
}
