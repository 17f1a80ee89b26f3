//go:build long

package reprisetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
)

// trial is one run of a program that is right under today's rules, and wrong under the old ones.
type trial struct {
	testing.TB
	ledger
	r    *reprise.Registry
	node *Node
}

// step binds an activity that writes its name to the ledger, and answers after a while.
func (x *trial) step(name string, takes time.Duration) reprise.Activity[string, string] {
	return bindStep(x.r, name, func(ctx context.Context, _ string) {
		x.add(reprise.Attempt(ctx).Key, name)
		sleep(ctx, takes)
	})
}

func (x *trial) start(fn func(*reprise.Orchestration, none) error) client.Handle[none] {
	d := reprise.NewOrchestrator[none, none]("program")
	reprise.Bind(x.r, d, reprise.NoOutput(fn))
	x.node = Start(x, x.r)
	h, err := client.Run(x.Context(), x.node.Client(), d, none{}, client.WithID("o1"))
	if err != nil {
		x.Fatal(err)
	}
	return h
}

// end waits for the run, and reports whether it names a step for a person.
func (x *trial) end(h client.Handle[none]) (named bool) {
	if _, err := h.Result(x.Context()); err != nil && !x.node.Disturbed() {
		x.Fatal(err)
	}
	in, err := h.Status(x.Context())
	if err != nil {
		x.Fatal(err)
	}
	return len(in.ToCheck) > 0
}

func shipAndRefund(x *trial) {
	charge, refund, ship := x.step("charge", 0), x.step("refund", 0), x.step("ship", time.Second)
	named := x.end(x.start(func(o *reprise.Orchestration, _ none) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err = reprise.Step(o, &saga, charge, refund, "").Await(o); err == nil {
			_, err = ship.Call(o, "")
		}
		return err
	}))
	if all := x.all(); !named && slices.Contains(all, "ship") && slices.Contains(all, "refund") {
		x.Error("shipped and refunded")
	}
}

func failBesideSlowStep(x *trial) {
	const slow = 20 * 24 * time.Hour
	visa := reprise.NewOrchestrator[string, string]("visa")
	reprise.Bind(x.r, visa, func(o *reprise.Orchestration, _ string) (string, error) { return "", o.Sleep(slow) })
	charge, withdraw, began := x.step("charge", 0), x.step("withdraw", 0), time.Now()
	x.end(x.start(func(o *reprise.Orchestration, _ none) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		granted := reprise.Step(o, &saga, visa, withdraw, "")
		if _, err = charge.Call(o, ""); err == nil {
			_, err = granted.Await(o)
		}
		return err
	}))
	if !slices.Contains(x.all(), "charge") && time.Since(began) > slow {
		x.Error("the failed saga has waited")
	}
}

