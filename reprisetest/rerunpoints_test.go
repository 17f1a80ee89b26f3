//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/schedule"
)

func TestRerunFromARelease(t *testing.T) {
	for name, opts := range map[string][]reprise.ActivityOption{"activity": nil, "local": {reprise.Local()}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var r *reprise.Registry
				d := newBureau(t, func(t *testing.T, bound *reprise.Registry, opts ...reprisetest.Option) *site {
					r = bound
					return startInWorker(t, r, opts...)
				}, func(o *reprise.Orchestration) (all string, _ error) {
					for _, in := range []string{"a", "b", "c"} {
						answer, err := bureauAsk.Call(o, in, opts...)
						if all += answer; err == nil && in == "a" {
							err = o.Sleep(time.Hour)
						}
						if err != nil {
							return "", err
						}
					}
					return all, nil
				})
				d.is(d.start(), "Running", "ask(a)")
				d.program = "v2"
				d.killCode()
				time.Sleep(time.Hour) // simulated
				d.is(nil, "123", "ask(b) ask(c)")
				d.plans("release:v3", "missing[from] ask:result-kept timer:stays-expired ask:result-kept ask:result-kept")
				d.is(d.rewind("release:v2"), "143", "ask(b)")
				d.is(d.rewind("release:test"), "Running", "ask(a)")
				d.after(time.Hour, "543", "")
			})
		})
	}
}

// The key of a request is a part of its input.
func TestRerunOfARequestGetsANewKey(t *testing.T) {
	withRequests(t, []string{"/ask", "/send"}, nil, func(d *bureau) {
		d.is(d.start(), "12", "pay(a)")
		d.is(d.rewind("first:reprise.http"), "32", "")
		d.is(d.again("first:reprise.http"), "42", "")
	})
}

func TestRerunOfTheLastResultOfASchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) { return bureauAsk.Call(o, "q") })
		c, ctx := d.Client(), t.Context()
		target, err := client.ScheduledStart(c, bureauRun, reprise.None{})
		succeeds(t, err, c.Schedules().Create(ctx, schedule.Spec{Name: "daily", Cron: "0 2 * * *", Target: target}))
		time.Sleep(3 * time.Hour) // simulated
		page, err := c.ListPage(ctx, client.Filter{Name: bureauRun.Name()})
		succeeds(t, err)
		o := client.RewindOptions{Guard: backTo("ask")}
		if p, err := c.Preview(ctx, page.Instances[0].ID, client.Change{Action: history.Rewind, Guard: o.Guard}); err != nil || !p.Plan.Has(history.ObjectionRepeats) {
			t.Fatalf("got %+v, %v; want an objection", p, err)
		}
		o.Undone = o.Undone.AllowRepeats()
		succeeds(t, c.RewindWith(ctx, page.Instances[0].ID, o))
		for _, want := range []string{"2", "3"} {
			time.Sleep(time.Minute) // simulated
			if got, _, err := client.LastResult(ctx, c, "daily", bureauRun); got != want {
				t.Fatalf("the last result is %q, %v; want %s", got, err, want)
			}
			time.Sleep(24 * time.Hour) // likewise
		}
	})
}

// Half of the runs have completed, and the others wait.
func TestRerunInBulkThroughAKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const runs = 20
		d := newBureau(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
			return startInNode(t, r, append(opts, reprisetest.Nodes(3))...)
		}, summarize(approval))
		c, ctx := d.Client(), t.Context()
		for i := range runs {
			h, err := client.Run(ctx, c, bureauRun, reprise.None{})
			time.Sleep(time.Second) // simulated
			if succeeds(t, err); i%2 == 0 {
				succeeds(t, client.Raise(ctx, c, h.ID(), bureauApprove, "ok"))
			}
		}
		time.Sleep(time.Minute) // likewise
		asked := func() (n int) {
			d.mu.Lock()
			defer d.mu.Unlock()
			for _, effect := range d.effects {
				if effect == "ask(q)" {
					n++
				}
			}
			return n
		}
		id, _, err := c.StartJob(ctx, client.Filter{Name: bureauRun.Name()}, client.Change{Action: history.Rewind, Guard: backTo("ask drop approve ignore send")})
		for succeeds(t, err); asked() == runs; {
			time.Sleep(time.Millisecond) // likewise
		}
		for _, node := range []string{"n1", "n2", "n3"} {
			d.Kill(node)
			time.Sleep(10 * time.Second) // likewise
			d.Restart(node)
			time.Sleep(10 * time.Second) // likewise
		}
		time.Sleep(10 * time.Minute) // likewise
		job, err := c.Job(ctx, id)
		waiting, uncounted := c.Count(ctx, client.Filter{Name: bureauRun.Name(), Status: []history.Status{history.Running}})
		if succeeds(t, err, uncounted); asked() != 2*runs || waiting != runs || len(d.effects) != 3*runs+runs/2 {
			t.Fatalf("%d have asked, and %d wait; the job is %+v, and the effects are %s", asked(), waiting, job, d.effects)
		}
	})
}

