package rewindways

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestWaysSayThatTheyTakeACancellationBack(t *testing.T) {
	for _, uncancels := range []bool{true, false} {
		refused := history.Preview{Refusal: "undone", Plan: &history.Plan{Guarded: true, Objections: []history.Objection{history.ObjectionUndone}}}
		ways, err := Way{}.Accepted(refused, func(history.Change) (history.Preview, error) {
			return history.Preview{Plan: &history.Plan{Guarded: true, Uncancels: uncancels}}, nil
		})
		if err != nil || len(ways) != 2 {
			t.Fatalf("uncancels %t: got %v and %v, want redo and keep", uncancels, ways, err)
		}
		for _, w := range ways {
			if slices.Contains(w.Texts, UncancelsText) != uncancels {
				t.Errorf("uncancels %t: the texts are %q", uncancels, w.Texts)
			}
		}
	}
}

func TestWaysKeepTheFailureOfAStepThatHasActed(t *testing.T) {
	once := func(of history.InstanceID, number int32) history.PlannedStep {
		return history.PlannedStep{Instance: of, Number: number, Name: "pay", Reason: history.ReasonAtMostOnce}
	}
	child := history.PlannedStep{Instance: "run", Number: 7, Kind: history.StepChild, Target: "child"}
	for want, steps := range map[string][]history.PlannedStep{
		"[--keep-failure 4]":                  {once("run", 4)},
		"[--keep-failure 4 --keep-failure 7]": {once("run", 4), child, once("child", 1), once("child", 2)},
		"[--keep-failure pay]":                {once("child", 1)},
	} {
		refused := history.Preview{Refusal: "once", Plan: &history.Plan{Guarded: true, Steps: steps, Objections: []history.Objection{history.ObjectionRepeats}}}
		ways, err := Way{Run: "run"}.Accepted(refused, func(history.Change) (history.Preview, error) {
			return history.Preview{Plan: &history.Plan{Guarded: true}}, nil
		})
		if err != nil || len(ways) != 2 || !ways[0].Change.Undone.AllowsRepeats() || fmt.Sprint(Flags(ways[1].Change)) != want {
			t.Errorf("got %v and %v, want repeats, and %s", ways, err, want)
		}
	}
}
