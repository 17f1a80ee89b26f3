package calls

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition/leader"
)

// fleet has one worker of each release. It is also their dispatcher. Tests run it in virtual time, and sleep to let
// the router's waits pass.
type fleet struct {
	leader.Dispatcher
	t        *testing.T
	router   *Router
	releases []string
	types    map[string]string // by release, if it is not the usual one
	input    string
	function string              // that runs "charge", if it has another name
	runs     map[string][]string // the orchestrators by release, if it is not "order"
	file     []byte
	wakes    atomic.Int32
	canary   history.Canary
	full     string // the release without room
	stopping string
	inSDK    bool   // "order" is run by workers of another SDK
	got      string // the release of the last attempt; "any" if the dispatcher could choose
}

func newFleet(t *testing.T, releases ...string) *fleet {
	f := &fleet{t: t, releases: releases}
	f.restart()
	return f
}

// restart gives the fleet the router of a new process.
func (f *fleet) restart() {
	if f.router != nil {
		var err error
		if f.file, err = f.router.encode(); err != nil {
			f.t.Fatal(err)
		}
	}
	f.router = New(Config{
		Hosts: func() (all []Host) {
			for _, r := range f.releases {
				h := Host{Hub: "shop", Code: r, Release: r, Activities: []string{cmp.Or(f.function, "charge")}, Orchestrators: []string{"order"}, Stopping: r == f.stopping}
				if own, ok := f.runs[r]; ok {
					h.Orchestrators = own
				}
				if r != "untyped" {
					types := map[string]string{"charge": cmp.Or(f.types[r], `{"Cents":1}`)}
					h.Inputs = history.Inputs{Activities: types, Orchestrators: map[string]string{"order": types["charge"]}}
				}
				all = append(all, h)
			}
			return all
		},
		BoundAs: func(w history.Work) history.Work { w.Name = cmp.Or(f.function, w.Name); return w },
		Canary:  func(history.TaskHub) history.Canary { return f.canary },
		Wake:    func() { f.wakes.Add(1) }, Log: slog.New(slog.DiscardHandler), Ctx: f.t.Context(),
		InSDK: func(history.Work) bool { return f.inSDK },
		Self:  "node", Load: func() ([]byte, error) { return f.file, nil },
	})
	f.router.Dispatcher = f
	f.router.Changed()
}

func (f *fleet) Dispatch(task contract.ActivityTask) bool {
	code, narrowed := task.Options.Nodes[history.CodeLabel]
	if !narrowed {
		code = "any"
	}
	if code != f.full {
		f.got = code
	}
	return code != f.full
}

func (f *fleet) HasRoom(_ history.Work, options *history.TaskOptions, _ int) bool {
	return cmp.Or(options.Nodes[history.CodeLabel], "any") != f.full
}

// want checks who gets the first attempts of a call; "": it waits. An empty caller is not noted.
func (f *fleet) want(caller string, want ...string) {
	f.t.Helper()
	var got []string
	options := &history.TaskOptions{}
	if caller != "" {
		options.Caller = rollout.ReleaseID(caller)
	}
	for i := range want {
		f.got = ""
		f.router.Dispatch(contract.ActivityTask{
			Attempt: contract.AttemptID{Hub: "shop"}, Name: "charge", Orchestrator: "order", Number: i + 1, Input: []byte(f.input),
			Options: options,
		})
		got = append(got, f.got)
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("the attempts of %s go to %q, want %q", caller, got, want)
	}
}

func TestACanaryKeepsCallsAndRetriesWithTheirRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "v1", "v2")
		time.Sleep(canaryGrace) // the node is not new
		f.want("v1", "v1", "v2", "v1")
		f.want("unknown", "any")

		f.canary = history.Canary{Release: "v2", Percent: 10}
		f.want("v1", "v1", "v1", "v1")
		f.want("v2", "v2", "v2", "v2")
		f.want("unknown", "v1", "v1")
		f.full = "v1"
		f.want("v1", "", "")

		f.full, f.releases = "", []string{"v2"}
		f.router.Changed()
		time.Sleep(canaryGrace - time.Second)
		f.want("v1", "", "")
		time.Sleep(time.Second)
		f.want("v1", "any")
	})
}

