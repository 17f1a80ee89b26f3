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
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var (
	rentBoat   = reprise.NewActivity[int, reprise.None]("boat.rent")
	returnBoat = reprise.NewActivity[int, reprise.None]("boat.return")
	hailBoat   = reprise.NewActivity[int, reprise.None]("boat.hail")
	boatTrip   = reprise.NewOrchestrator[int, reprise.None]("boat.trip")
)

// marina counts the boats that are rented. Boat 0 is refused, and hailing one never ends.
func marina(rules rules, trip func(*reprise.Orchestration, int) error) (*reprise.Registry, *atomic.Int32) {
	r, rented := rules.registry(), new(atomic.Int32)
	var keys sync.Map
	reprise.Bind(r, rentBoat, reprise.NoOutput(func(ctx context.Context, boat int) error {
		if boat == 0 {
			return reprise.NonRetryable(errors.New("no such boat"))
		}
		if _, again := keys.LoadOrStore(reprise.Attempt(ctx).Key, true); !again {
			rented.Add(1)
		}
		return nil
	}))
	reprise.Bind(r, returnBoat, reprise.NoOutput(func(context.Context, int) error { rented.Add(-1); return nil }))
	reprise.Bind(r, hailBoat, reprise.NoOutput(func(ctx context.Context, _ int) error { <-ctx.Done(); return ctx.Err() }))
	reprise.Bind(r, boatTrip, func(o *reprise.Orchestration, boat int) (reprise.None, error) { return reprise.None{}, trip(o, boat) })
	return r, rented
}

func sail(t *testing.T, c *client.Client, in int) error {
	t.Helper()
	run, err := client.Run(t.Context(), c, boatTrip, in, client.WithID("trip"))
	if err != nil {
		t.Fatal(err)
	}
	_, err = run.Result(t.Context())
	return err
}

// stepsAtEnd returns the steps to check of the only instance, and compares what else tells of them.
func stepsAtEnd(t *testing.T, c *client.Client) []history.StepToCheck {
	t.Helper()
	if _, err := c.Wait(t.Context(), "trip"); err != nil {
		t.Fatal(err)
	}
	in, err := c.Status(t.Context(), "trip")
	answer, whyErr := c.Why(t.Context(), "trip")
	numbered := slices.Clone(in.ToCheck)
	for i, step := range numbered {
		if step.TaskID != history.NoID {
			numbered[i].Step += fmt.Sprintf(" (task %d)", step.TaskID)
		}
	}
	if err := errors.Join(err, whyErr); err != nil || !strings.Contains(fmt.Sprint(answer.Sentences), history.DescribeSteps(numbered)) {
		t.Fatalf("why says %q of %v: %v", answer.Sentences, in.ToCheck, err)
	}
	wantListedToCheck(t, c, min(len(in.ToCheck), 1), len(in.ToCheck) > 0)
	return in.ToCheck
}

func wantListedToCheck(t *testing.T, c *client.Client, want int, inOverview bool) {
	t.Helper()
	f := client.Filter{WaitsFor: "check"}
	n, countErr := c.Count(t.Context(), f)
	page, listErr := c.ListPage(t.Context(), f)
	o, err := c.Overview(t.Context())
	shown := slices.ContainsFunc(o.Troubles, func(t history.Trouble) bool { return t.Kind == history.TroubleToCheck && t.Count == 1 })
	if err := errors.Join(countErr, listErr, err); err != nil || int(n) != want || len(page.Instances) != want || shown != inOverview {
		t.Errorf("%d are counted and %d listed, want %d; the troubles are %+v; %v", n, len(page.Instances), want, o.Troubles, err)
	}
}

func TestStepsToCheckOutliveTheirExecution(t *testing.T) {
	r, _ := marina(newRules, func(o *reprise.Orchestration, hails int) error {
		for range hails {
			if _, err := reprise.WithTimeout(o, time.Second, hailBoat.Start(o, 1)); !errors.Is(err, reprise.ErrTimeout) {
				return err
			}
		}
		if hails > 1 {
			return boatTrip.ContinueAsNew(o, 1)
		}
		return nil
	})
	bothWays(t, func(t *testing.T, start starter) {
		const most = history.MaxToCheck
		n := start(t, r)
		c := n.Client()
		if err := sail(t, c, most+2); err != nil {
			t.Fatal(err)
		}
		n.Crash()
		want := func(more int64) {
			t.Helper()
			s := stepsAtEnd(t, c)
			if len(s) != most+2 || s[0].Execution == "" || s[most].String() != `the outcome of activity "boat.hail" is unknown` || s[most+1].More != more {
				t.Errorf("got %v, want %d more", s, more)
			}
		}
		want(2)
		if _, err := c.Restart(t.Context(), "trip", client.AllowRepeats()); err != nil {
			t.Fatal(err)
		}
		want(3)
		if n.host == "n1" { // a worker does not rest
			time.Sleep(8 * 24 * time.Hour)
			wantListedToCheck(t, c, 1, true)
		}
		if _, err := c.Purge(t.Context(), "trip"); err != nil {
			t.Fatal(err)
		}
		wantListedToCheck(t, c, 0, false)
	})
}

