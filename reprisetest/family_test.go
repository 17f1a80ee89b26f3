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
	"github.com/reprise-run/reprise/history"
)

// A dynasty is a line of runs, in which each one waits for the next: root, mid and leaf. The root has also
// started the detached run "free". The last two wait for an event.
type dynasty struct {
	*site
	t *testing.T
	c *client.Client
}

var (
	monarch  = reprise.NewOrchestrator[[]history.InstanceID, string]("monarch")
	abdicate = reprise.NewEvent[string]("abdicate")
	heirs    = []history.InstanceID{"mid", "leaf"}
)

func foundDynasty(t *testing.T, start starter) dynasty {
	r := reprise.NewRegistry()
	reprise.Bind(r, monarch, func(o *reprise.Orchestration, below []history.InstanceID) (string, error) {
		if len(below) == 0 {
			return abdicate.Await(o)
		}
		if len(below) == len(heirs) {
			if _, err := monarch.StartDetached(o, []history.InstanceID{}, reprise.ChildID("free")); err != nil {
				return "", err
			}
		}
		return monarch.Call(o, below[1:], reprise.ChildID(below[0]))
	})
	s := start(t, r)
	d := dynasty{s, t, s.Client()}
	_, err := client.Run(t.Context(), d.c, monarch, heirs, client.WithID("root"))
	d.then(err, "Running Running Running")
	return d
}

// then lets everything settle after a request, and compares the statuses of root, mid and leaf.
func (d dynasty) then(err error, want string) {
	d.t.Helper()
	succeeds(d.t, err)
	time.Sleep(time.Minute) // of simulated time
	var got []string
	for _, id := range []history.InstanceID{"root", "mid", "leaf", "free"} {
		in, err := d.c.Status(d.t.Context(), id)
		succeeds(d.t, err)
		got = append(got, in.Status.String())
	}
	if want += " Running"; strings.Join(got, " ") != want {
		d.t.Fatalf("root, mid, leaf and free are %v, want %s", got, want)
	}
}

func (d dynasty) job(prefix history.InstanceID, change client.Change) error {
	_, _, err := d.c.StartJob(d.t.Context(), client.Filter{IDPrefix: prefix}, change)
	return err
}

func (d dynasty) previewSays(id history.InstanceID, change client.Change, want string) {
	d.t.Helper()
	p, err := d.c.Preview(d.t.Context(), id, change)
	if text := fmt.Sprint(p.Refusal, p.Consequences); err != nil || !strings.Contains(text, want) {
		d.t.Errorf("the preview says %s, %v; want %q", text, err, want)
	}
}

func TestTerminateCoversChildren(t *testing.T) {
	const all, alone = "Terminated Terminated Terminated", "Terminated Running Running"
	for name, run := range map[string]func(d dynasty){
		"one": func(d dynasty) {
			d.previewSays("root", client.Change{Action: history.Terminate}, "1 sub-orchestration is terminated")
			d.then(d.c.Terminate(d.t.Context(), "root", nil), all)
		},
		"one without children": func(d dynasty) {
			d.previewSays("root", client.Change{Action: history.Terminate, WithoutChildren: true}, "1 sub-orchestration runs on")
			d.then(d.c.Terminate(d.t.Context(), "root", nil, client.WithoutChildren()), alone)
		},
		"job": func(d dynasty) { d.then(d.job("root", client.Change{Action: history.Terminate}), all) },
		"job without children": func(d dynasty) {
			d.then(d.job("root", client.Change{Action: history.Terminate, WithoutChildren: true}), alone)
		},
		"a start replaces it": func(d dynasty) {
			_, err := client.Run(d.t.Context(), d.c, monarch, heirs[:0], client.WithID("root"), client.ReplaceExisting(history.Running))
			d.then(err, "Running Terminated Terminated")
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) { run(foundDynasty(t, start)) })
		})
	}
}

func (d dynasty) suspend(id history.InstanceID, opts ...client.FamilyOption) error {
	return d.c.Suspend(d.t.Context(), id, "check of "+string(id), opts...)
}

func (d dynasty) resume(id history.InstanceID) error { return d.c.Resume(d.t.Context(), id, "") }

// leafWaitsFor checks that "why" names the ancestor, in its answer and in its advice.
func (d dynasty) leafWaitsFor(id string) {
	d.t.Helper()
	a, err := d.c.Why(d.t.Context(), "leaf")
	succeeds(d.t, err)
	if !strings.Contains(fmt.Sprint(a.Sentences), fmt.Sprintf("with its ancestor %s: %q", id, "check of "+id)) || fmt.Sprint(a.Advice[0].Command) != "[reprise resume "+id+"]" {
		d.t.Errorf("why says %q, and advises %v; want the ancestor %s", a.Sentences, a.Advice, id)
	}
}