func grantRevokeGrant(x *trial) {
	events := []reprise.Event[string]{reprise.NewEvent[string]("grant"), reprise.NewEvent[string]("revoke")}
	steps := []reprise.Activity[string, string]{x.step("grant", 0), x.step("revoke", 0)}
	h := x.start(func(o *reprise.Orchestration, _ none) error {
		for range 3 {
			which, _, err := reprise.Any(o, events[0].Receive(o), events[1].Receive(o))
			if err == nil {
				_, err = steps[which].Call(o, "")
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	for i := range 3 {
		time.Sleep(10 * time.Minute)
		if err := client.Raise(x.Context(), x.node.Client(), "o1", events[i%2], ""); err != nil && !errors.Is(err, client.ErrEnded) {
			x.Fatal(err)
		}
	}
	if x.end(h); !x.node.Disturbed() && fmt.Sprint(x.all()) != "[grant revoke grant]" {
		x.Error(x.all())
	}
}

// transferInSection has no activity.
func transferInSection(x *trial) {
	account := reprise.NewEntity[int]("account")
	add, from, to := reprise.NewOperation[int, int](account, "add"), account.Key("from"), account.Key("to")
	reprise.Bind(x.r, add, func(_ *reprise.EntityContext, sum *int, n int) (int, error) { *sum += n; return *sum, nil })
	x.end(x.start(func(o *reprise.Orchestration, _ none) error {
		return reprise.Critical(o, reprise.Lock(from, to), func(s *reprise.Section) (err error) {
			if _, err = reprise.Do(s, from, add, -10); err == nil {
				_, err = reprise.Do(s, to, add, 10)
			}
			return err
		})
	}))
	a, errA := client.CallEntity(x.Context(), x.node.Client(), from, add, 0)
	b, errB := client.CallEntity(x.Context(), x.node.Client(), to, add, 0)
	if err := errors.Join(errA, errB); err != nil || a+b != 0 {
		x.Errorf("the sum is %d: %v", a+b, err)
	}
}

func TestOptionalFaults(t *testing.T) {
	for name, c := range map[string]struct {
		program     func(*trial)
		option      ExploreOption
		fault, says string
	}{
		"cancel a step": {shipAndRefund, CancelRuns(), "The run is canceled", "shipped and refunded"},
		"cancel a wait": {transferInSection, CancelRuns(), `The run is canceled after the turn for ExecutionStarted in instance "o1"`, "the sum is -10"},
		"fail":          {failBesideSlowStep, FailSteps(), `The call of activity "charge"`, "the failed saga has waited"},
		"lose":          {shipAndRefund, LoseAnswers(), `The answer of activity "ship"`, "shipped and refunded"},
		"stall":         {grantRevokeGrant, StallRuns(time.Hour), "The run stalls for 1h0m0s", "[grant grant revoke]"},
	} {
		under := func(opts ...reprise.RegistryOption) func(testing.TB) {
			return func(t testing.TB) { c.program(&trial{TB: t, r: reprise.NewRegistry(opts...)}) }
		}
		t.Run(name+"/found", func(t *testing.T) {
			report := explore(t, 1, under(oldrules.Option()), c.option, Runs(1))
			wantParts(t, report, "Faults needed (1 of 1)", c.fault, c.says, "To repeat it")
			if again := explore(t, seedOf(t, report), under(oldrules.Option()), c.option); again != report {
				t.Errorf("first:\n%s\nthen:\n%s", report, again)
			}
		})
		t.Run(name+"/absent", func(t *testing.T) {
			if report := explore(t, *firstSeed, under(), c.option, Runs(*seeds)); report != "" {
				t.Error(report)
			}
		})
	}
}

func TestFaultsNeedTheirOptions(t *testing.T) {
	for _, c := range []struct {
		options []ExploreOption
		want    []faultKind
	}{
		{nil, nil},
		{[]ExploreOption{FailSteps()}, []faultKind{failStep}},
		{[]ExploreOption{StallRuns(time.Minute), LoseAnswers()}, []faultKind{stall, loseAnswer, loseLastAnswer}},
		{[]ExploreOption{StallRuns(0), AllFaults()}, []faultKind{cancelAtWait, cancelBefore, cancelDuring, cancelAfter, failStep, loseAnswer, loseLastAnswer}},
	} {
		var got []faultKind
		report := explore(t, 1, func(t testing.TB) {
			x := &trial{TB: t, r: reprise.NewRegistry()}
			step := x.step("step", time.Second)
			x.end(x.start(func(o *reprise.Orchestration, _ none) error { _, err := step.Call(o, ""); return err }))
			faults, _ := x.node.injector.results()
			for _, f := range faults {
				if f.kind >= stall {
					got = append(got, f.kind)
				}
			}
		}, append(c.options, Runs(4))...)
		slices.Sort(got)
		if got = slices.Compact(got); report != "" || !slices.Equal(got, c.want) {
			t.Errorf("injected %v, want %v\n%s", got, c.want, report)
		}
	}
	wantParts(t, explore(t, 1, fanOut, StallRuns(-time.Second)), "StallRuns is -1s")
}

func TestSeedRepeatsOptionalFaults(t *testing.T) {
	e := &explorer{t: t, maxDelay: time.Minute, test: fanOut}
	AllFaults()(e)
	if report := e.learn(); report != "" {
		t.Fatal(report)
	}
	if !slices.ContainsFunc(e.singleFaults(), func(f fault) bool { return f.top }) {
		t.Error("no step of a child cancels the top-level run")
	}
	story := func(o outcome) string { return fmt.Sprint(listFaults(o.faults), o.failed, o.seen.attempts) }
	for i := range uint64(*seeds) {
		first := e.run(seeded(*firstSeed+i, e.usual.attempts))
		if again := e.run(scripted(first.faults)); story(again) != story(first) {
			t.Errorf("seed %d:\n%s\nand then:\n%s", *firstSeed+i, story(first), story(again))
		}
	}
}

// A fault after a turn must not undo that turn, or the first wait would never be tested.
func TestFaultsReachTheFirstWait(t *testing.T) {
	cleaned := false
	report := explore(t, 1, func(t testing.TB) {
		x := &trial{TB: t, r: reprise.NewRegistry()}
		clean, began := x.step("clean", 0), time.Now()
		x.end(x.start(func(o *reprise.Orchestration, _ none) error {
			if o.Now().Sub(began) > time.Minute {
				return errors.New("the stall came before the first turn")
			}
			if o.Sleep(time.Minute) == nil {
				return nil
			}
			return o.Shielded(func(o *reprise.Orchestration) error { _, err := clean.Call(o, ""); return err })
		}))
		cleaned = cleaned || len(x.all()) > 0
	}, CancelRuns(), StallRuns(time.Hour), Runs(1))
	if report != "" || !cleaned {
		t.Errorf("the code saw a cancellation: %v\n%s", cleaned, report)
	}
}