// A child that its queue refuses usually leaves nothing behind. It has replaced the earlier one by then.
func TestStepsToCheckOutliveTheReplacementOfAChild(t *testing.T) {
	const parent, hails, sleeps, returns = 0, 1, 2, 3
	jetty := reprise.NewQueue("jetty", reprise.PerKey(1), reprise.RefuseWhenFull())
	r, _ := marina(newRules, func(o *reprise.Orchestration, does int) error {
		switch does {
		case hails:
			_, err := reprise.WithTimeout(o, time.Second, hailBoat.Start(o, 1))
			return err
		case sleeps:
			return o.Sleep(time.Hour)
		case returns:
			return nil
		}
		id, queued := reprise.ChildID("trip"), reprise.InQueue(jetty, "north")
		switch o.Tags()["round"] {
		case "first":
			if _, err := boatTrip.Call(o, hails, id, queued); err == nil {
				return errors.New("the boat has come")
			}
			return o.Sleep(time.Minute)
		case "last":
			_, err := boatTrip.Call(o, returns, id, queued)
			return err
		}
		other := boatTrip.Start(o, sleeps, queued)
		if err := o.Sleep(time.Minute); err != nil {
			return err
		}
		if _, err := boatTrip.Call(o, returns, id, queued); !errors.Is(err, reprise.ErrQueueFull) {
			return fmt.Errorf("the jetty is not full: %w", err)
		}
		_, err := other.Await(o)
		return err
	})
	bothWays(t, func(t *testing.T, start starter) {
		c := start(t, r).Client()
		var err error
		for _, round := range []string{"first", "full", "last"} { // each run of the parent may replace the child
			_, failed := client.Execute(t.Context(), c, boatTrip, parent,
				client.WithID("parent"), client.ReplaceExisting(history.Completed), client.WithTags(map[string]string{"round": round}))
			err = errors.Join(err, failed)
		}
		in, statusErr := c.Status(t.Context(), "trip")
		const want = `the outcome of activity "boat.hail" of an earlier execution is unknown`
		if err := errors.Join(err, statusErr); err != nil || in.Status != history.Completed || history.DescribeSteps(in.ToCheck) != want {
			t.Errorf("the child is %v, with %v: %v", in.Status, in.ToCheck, err)
		}
	})
}

func overfillStreams(o *reprise.Orchestration) (err error) {
	for i := range history.MaxStreams + 1 {
		err = errors.Join(err, reprise.NewStream[int](fmt.Sprint("s", i)).Publish(o, i))
	}
	return err
}

// Today's rules undo the step, and the old ones name it. A rewind with repaired code completes the run.
func TestSagaWithOneStreamTooMany(t *testing.T) {
	for _, c := range []struct {
		rules rules
		then  string
	}{{newRules, "waits"}, {newRules, "returns"}, {newRules, "continues"}, {newRules, "local"}, {oldRules, "waits"}, {oldRules, "local"}} {
		t.Run(fmt.Sprint(c.rules, "/", c.then), func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var repaired atomic.Bool
				r, rented := marina(c.rules, func(o *reprise.Orchestration, boat int) (err error) {
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					rent := rentBoat.With()
					if c.then == "local" {
						rent = rentBoat.With(reprise.Local())
					}
					if _, err := reprise.Step(o, &saga, rent, returnBoat, boat).Await(o); err != nil {
						return err
					}
					//reprisevet:ignore it stands for a deployment
					if !repaired.Load() {
						err = overfillStreams(o)
					}
					switch {
					case err == nil && c.then == "waits":
						return o.Sleep(time.Minute)
					case err == nil && c.then == "continues":
						return boatTrip.ContinueAsNew(o, boat)
					}
					return err
				})
				cl := start(t, r).Client()
				err := sail(t, cl, 1)
				want, undone := `activity "boat.rent" may not have been undone`, history.Undone("")
				if c.rules == newRules {
					want, undone = "", "redo"
				}
				if c.rules == newRules && c.then == "local" { // the last turn is repeated, as after a crash
					want = `the outcome of activity "boat.rent" is unknown`
				}
				named := stepsAtEnd(t, cl)
				if !errors.Is(err, reprise.ErrStreamFull) || errors.Is(err, reprise.ErrCanceled) || !strings.Contains(err.Error(), want) ||
					history.DescribeSteps(named) != want || (rented.Load() == 0) != (c.rules == newRules) {
					t.Fatalf("%d boats are rented, and %v named: %v", rented.Load(), named, err)
				}
				if repaired.Store(true); c.then == "local" || c.then == "continues" {
					return
				}
				if err := cl.RewindWith(t.Context(), "trip", client.RewindOptions{Undone: undone}); err != nil {
					t.Fatal(err)
				}
				if in, err := cl.Wait(t.Context(), "trip"); err != nil || in.Status != history.Completed || rented.Load() != 1 || len(stepsAtEnd(t, cl)) > 0 {
					t.Errorf("after the rewind, %d boats are rented: %+v, %v", rented.Load(), in, err)
				}
			})
		})
	}
}

