//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/preflight"
	"github.com/reprise-run/reprise/reprisetest"
)

// A start that gets the default version must be like a start with that version.

var (
	// notary returns the events and updates that it has got, up to the event "end".
	notary    = reprise.NewOrchestrator[string, string]("notary")
	statement = reprise.NewEvent[string]("statement")
	question  = reprise.NewUpdate[string, reprise.None]("question")
)

func notaries() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, notary.Version("2"), func(o *reprise.Orchestration, _ string) (string, error) {
		var heard []string
		question.Handle(o, func(text string) (reprise.None, error) { heard = append(heard, text); return reprise.None{}, nil })
		err := o.SetCustomStatus("listens")
		for text := ""; text != "end" && err == nil; heard = append(heard, text) {
			text, err = statement.Await(o)
		}
		return strings.Join(heard, " "), err
	})
	reprise.DefaultVersion(r, notary.Version("2"))
	return r
}

func endNotary(t *testing.T, c *client.Client, id reprise.InstanceID, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	succeeds(t, client.Raise(ctx, c, id, statement, "end"))
	if got, err := client.Attach(c, notary, id).Result(ctx); got != want || err != nil {
		t.Fatalf("%s has heard %q, want %q: %v", id, got, want, err)
	}
}

func TestDefaultVersionOfALaterStart(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c, ctx := start(t, notaries()).Client(), t.Context()
		for id, version := range map[reprise.InstanceID]string{"named": "2", "default": ""} {
			at := time.Now().Add(10 * time.Second)
			_, err := client.Run(ctx, c, notary.Version(version), "file", client.WithID(id), client.WithStartAt(at), client.WithTimeout(time.Minute))
			succeeds(t, err, c.Suspend(ctx, id, ""), c.Resume(ctx, id, ""))
			if report, err := preflight.Run(ctx, c, notaries()); err != nil || report.WouldPark != 0 {
				t.Errorf("preflight of %s: %+v, %v", id, report, err)
			}
			go client.Update(ctx, c, id, question, "first")
			time.Sleep(time.Second)
			succeeds(t, client.Raise(ctx, c, id, statement, "second"))
			if in, err := c.WaitStart(ctx, id); err != nil || in.Version != "2" || string(in.CustomStatus) != `"listens"` || !in.ScheduledStart.Equal(at) {
				t.Errorf("%s has begun in version %q, with status %s and start time %v: %v", id, in.Version, in.CustomStatus, in.ScheduledStart, err)
			}
			endNotary(t, c, id, "first second end")
			_, err = c.Restart(ctx, id, client.AllowRepeats())
			in, errStatus := c.Status(ctx, id)
			if succeeds(t, err, errStatus); in.Deadline.Sub(in.Created) != time.Minute {
				t.Errorf("the restart of %s has a time limit of %v", id, in.Deadline.Sub(in.Created))
			}
			endNotary(t, c, id, "end")
		}
	})
}

// A child waits in a queue while its parent is rewound. Another run is refused by the queue, and is rewound.
func TestDefaultVersionAfterRewinds(t *testing.T) {
	var (
		office = reprise.NewOrchestrator[reprise.None, string]("office")
		check  = reprise.NewActivity[reprise.None, reprise.None]("check")
		desk   = reprise.NewQueue("desk", reprise.PerKey(1), reprise.MaxWaiting(1))
	)
	bothWays(t, func(t *testing.T, start starter) {
		r, repaired := notaries(), atomic.Bool{}
		reprise.Bind(r, check, func(context.Context, reprise.None) (none reprise.None, err error) {
			if time.Sleep(time.Second); !repaired.Load() {
				err = reprise.NewError("refused", "not yet")
			}
			return none, err
		})
		reprise.Bind(r, office, func(o *reprise.Orchestration, none reprise.None) (string, error) {
			_, err := check.Call(o, none)
			child := notary.Start(o, "", reprise.ChildID("child"), reprise.InQueue(desk, "k"))
			if err != nil { // the rewind goes back to before the child's start
				return "", errors.Join(err, o.Sleep(time.Second))
			}
			return child.Await(o)
		})
		reprise.Bind(r, errand, func(o *reprise.Orchestration, _ int) (string, error) {
			return "", reprise.StartAndSend(o, notary, "", statement, "sent", reprise.ChildID("refused"), reprise.InQueue(desk, "k"))
		})
		c, ctx := start(t, r).Client(), t.Context()
		_, err := client.Run(ctx, c, notary, "", client.WithID("first"), client.InQueue(desk, "k"))
		parent, errParent := client.Run(ctx, c, office, reprise.None{})
		succeeds(t, err, errParent)
		time.Sleep(1500 * time.Millisecond) // simulated; the child waits in the queue
		_, err = client.Execute(ctx, c, errand, 0)
		succeeds(t, err)
		if _, err := parent.Result(ctx); err == nil {
			t.Fatal("the parent has not failed")
		}
		if in, err := c.Status(ctx, "refused"); in.Status != history.Failed {
			t.Fatalf("the third run is %v: %v", in.Status, err)
		}
		repaired.Store(true)
		succeeds(t, c.RewindWith(ctx, parent.ID(), decide(history.RunAgain, check.Name())))
		time.Sleep(5 * time.Second)
		if why, err := c.Why(ctx, "child"); err != nil || !strings.Contains(why.String(), "That place is taken by first") {
			t.Errorf("the child does not wait for its place: %v, %v", why, err)
		}
		endNotary(t, c, "first", "end")
		endNotary(t, c, "child", "end")
		if got, err := parent.Result(ctx); got != "end" {
			t.Errorf("the parent has got %q, %v", got, err)
		}
		succeeds(t, c.Rewind(ctx, "refused", ""))
		endNotary(t, c, "refused", "sent end")
	})
}