func TestSuspendCoversChildren(t *testing.T) {
	const none, all, alone = "Running Running Running", "Suspended Suspended Suspended", "Suspended Running Running"
	const lower = "Running Suspended Suspended"
	suspension, resumption := client.Change{Action: history.Suspend}, client.Change{Action: history.Resume}
	for name, run := range map[string]func(d dynasty){
		"one": func(d dynasty) {
			d.previewSays("root", suspension, "1 sub-orchestration is suspended")
			d.then(d.suspend("root"), all)
			d.leafWaitsFor("root")
			d.then(client.Raise(d.t.Context(), d.c, "leaf", abdicate, "gladly"), all)
			d.Crash()
			d.previewSays("root", suspension, "It is suspended already.")
			d.previewSays("root", resumption, "1 sub-orchestration goes on")
			d.then(d.resume("root"), "Completed Completed Completed")
		},
		"without children, and then with them": func(d dynasty) {
			d.previewSays("root", client.Change{Action: history.Suspend, WithoutChildren: true}, "1 sub-orchestration runs on")
			d.then(d.suspend("root", client.WithoutChildren()), alone)
			d.previewSays("root", suspension, "1 sub-orchestration is suspended")
			d.then(d.suspend("root"), all)
			d.then(d.suspend("root", client.WithoutChildren()), all)
			d.then(d.resume("root"), none)
		},
		"a child was suspended before": func(d dynasty) {
			d.then(d.suspend("mid", client.WithoutChildren()), "Running Suspended Running")
			d.then(d.suspend("root"), all)
			d.then(d.resume("root"), "Running Suspended Running")
			d.then(d.resume("mid"), none)
		},
		"the upper one of two is resumed first": func(d dynasty) {
			d.then(d.suspend("root"), all)
			d.previewSays("mid", suspension, "stays suspended when that is resumed")
			d.then(d.suspend("mid"), all)
			d.then(d.resume("root"), lower)
			d.leafWaitsFor("mid")
			d.then(d.resume("mid"), none)
		},
		"the lower one of two is resumed first": func(d dynasty) {
			d.then(d.suspend("mid"), lower)
			d.then(d.suspend("root"), all)
			d.previewSays("mid", resumption, `stays suspended with its ancestor "root"`)
			d.then(d.resume("mid"), all)
			d.leafWaitsFor("root")
			d.then(d.resume("root"), none)
		},
		"a child cannot be resumed alone": func(d dynasty) {
			d.then(d.suspend("root"), all)
			d.previewSays("leaf", resumption, `It is suspended with its ancestor "root". Resume that.`)
			if err := d.resume("leaf"); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), `resume "root" instead`) {
				d.t.Errorf("got %v", err)
			}
			id, _, err := d.c.StartJob(d.t.Context(), client.Filter{IDPrefix: "leaf"}, resumption)
			d.then(err, all)
			if job, err := d.c.Job(d.t.Context(), id); err != nil || job.Skipped != 1 {
				d.t.Errorf("got %+v, %v; want a skipped instance", job, err)
			}
		},
		"jobs": func(d dynasty) {
			d.then(d.job("root", client.Change{Action: history.Suspend, WithoutChildren: true}), alone)
			d.then(d.job("root", resumption), none)
			d.then(d.job("root", suspension), all)
			d.then(d.job("", resumption), none)
		},
		"terminated": func(d dynasty) {
			d.then(d.suspend("root"), all)
			d.then(client.Raise(d.t.Context(), d.c, "leaf", abdicate, "too late"), all)
			d.then(d.c.Terminate(d.t.Context(), "root", nil), "Terminated Terminated Terminated")
		},
		"terminated without children": func(d dynasty) {
			d.then(d.suspend("root"), all)
			d.previewSays("mid", client.Change{Action: history.Terminate, WithoutChildren: true}, "suspended with it are resumed")
			d.then(d.c.Terminate(d.t.Context(), "mid", nil, client.WithoutChildren()), "Suspended Terminated Running")
		},
		"canceled": func(d dynasty) {
			d.then(d.suspend("root"), all)
			d.then(client.Cancel(d.t.Context(), d.c, "root"), all)
			d.then(d.resume("root"), "Canceled Canceled Canceled")
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) { run(foundDynasty(t, start)) })
		})
	}
}

// The suspension of its parent finds a child in a local attempt. The attempt is not repeated, and the child stops after
// it, whatever it does next.
func TestSuspensionOfAChildSparesItsLocalAttempt(t *testing.T) {
	for _, next := range []string{"waits", "continues as new", "makes another call"} {
		t.Run(next, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var calls atomic.Int32
				pay := reprise.NewActivity[int, int]("pay", reprise.Local(), reprise.Timeout(time.Minute))
				child, parent := reprise.NewOrchestrator[bool, string]("child"), reprise.NewOrchestrator[bool, string]("parent")
				r := reprise.NewRegistry()
				reprise.Bind(r, pay, func(_ context.Context, n int) (int, error) {
					calls.Add(1)
					time.Sleep(2 * time.Second) // of simulated time
					return n, nil
				})
				reprise.Bind(r, parent, func(o *reprise.Orchestration, _ bool) (string, error) {
					return child.Call(o, true, reprise.ChildID("child"))
				})
				reprise.Bind(r, child, func(o *reprise.Orchestration, pays bool) (_ string, err error) {
					if !pays {
						return abdicate.Await(o)
					}
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					if _, err := reprise.Step(o, &saga, pay, pay, 1).Await(o); err != nil {
						return "", err
					}
					switch next {
					case "continues as new":
						return "", child.ContinueAsNew(o, false)
					case "makes another call":
						if _, err := reprise.Step(o, &saga, pay, pay, 2).Await(o); err != nil {
							return "", err
						}
					}
					return abdicate.Await(o)
				})
				c, ctx := start(t, r).Client(), t.Context()
				h, err := client.Run(ctx, c, parent, true)
				succeeds(t, err)
				time.Sleep(time.Second)
				succeeds(t, h.Suspend(ctx, ""))
				time.Sleep(time.Hour)
				if in, err := c.Status(ctx, "child"); err != nil || in.Status != history.Suspended || calls.Load() != 1 {
					t.Fatalf("the child is %v after %d calls: %v", in.Status, calls.Load(), err)
				}
				succeeds(t, client.Raise(ctx, c, "child", abdicate, "done"), h.Resume(ctx, ""))
				want := map[bool]int32{false: 1, true: 2}[next == "makes another call"]
				if got, err := h.Result(ctx); err != nil || got != "done" || calls.Load() != want {
					t.Errorf("got %q after %d calls, want %d: %v", got, calls.Load(), want, err)
				}
			})
		})
	}
}