func TestSagaUndoesStepWithFullStream(t *testing.T) {
	chatty := reprise.NewActivity[int, reprise.None]("boat.chatty")
	for _, rules := range eachRules {
		for _, step := range []reprise.Doer[int, reprise.None]{boatTrip, chatty} {
			bothWays(t, func(t *testing.T, start starter) {
				r, rented := marina(rules, func(o *reprise.Orchestration, depth int) (err error) {
					if depth > 0 {
						return overfillStreams(o)
					}
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					if err := reprise.NewStream[string]("log").Publish(o, "one stream"); err != nil {
						return err
					}
					_, err = reprise.Step(o, &saga, step, returnBoat, 1).Await(o)
					return err
				})
				reprise.Bind(r, chatty, reprise.NoOutput(func(ctx context.Context, _ int) (err error) {
					for i := range history.MaxStreams {
						err = errors.Join(err, reprise.NewStream[int](fmt.Sprint("s", i)).Write(ctx, i))
					}
					return err
				}))
				if err := sail(t, start(t, r).Client(), 0); !errors.Is(err, reprise.ErrStreamFull) || rented.Load() != -1 {
					t.Errorf("the %s have undone %T %d times: %v", rules, step, -rented.Load(), err)
				}
			})
		}
	}
}

func TestAnUndoneLoserIsNotNamed(t *testing.T) {
	r, rented := marina(newRules, func(o *reprise.Orchestration, _ int) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		boats := []reprise.Future[reprise.None]{reprise.Step(o, &saga, rentBoat, returnBoat, 1), reprise.Step(o, &saga, rentBoat, returnBoat, 2)}
		if err := o.Sleep(time.Minute); err != nil { // so that both succeed
			return err
		}
		for winner := range reprise.AsCompleted(o, boats...) {
			return saga.Undo(o, boats[1-winner])
		}
		return errors.New("no winner")
	})
	bothWays(t, func(t *testing.T, start starter) {
		c, before := start(t, r).Client(), rented.Load()
		err := sail(t, c, 0)
		if steps := stepsAtEnd(t, c); err != nil || len(steps) > 0 || rented.Load() > before+1 {
			t.Errorf("%v; %d boats; to check: %v", err, rented.Load()-before, steps)
		}
	})
}

func TestAnUndoThatOutlastsACancellationIsNotNamed(t *testing.T) {
	slowReturn := reprise.NewActivity[int, reprise.None]("boat.return-slowly")
	r, _ := marina(newRules, func(o *reprise.Orchestration, _ int) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		reprise.Step(o, &saga, rentBoat, returnBoat, 1)
		boat := reprise.Step(o, &saga, rentBoat, slowReturn, 2)
		if _, err := boat.Await(o); err != nil {
			return err
		}
		return errors.Join(saga.Undo(o, boat), o.Canceled())
	})
	reprise.Bind(r, slowReturn, reprise.NoOutput(func(context.Context, int) error { time.Sleep(20 * time.Second); return nil })) // simulated; the cancellation comes meanwhile
	bothWays(t, func(t *testing.T, start starter) {
		c := start(t, r).Client()
		run, err := client.Run(t.Context(), c, boatTrip, 0, client.WithID("trip"))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second) // into the undo
		if err := client.Cancel(t.Context(), c, "trip"); err != nil {
			t.Fatal(err)
		}
		_, err = run.Result(t.Context())
		if steps := stepsAtEnd(t, c); !errors.Is(err, reprise.ErrCanceled) || errors.Is(err, reprise.ErrOutcomeUnknown) || len(steps) > 0 {
			t.Errorf("%v; to check: %v", err, steps)
		}
	})
}