// The node of a worker knows of it before the leader's node does, and gives it each attempt that names no release.
func TestACanaryThatHasJustConnectedGetsNoCallsOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "v1")
		f.canary = history.Canary{Release: "v2", Percent: 10}
		f.want("v1", "v1", "v1")
		f.become("v1", "v2")
		f.become("v1")
		f.want("v1", "v1", "v1")
		f.become()
		f.want("v1", "", "")
	})
}

func TestACanaryWithoutAShareGetsOnlyItsOwnCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "v1", "v2")
		f.canary = history.Canary{Release: "v2"}
		f.become("v2")
		for _, absence := range []time.Duration{canaryGrace, 100 * 24 * time.Hour} {
			time.Sleep(absence)
			f.want("v1", "", "")
			f.want("", "", "")
			f.want("v2", "v2", "v2")
		}
		work := history.Work{Hub: "shop", Kind: history.ActivityWork, Name: "charge"}
		if err := f.router.Obstacle(work, &history.TaskOptions{Caller: rollout.ReleaseID("v1")}); !errors.Is(err, leader.ErrNoNode) {
			t.Errorf("the call waits because of %v, want that nobody can run it", err)
		}
		f.become("v2", "v3")
		f.want("v1", "v3", "v3")
	})
}

func TestCallsOfOtherActivitiesStayWithTheirRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{t: t, releases: []string{"v1", "v2"}, function: "reprise.*"}
		if f.restart(); !f.router.NeedsCaller("shop", "charge") {
			t.Error("the caller is not noted")
		}
		f.want("v1", "v1", "v2", "v1")
		f.canary = history.Canary{Release: "v2", Percent: 10}
		f.want("v1", "v1", "v1")
		f.want("v2", "v2", "v2")
	})
}

const discounted = `{"Cents":1,"Discount":1}`

func (f *fleet) become(releases ...string) {
	f.releases = releases
	f.router.Changed()
}

// After a restart of the node, the workers of release 1 are the first to connect.
func TestANewNodeWaitsForTheReleaseOfACall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "v1")
		f.types = map[string]string{"v2": discounted}
		for input, want := range map[string]string{discounted: "", "\x00encrypted": "", `{"Cents":1,"Discount":0}`: "any", "": "any"} {
			f.input = input
			f.want("v2", want, want)
		}
		f.input = discounted
		f.become("v1", "v2")
		f.want("v2", "v2", "v2")

		f.input = `{"Cents":1,"Tax":1}`
		f.want("v3", "")
		before := f.wakes.Load()
		time.Sleep(lostGrace)
		if synctest.Wait(); f.wakes.Load() == before {
			t.Error("the leaders do not hear that the wait is over")
		}
		f.want("v3", "any")
	})
}

func TestANewNodeWaitsForThePoolThatKeepsTheInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "v1")
		pool := f.router.cfg.Hosts
		f.router.cfg.Hosts = func() []Host {
			return append(pool(), Host{Hub: "shop", Code: "front", Orchestrators: []string{"order"}})
		}
		f.types, f.input = map[string]string{"v2": discounted}, discounted
		f.become("v1")
		f.want("front", "", "")
		f.become("v1", "v2")
		f.want("front", "v2", "v2")
	})
}

// A node would give an attempt without a label to a worker of release 1 that has just come back to it.
func TestCallsAvoidAnUnfitReleaseThatMayComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "v1")
		f.types = map[string]string{"v2": discounted}
		f.become("v2")
		f.want("v2", "v2", "v2")
		time.Sleep(awaited)
		synctest.Wait()
		f.want("v2", "any")
	})
}

