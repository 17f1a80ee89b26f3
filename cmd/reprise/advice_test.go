//go:build long

package main

import (
	"context"
	"log/slog"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/worker"
)

var (
	plan       = reprise.NewOrchestrator[reprise.None, int]("plan")
	planStep   = reprise.NewActivity[reprise.None, int]("step")
	planGoesOn = reprise.NewEvent[int]("go-on")
)

type planCode = func(*reprise.Orchestration) error

func planWith(code planCode) *reprise.Registry {
	r := reprise.NewRegistry(reprise.WithLogger(slog.New(slog.DiscardHandler)))
	reprise.Bind(r, planStep, func(context.Context, reprise.None) (int, error) { return 1, nil })
	reprise.Bind(r, plan, func(o *reprise.Orchestration, _ reprise.None) (int, error) { return 0, code(o) })
	return r
}

// deployPlan runs a worker until stop is called.
func deployPlan(t *testing.T, address, release string, hosted bool, code planCode) (stop func()) {
	c, err := client.Dial([]string{address})
	if err != nil {
		t.Fatal(err)
	}
	w, err := worker.New(c, planWith(code), worker.WithProgram(release), worker.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	if hosted {
		goworker.Of(w).MarkHosted()
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { _, _ = w.Run(ctx), c.Close(); close(done) }()
	stop = func() { cancel(); <-done }
	t.Cleanup(stop)
	return stop
}

// saysSoon repeats a command until its output has a text.
func saysSoon(t *testing.T, line, want string) string {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		if got := try(t, "", strings.Fields(line)...); strings.Contains(got.stdout, want) {
			return got.stdout
		} else if time.Now().After(end) {
			t.Fatalf("%s: %+v, want %q", line, got, want)
		}
	}
}

func stepsAndWaits(o *reprise.Orchestration) error {
	for {
		if _, err := planStep.Call(o, reprise.None{}); err != nil {
			return err
		}
		if _, err := planGoesOn.Await(o); err != nil {
			return err
		}
	}
}

func TestWhyAdvisesTheReleaseThatRecordedTheStep(t *testing.T) {
	for _, hosted := range []bool{false, true} {
		address := openNode(t, reprise.NewRegistry())
		there := " --address " + address
		waits := func(o *reprise.Orchestration) error { _, err := planGoesOn.Await(o); return err }
		stop := deployPlan(t, address, "v1", hosted, waits)
		exits(t, cli.ExitOK, "start plan --id p"+there)
		saysSoon(t, "why p"+there, `for event "go-on"`)
		stop()
		stop = deployPlan(t, address, "v3", hosted, func(o *reprise.Orchestration) error { _ = waits(o); return stepsAndWaits(o) })
		exits(t, cli.ExitOK, "raise p go-on --data 1"+there)
		saysSoon(t, "history p"+there, "TaskCompleted")
		stop()
		deployPlan(t, address, "v1", hosted, waits)
		exits(t, cli.ExitOK, "raise p go-on --data 1"+there)
		text := saysSoon(t, "why p"+there, "no longer asks")
		if !strings.Contains(text, "recorded its last steps (try v3) on") || strings.Contains(text, "reprise repro") == hosted {
			t.Errorf("hosted: %t\n%s", hosted, text)
		}
	}
}

func TestWhyBeginsWithThePanicOfAReplay(t *testing.T) {
	_, _, line, _ := runtime.Caller(0)
	boom := func(*reprise.Orchestration) { panic("boom") }
	for name, code := range map[string]planCode{
		"plain": func(o *reprise.Orchestration) error { boom(o); return nil },
		"in a coroutine": func(o *reprise.Orchestration) error {
			o.Go(boom)
			_, err := planGoesOn.Await(o)
			return err
		},
		"with a cleanup": func(o *reprise.Orchestration) error {
			defer func() { _ = o.Sleep(time.Second) }()
			boom(o)
			return nil
		},
		"in a saga": func(o *reprise.Orchestration) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			saga.OnFailure(o, "it", func(o *reprise.Orchestration) error { return o.Sleep(time.Second) })
			boom(o)
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			address := openNode(t, reprise.NewRegistry())
			there := " --address " + address
			stop := deployPlan(t, address, "v1", false, stepsAndWaits)
			exits(t, cli.ExitOK, "start plan --id p"+there)
			saysSoon(t, "why p"+there, `for event "go-on"`)
			stop()
			deployPlan(t, address, "v2", false, code)
			exits(t, cli.ExitOK, "raise p go-on --data 1"+there)
			text := saysSoon(t, "why p"+there, "Release v2")
			if !regexp.MustCompile(`^p has been parked since \S+ the orchestrator panicked at advice_test.go:`+strconv.Itoa(line+1)).MatchString(text) ||
				strings.Contains(text, "nondeterministic") || strings.Contains(text, "no longer asks") {
				t.Error(text)
			}
		})
	}
}

