package rewindways

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestWaysSayThatTheyTakeACancellationBack(t *testing.T) {
	for _, uncancels := range []bool{true, false} {
		ways := All(history.Change{}, "run", &history.Plan{Uncancels: uncancels, Objections: []history.Objection{history.ObjectionRepeats}})
		if len(ways) != 1 || strings.Contains(ways[0].Text, UncancelsText) != uncancels {
			t.Errorf("uncancels %t: got %v", uncancels, ways)
		}
	}
}

func TestWaysAddOneChoice(t *testing.T) {
	step := func(of history.InstanceID, number int32, reason history.StepReason, choices ...history.Choice) history.PlannedStep {
		return history.PlannedStep{Instance: of, Number: number, Name: "pay", Fate: history.FateDecide, Reason: reason, Choices: choices}
	}
	const once, unread, kept = history.ReasonAtMostOnce, history.ReasonKeyUnread, history.ReasonResultKept
	above := history.PlannedStep{Instance: "parent", Kind: history.StepChild, Name: "ship", Target: "run"}
	for _, c := range []struct {
		want       string
		given      history.Undone
		objections []history.Objection
		steps      []history.PlannedStep
	}{
		{"--undone redo; --undone keep", "", []history.Objection{"undone"}, nil},
		{"--undone keep --allow-repeats", history.RedoUndone.AllowRepeats(), []history.Objection{"undone"}, nil},
		{"", "", []history.Objection{"undone", "impossible"}, nil},
		{"--with-parents; --run-again ship", "", []history.Objection{"parent"}, []history.PlannedStep{above}},
		{"--allow-repeats; --keep-failure pay", "", []history.Objection{"repeats"}, []history.PlannedStep{step("run", 4, once), step("child", 1, once)}},
		{"--allow-repeats; --keep-failure 4", "", []history.Objection{"repeats"}, []history.PlannedStep{step("run", 4, once), step("run", 5, history.ReasonSameKey)}},
		{"--redo pay", "", []history.Objection{"decision"}, []history.PlannedStep{step("run", 4, unread, history.Redo)}},
		// A repeated command: to ignore the later payment would not help.
		{"--redo pay", "", []history.Objection{"decision"}, []history.PlannedStep{step("run", 4, history.ReasonActed, history.Redo), step("run", 5, history.ReasonUnclaimed, history.Ignore)}},
		// The name would also redo the payment that is in force.
		{"--redo 4", "", []history.Objection{"decision"}, []history.PlannedStep{step("run", 4, unread, history.Redo), step("run", 5, kept)}},
		{"", "", []history.Objection{"decision"}, []history.PlannedStep{step("child", 4, unread, history.Redo), step("run", 5, kept)}},
	} {
		var got []string
		for _, w := range All(history.Change{Undone: c.given}, "run", &history.Plan{Objections: c.objections, Steps: c.steps}) {
			got = append(got, strings.Join(Flags(w.Change), " "))
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%v: got %q, want %q", c.objections, got, c.want)
		}
	}
}

func TestFirstAndLastNeedSeveralSteps(t *testing.T) {
	ask := history.PlannedStep{Instance: "run", Name: "ask", Before: history.WasCompleted}
	for _, c := range []struct{ listed, more, ways int }{{1, 0, 0}, {2, 0, 2}, {1, 1, 2}} {
		p := &history.Plan{Objections: []history.Objection{history.ObjectionFrom}, Steps: slices.Repeat([]history.PlannedStep{ask}, c.listed), MoreSteps: c.more}
		if ways := All(history.Change{Guard: &history.Guard{From: "ask"}}, "run", p); len(ways) != c.ways {
			t.Errorf("%+v: got %v", c, ways)
		}
	}
}