func TestCallsWaitForTheRestartOfTheirRelease(t *testing.T) {
	for _, tc := range []struct {
		name, v1, v2 string
		dev          bool
		meanwhile    string
	}{
		{name: "a field would be dropped", v2: discounted},
		{name: "opaque types differ", v1: `"?0000000000000001"`, v2: `"?0000000000000002"`},
		{name: "all fields are kept", v1: discounted, meanwhile: "any"},
		{name: "development", v2: discounted, dev: true, meanwhile: "any"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				f.types, f.router.cfg.Dev = map[string]string{"v1": tc.v1, "v2": tc.v2}, tc.dev
				f.become("v1", "v2")
				f.stopping = "v2"
				f.become("v1", "v2")
				time.Sleep(time.Hour) // it finishes a long activity
				f.want("v2", tc.meanwhile)
				f.become("v1")
				time.Sleep(awaited - time.Second)
				f.want("v2", tc.meanwhile)

				before := f.wakes.Load()
				time.Sleep(time.Second)
				if synctest.Wait(); f.wakes.Load() == before {
					t.Error("the leaders do not hear that the wait is over")
				}
				f.want("v2", "any")
			})
		})
	}
}

func TestANewNodeForDevelopmentWaitsForNoOldBuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "v1")
		f.input, f.router.cfg.Dev = discounted, true
		f.want("v2", "any")
	})
}

// With a codec of the user's, types are only known to be the same or not.
func TestCallsOfALostReleaseStayWithItsType(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.types = map[string]string{"v1": `"?0000000000000001"`, "v2": `"?0000000000000002"`, "v3": `"?0000000000000002"`}
		f.become("v1", "v2", "v3")
		f.become("v1", "v3")
		time.Sleep(lostGrace)
		synctest.Wait()
		f.want("v2", "v3", "v3")
	})
}

func TestCallsWaitForAKilledReleaseAcrossARestartOfTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.types = map[string]string{"v2": discounted}
		f.become("v1", "v2")
		f.become("v1")
		time.Sleep(time.Minute)
		f.restart()
		time.Sleep(awaited - time.Minute - time.Second)
		f.want("v2", "")
		time.Sleep(time.Second)
		synctest.Wait()
		f.want("v2", "any")
	})
}

func TestNoCallWaitsForTheOldCodeOfANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		workers := f.router.cfg.Hosts
		f.router.cfg.Hosts = func() []Host {
			all := workers()
			all[0].Node, all[0].Hub = "other", ""
			return all
		}
		f.types = map[string]string{"v2": discounted}
		f.become("v2")
		f.become("v1")
		f.want("v2", "any")
	})
}

func TestAPoolThatTellsNoTypesIsTheLastResort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.types, f.runs, f.input = map[string]string{"v2": discounted}, map[string][]string{"untyped": nil}, discounted
		f.become("untyped", "v2")
		time.Sleep(lostGrace)
		f.want("v2", "v2", "v2")
		f.want("unknown", "v2", "v2")
		f.become("untyped")
		time.Sleep(awaited - time.Second)
		f.want("v2", "")

		time.Sleep(time.Second)
		synctest.Wait()
		f.want("v2", "any")
		f.wantTroubles(`1 activity "charge" may have run without a part of its input`)
	})
}

func (f *fleet) wantTroubles(want ...string) {
	f.t.Helper()
	var got []string
	for _, t := range Troubles("shop", f.router.Drops()) {
		got = append(got, fmt.Sprint(t.Count, " ", t.Title))
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("the troubles are %q, want %q", got, want)
	}
}

// The type of the other service has all fields of the shop's.
func TestAnotherServiceNeverGetsACall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.types, f.runs, f.input = map[string]string{"other": discounted}, map[string][]string{"other": {"refund"}}, `{"Cents":1}`
		f.become("v1", "other")
		f.become("v2", "other")
		time.Sleep(time.Hour)
		f.want("v1", "v2", "v2") // which is retired

		f.become("other")
		time.Sleep(time.Hour)
		f.restart()
		time.Sleep(time.Hour)
		f.want("unknown", "", "")
		f.want("v2", "", "")
		f.become("v3", "other")
		f.want("v2", "v3", "v3")
	})
}

func TestDropsAreShownForADayAcrossRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "v1")
		time.Sleep(lostGrace)
		f.input = discounted
		f.want("v2", "any")
		child := rollout.Run{Work: history.WorkOf("shop", "order", "")}
		for id, input := range map[history.InstanceID]string{"a": discounted, "b": discounted, "c": `{"Cents":1,"Discount":0}`} {
			child.Instance = id
			f.router.CheckChild(child, rollout.ReleaseID("v1"), []byte(input))
		}
		f.restart()
		f.wantTroubles(`1 activity "charge" has run without a part of its input`, `2 orchestrator "order" has run without a part of its input`)
		time.Sleep(dropShown)
		f.wantTroubles()
	})
}

func TestOneReleaseStoresAndAllocatesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "v1")
		task := contract.ActivityTask{Attempt: contract.AttemptID{Hub: "shop"}, Name: "charge", Input: []byte(`{"Cents":5}`), Options: &history.TaskOptions{}}
		for range 2 * checkBurst / checkPause {
			f.router.Dispatch(task)
		}
		if n := testing.AllocsPerRun(10, func() { f.router.Dispatch(task) }); n > 0 || f.router.NeedsCaller("shop", "charge") {
			t.Errorf("a dispatch has %v allocations; the caller is needed: %v", n, f.router.NeedsCaller("shop", "charge"))
		}
		if f.canary.Release = "v2"; !f.router.NeedsCaller("shop", "charge") {
			t.Error("the caller is not noted before the workers of a canary connect")
		}
	})
}

// Release 1 had both "order" and "charge". Now "charge" belongs to another service, and has a new field.
func TestCallsFollowAnActivityToAnotherService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		others := f.router.cfg.Hosts
		f.router.cfg.Hosts = func() []Host {
			return append(others(), Host{Hub: "shop", Code: "front", Orchestrators: []string{"order"}})
		}
		f.types, f.runs, f.input = map[string]string{"payments": discounted}, map[string][]string{"payments": {"refund"}}, discounted
		f.become("v1", "payments")
		time.Sleep(lostGrace)
		f.want("front", "payments", "payments")
		f.become("payments")
		f.want("front", "payments", "payments")
	})
}

func TestCallsFollowAnOrchestratorToAnotherSDK(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.types, f.runs, f.input = map[string]string{"payments": discounted}, map[string][]string{"payments": {"refund"}}, discounted
		f.become("v1", "payments")
		f.become("payments")
		time.Sleep(time.Hour)
		f.want("", "") // the service of release 1 is down
		f.inSDK = true
		f.want("", "payments", "payments")

		f.want("v1", "")
		time.Sleep(remembered - time.Hour)
		synctest.Wait()
		f.want("v1", "any")
	})
}

func TestOnlyAFieldWithAValueWaitsForItsRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.types, f.runs = map[string]string{"v1": discounted}, map[string][]string{"other": nil}
		f.become("v1", "v2", "other")
		f.become("v2", "other")
		for input, want := range map[string]string{discounted: "", "\x00encrypted": "", `{"Cents":1,"Discount":0}`: "v2"} {
			f.input = input
			f.want("v1", want, want)
		}
		f.wantTroubles()
	})
}

// A leader asks for room before it shows the input of an activity that runs at most once.
func TestAnInputThatWaitsDeniesNoRoomToTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.types, f.input = map[string]string{"v1": discounted}, discounted
		f.become("v1", "v2")
		f.become("v2")
		f.want("v1", "")
		hasRoom := func(attempts int) bool {
			work := history.Work{Hub: "shop", Kind: history.ActivityWork, Name: "charge"}
			return f.router.HasRoom(work, &history.TaskOptions{Caller: rollout.ReleaseID("v1")}, attempts)
		}
		if !hasRoom(1) || hasRoom(2) {
			t.Errorf("there is room for one: %v; for two: %v", hasRoom(1), hasRoom(2))
		}
		before := f.wakes.Load()
		f.input = `{"Cents":1}`
		if f.want("v1", "any"); f.wakes.Load() == before || !hasRoom(2) {
			t.Errorf("after %d wakes, there is room for two: %v", f.wakes.Load()-before, hasRoom(2))
		}
	})
}

func TestACallWithANewSetStaysWithItsRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.types, f.input = map[string]string{"v2": `{"Cents":1,"Exempt":{"*":{}}}`}, `{"Cents":1,"Exempt":{"alice":{}}}`
		f.become("v1", "v2")
		time.Sleep(canaryGrace) // the node is not new
		f.want("v2", "v2", "v2", "v2")
		f.want("unknown", "v2", "v2")
		f.become("v1")
		f.want("v2", "", "")
		f.input = `{"Cents":1,"Exempt":{}}`
		f.want("v2", "any")
	})
}