func TestWhyAdvisesNoRedoAfterOnFailure(t *testing.T) {
	there := " --address " + openNode(t, planWith(func(o *reprise.Orchestration) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		saga.OnFailure(o, "it", func(o *reprise.Orchestration) error { _, err := planStep.Call(o, reprise.None{}); return err })
		_, _ = planStep.Call(o, reprise.None{})
		return reprise.NewError("refused", "no")
	}))
	exits(t, cli.ExitOK, "start plan --id p"+there)
	text := saysSoon(t, "why p"+there, "--undone keep") + try(t, "", strings.Fields("rewind p --dry-run"+there)...).stdout
	if strings.Contains(text, "--undone redo") || strings.Contains(text, "redone or kept") {
		t.Error(text)
	}
}

func TestWhyAdvisesARewindForAWrongResult(t *testing.T) {
	var calls atomic.Int32
	r := reprise.NewRegistry()
	reprise.Bind(r, reprise.NewActivity[reprise.None, any]("step"), func(context.Context, reprise.None) (any, error) {
		if calls.Add(1) == 2 {
			return "nonsense", nil
		}
		return 1, nil
	})
	reprise.Bind(r, plan, func(o *reprise.Orchestration, _ reprise.None) (int, error) {
		_, _ = planStep.Call(o, reprise.None{})
		return planStep.Call(o, reprise.None{})
	})
	there := " --address " + openNode(t, r)
	exits(t, cli.ExitOK, "start plan --id p"+there)
	_, advised, _ := strings.Cut(saysSoon(t, "why p"+there, "reprise rewind"), "reprise rewind")
	advised, _, _ = strings.Cut(advised, "\n")
	exits(t, cli.ExitOK, "rewind"+strings.Replace(advised, " --dry-run", "", 1))
	if exits(t, cli.ExitOK, "wait p"+there); calls.Load() != 3 {
		t.Errorf("%d calls", calls.Load())
	}
}

func TestSkippedEventIsListedAfterAContinueAsNew(t *testing.T) {
	again := reprise.NewEvent[int]("again")
	there := " --address " + openNode(t, planWith(func(o *reprise.Orchestration) error {
		o.Background(func(o *reprise.Orchestration) { _, _ = planGoesOn.Await(o) })
		if _, err := again.Await(o); err != nil {
			return err
		}
		return plan.ContinueAsNew(o, reprise.None{})
	}))
	exits(t, cli.ExitOK, "start plan --id p"+there)
	exits(t, cli.ExitOK, "raise p go-on"+there)
	saysSoon(t, "why p"+there, "has skipped")
	exits(t, cli.ExitOK, "raise p again --data 1"+there)
	saysSoon(t, "unhandled"+there, "go-on")
	saysSoon(t, "why p"+there, "reprise unhandled")
}

func TestInputAndDataSuggestEachOther(t *testing.T) {
	for line, want := range map[string]string{
		"update a b --input 1": "--data", "call @a@b c --input 1": "--data", "raise a b --input 1": "--data",
		"start a --data 1": "--input", "schedule create a --data 1": "--input",
	} {
		if text := exits(t, cli.ExitUsage, line); !strings.Contains(text, want) {
			t.Errorf("%s: %s", line, text)
		}
	}
}

func TestAdviceForMessagesThatARestoreLoses(t *testing.T) {
	code := planWith(func(o *reprise.Orchestration) error {
		_, err := planGoesOn.Await(o)
		return err
	})
	there, place, dir := " --address "+openNode(t, code), t.TempDir(), t.TempDir()
	exits(t, cli.ExitOK, "start plan --id p"+there)
	saysSoon(t, "why p"+there, "go-on")
	exits(t, cli.ExitOK, "backup --plain --to "+place+there)
	restored := exits(t, cli.ExitOK, "restore --name n --from "+place+" --data-dir "+dir)
	lost := "acknowledged after " + regexp.MustCompile(`made at (.* UTC)`).FindStringSubmatch(restored)[1] + " are lost"
	if !strings.Contains(restored, lost) || strings.Contains(restored, "other languages") {
		t.Error(restored)
	}
	n, err := embedded.Start(t.Context(), cluster.Config{Name: "n", DataDir: dir, APIAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}, code)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Stop(context.Background()) })
	if err := n.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	there = " --address " + n.APIAddr()
	saysSoon(t, "cluster"+there, lost)
	exits(t, cli.ExitRefused, "raise p go-on --data 1"+there)
	exits(t, cli.ExitOK, "suspend p"+there)
	if text := exits(t, cli.ExitOK, "cluster resume"+there); !strings.Contains(text, lost) {
		t.Error(text)
	}
	for _, line := range []string{"raise p go-on --data 1", "resume p", "wait p"} {
		exits(t, cli.ExitOK, line+there)
	}
}