// Only its result says which release runs an activity.
func TestRerunFromAReleaseSkipsNoStepThatRuns(t *testing.T) {
	for name, ask := range map[string]reprise.Doer[string, string]{"activity": bureauAsk, "child": bureauChild} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newBureau(t, startInWorker, func(o *reprise.Orchestration) (string, error) {
					return reprise.Step(o, new(reprise.Saga), ask, bureauSend, "slow").Await(o)
				})
				d.is(d.start(), "Running", "ask(slow)")
				c, ctx := d.Client(), t.Context()
				id, _, err := c.StartJob(ctx, client.Filter{Name: bureauRun.Name()}, client.Change{Action: history.Rewind, Guard: backTo("release:test")})
				d.is(err, "Running", "")
				if job, err := c.Job(ctx, id); err != nil || job.Failed != 1 {
					t.Fatalf("got %+v, %v; want a refusal", job, err)
				}
				d.refuses("release:test", "may be running in release", "Running")
				d.after(5*time.Minute, "1", "")
				d.is(d.rewind("release:test"), "Running", "ask(slow)")
				d.after(5*time.Minute, "2", "")
			})
		})
	}
}

// The operator who names a failure has not decided to repeat a success.
func TestRerunFromAFailedTryDoesNotRepeatItsRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var works atomic.Bool
		flaky := reprise.NewOrchestrator[string, string]("flaky")
		d := newBureau(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
			reprise.Bind(r, flaky, func(o *reprise.Orchestration, in string) (string, error) {
				if !works.Load() {
					return "", errors.New("not yet")
				}
				return bureauAsk.Call(o, in)
			})
			return startInNode(t, r, opts...)
		}, func(o *reprise.Orchestration) (string, error) {
			return flaky.Call(o, "q", reprise.Retry(2, 90*time.Second))
		})
		d.is(d.start(), "Running", "")
		works.Store(true)
		d.after(5*time.Minute, "1", "ask(q)")
		p, err := d.Client().Preview(t.Context(), "order", client.Change{Action: history.Rewind, Guard: backTo("flaky")})
		succeeds(t, err)
		failed, retry := p.Plan.Steps[0], *p.Plan.From
		d.refuses(fmt.Sprint(failed.Number), fmt.Sprint("--from ", retry), "1")
		if failed.MayBeFrom {
			t.Errorf("the plan offers %+v as a point", failed)
		}
		d.is(d.rewind(fmt.Sprint(retry)), "2", "ask(q)")
	})
}

func TestJobThatAllowsRepeatsCopiesOnceThroughKills(t *testing.T) {
	for name, change := range map[string]client.Change{
		"restart": {Action: history.Restart, NewIDs: true}, "fork": {Action: history.Fork, Guard: backTo("ask")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const runs = 20
				d := newBureau(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
					return startInNode(t, r, append(opts, reprisetest.Nodes(3))...)
				}, summarize(nil))
				c, ctx, all := d.Client(), t.Context(), client.Filter{Name: bureauRun.Name()}
				for range runs {
					_, err := client.Run(ctx, c, bureauRun, reprise.None{})
					succeeds(t, err)
				}
				time.Sleep(time.Minute) // simulated
				succeeds(t, c.SetTaskHub(ctx, "default", &history.HubSettings{Limits: history.HubLimits{StartsPerSecond: 1}}))
				change.Undone = change.Undone.AllowRepeats()
				_, _, err := c.StartJob(ctx, all, change)
				succeeds(t, err)
				time.Sleep(3 * time.Second) // likewise; the limit has let only some copies start
				nodes := []string{"n1", "n2", "n3"}
				for _, node := range nodes {
					d.Kill(node)
				}
				time.Sleep(6 * time.Minute) // likewise
				for _, node := range nodes {
					d.Restart(node)
				}
				time.Sleep(5 * time.Minute) // likewise
				if n, err := c.Count(ctx, all); n != 2*runs {
					t.Fatalf("got %d runs, %v; want %d", n, err, 2*runs)
				}
			})
		})
	}
}

// The run would go back only to the failure, and both steps had begun by then.
func TestRedoOfAStepFromBeforeThePointIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			payment, summary := bureauPay.Start(o, "lost"), bureauChild.Start(o, "slow")
			_, _ = payment.Await(o) // it goes on without
			return summary.Await(o)
		})
		succeeds(t, d.start())
		d.after(5*time.Minute, "2", "pay(lost) ask(slow)")
		d.refuses("1 keep-failure 1 redo 2", "--from 2", "2")
		d.is(d.rewind("2 keep-failure 1"), "Running", "ask(slow)")
		d.after(5*time.Minute, "3", "")
	})
}

// The plan of a refused point has no step to which it could compare the local activity that has failed.
func TestAmbiguousPointBesideAFailedLocalActivityIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			_, declined := bureauPay.Call(o, "declined", reprise.Local())
			if _, err := bureauAsk.Call(o, "a"); err != nil || declined == nil {
				return "", err
			}
			return bureauAsk.Call(o, "b")
		})
		d.is(d.start(), "3", "declined ask(a) ask(b)")
		d.plans("ask", "chosen[from] pay:stays-failed ask:result-kept ask:result-kept")
	})
}

// The payment comes before the point. In a job, the decision may be meant for other runs.
func TestRedoThatReachesNoStepIsRefusedUnlessInAJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, summarize(nil))
		d.is(d.start(), "2", "pay(a) ask(q) send(2)")
		d.refuses("send redo pay", "--redo pay", "2")
		d.refuses("send redo pai", "--redo pai", "2")
		_, _, err := d.Client().StartJob(t.Context(), client.Filter{IDPrefix: "order"}, client.Change{Action: history.Rewind, Guard: backTo("send redo pay")}, client.AnyNumber())
		d.is(err, "2", "send(2)")
	})
}