func TestACanceledRunFailsWithItsCleanup(t *testing.T) {
	for _, c := range []struct {
		rules rules
		boat  int // boat 0 cannot be rented
		want  history.Status
	}{{newRules, 0, history.Failed}, {newRules, 1, history.Canceled}, {oldRules, 0, history.Canceled}} {
		r, _ := marina(c.rules, func(o *reprise.Orchestration, boat int) error {
			o.Cancel(nil)
			return errors.Join(o.Canceled(), o.Shielded(func(o *reprise.Orchestration) error {
				_, err := rentBoat.Call(o, boat)
				return err
			}))
		})
		bothWays(t, func(t *testing.T, start starter) {
			api := start(t, r).Client()
			failure := sail(t, api, c.boat)
			if in, err := api.Status(t.Context(), "trip"); err != nil || in.Status != c.want {
				t.Errorf("%+v has ended as %v with %v: %v", c, in.Status, failure, err)
			}
		})
	}
}

func TestTerminationNamesAnUndoWithoutAStep(t *testing.T) {
	r, _ := marina(newRules, func(o *reprise.Orchestration, _ int) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		saga.OnFailure(o, "the deposit", func(*reprise.Orchestration) error { return nil })
		return o.WaitUntilCanceled()
	})
	bothWays(t, func(t *testing.T, start starter) {
		c := start(t, r).Client()
		if _, err := client.Run(t.Context(), c, boatTrip, 0, client.WithID("trip")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // simulated; the run reaches its wait
		if err := c.Terminate(t.Context(), "trip", nil); err != nil {
			t.Fatal(err)
		}
		if got := history.DescribeSteps(stepsAtEnd(t, c)); got != "the deposit may not have been undone" {
			t.Error(got)
		}
	})
}

func TestTerminationNamesTheStepsThatStay(t *testing.T) {
	r, _ := marina(newRules, func(o *reprise.Orchestration, _ int) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		saga.OnFailure(o, "the deposit", func(*reprise.Orchestration) error { return nil })
		for boat := range 3 { // the first fails, and the second is undone
			step := reprise.Step(o, &saga, rentBoat, returnBoat, boat)
			if _, err := step.Await(o); err == nil && boat == 1 {
				if err := saga.Undo(o, step); err != nil {
					return err
				}
			}
		}
		return o.WaitUntilCanceled()
	})
	bothWays(t, func(t *testing.T, start starter) {
		c := start(t, r).Client()
		if _, err := client.Run(t.Context(), c, boatTrip, 0, client.WithID("trip")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		wantListedToCheck(t, c, 0, false)
		if err := c.Terminate(t.Context(), "trip", nil); err != nil {
			t.Fatal(err)
		}
		if got := history.DescribeSteps(stepsAtEnd(t, c)); got != `the deposit may not have been undone; activity "boat.rent" may not have been undone` {
			t.Error(got)
		}
	})
}

func TestWhyNamesStepsToCheckBelowAnEndedRun(t *testing.T) {
	r, _ := marina(newRules, func(o *reprise.Orchestration, depth int) (err error) {
		if depth < 2 {
			_, err = boatTrip.Call(o, depth+1, reprise.ChildID(history.InstanceID(fmt.Sprint("leg", depth+1))))
		} else if depth == 2 {
			_, err = reprise.Race(o, hailBoat.Start(o, 1), o.Timer(time.Second))
		}
		return err
	})
	bothWays(t, func(t *testing.T, start starter) {
		c := start(t, r).Client()
		_, err := client.Run(t.Context(), c, boatTrip, 3, client.WithID("other"))
		if err := errors.Join(err, sail(t, c, 0)); err != nil {
			t.Fatal(err)
		}
		for id, want := range map[history.InstanceID]bool{"trip": true, "leg1": true, "leg2": false, "other": false} {
			a, err := c.Why(t.Context(), id)
			if err != nil || strings.Contains(a.String(), "leg2 has steps to check") != want || strings.Contains(fmt.Sprint(a.Advice), "reprise why leg2") != want {
				t.Errorf("why %s: %v %v, %v", id, a, a.Advice, err)
			}
		}
	})
}