// The start is parked, because the first release names no default.
func TestDefaultVersionFreesParkedStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := reprise.NewRegistry()
		reprise.Bind(old, notary.Version("1"), func(*reprise.Orchestration, string) (string, error) { return "old", nil })
		s := &site{Node: reprisetest.Start(t, notaries(), reprisetest.Plain()), host: "w1"}
		kill := s.runWorker(t, old)
		_, err := client.RunAndRaise(t.Context(), s.Client(), notary, "", statement, "early", client.WithID("parked"))
		succeeds(t, err)
		time.Sleep(5 * time.Second)
		kill()
		s.runWorker(t, notaries())
		endNotary(t, s.Client(), "parked", "early end")
	})
}

// A child is terminated while it waits in a queue. Its parent fails of that and is rewound, to before the child's start.
func TestDefaultVersionOfAnAdoptedChild(t *testing.T) {
	var (
		office = reprise.NewOrchestrator[reprise.None, string]("office")
		check  = reprise.NewActivity[reprise.None, reprise.None]("check")
		desk   = reprise.NewQueue("desk", reprise.PerKey(1))
	)
	bothWays(t, func(t *testing.T, start starter) {
		r, repaired := notaries(), atomic.Bool{}
		reprise.Bind(r, check, func(context.Context, reprise.None) (none reprise.None, err error) {
			if !repaired.Load() {
				err = reprise.NewError("refused", "not yet")
			}
			return none, err
		})
		reprise.Bind(r, office, func(o *reprise.Orchestration, none reprise.None) (string, error) {
			_, errCheck := check.Call(o, none)
			heard, err := notary.Call(o, "", reprise.ChildID("child"), reprise.InQueue(desk, "k"))
			return heard, errors.Join(errCheck, err)
		})
		c, ctx := start(t, r).Client(), t.Context()
		_, err := client.Run(ctx, c, notary, "", client.WithID("first"), client.InQueue(desk, "k"))
		parent, errParent := client.Run(ctx, c, office, reprise.None{})
		time.Sleep(5 * time.Second) // the child is queued
		succeeds(t, err, errParent, c.Terminate(ctx, "child", nil))
		if _, err := parent.Result(ctx); err == nil {
			t.Fatal("the parent has not failed")
		}
		endNotary(t, c, "first", "end")
		repaired.Store(true)
		succeeds(t, c.RewindWith(ctx, parent.ID(), decide(history.RunAgain, check.Name())))
		time.Sleep(5 * time.Second) // the rewind reaches the child
		endNotary(t, c, "child", "end")
	})
}

// Code that gives itself a version in its first turn has begun. So the next execution is no start that waits for its time.
func TestNextVersionIsNoDefaultVersion(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, notary, func(o *reprise.Orchestration, in string) (string, error) {
			if o.Version() == "" {
				return "", notary.ContinueAsNew(o, in, reprise.NextVersion("2"))
			}
			return statement.Await(o)
		})
		c, ctx := start(t, r).Client(), t.Context()
		_, err := client.Run(ctx, c, notary, "file", client.WithID("own"), client.WithStartAt(time.Now().Add(time.Second)))
		time.Sleep(5 * time.Second) // its start time passes
		in, errStatus := c.Status(ctx, "own")
		if succeeds(t, err, errStatus); in.Version != "2" || !in.ScheduledStart.IsZero() {
			t.Errorf("the second execution has version %q, and the start time %v", in.Version, in.ScheduledStart)
		}
	})
}
