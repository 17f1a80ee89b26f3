package history

import (
	"fmt"
	"strings"
	"testing"
)

func TestLaterDecisionsReplaceThoseThatContradictThem(t *testing.T) {
	first := (*Guard)(nil).With(Decision{RunAgain, "pay"}, Decision{Ignore, "pay"}, Decision{RunAgain, "ship"})
	second := first.With(Decision{KeepFailure, "pay"}, Decision{Ignore, "pay"})
	const want = "[{run-again pay} {ignore pay} {run-again ship}] [{run-again ship} {keep-failure pay} {ignore pay}]"
	if got := fmt.Sprint(first.Decisions, second.Decisions); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestInvalidDecisions(t *testing.T) {
	for want, decisions := range map[string][]Decision{
		`no choice "skip"`: {{"skip", "pay"}},
		"needs the name":   {{Ignore, ""}},
		"or an update":     {{Drop, ""}},
		"deliver and drop": {{Deliver, "ok"}, {Drop, "ok"}},
		"contradict":       {{Ignore, "pay"}, {KeepResult, "pay"}},
		"not a number":     {{KeepResult, "pay"}, {Ignore, "5"}},
		"at most 2048":     {{Ignore, strings.Repeat("x", maxGuardBytes)}},
	} {
		if err := (&Guard{Decisions: decisions}).Validate(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestInvalidPicks(t *testing.T) {
	for want, g := range map[string]*Guard{`no pick "third"`: {From: "ask", Pick: "third"}, "needs a name": {Pick: PickLast}} {
		if err := g.Validate(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestGuardIsStoredWithItsPick(t *testing.T) {
	g := (&Guard{From: "v2", Pick: PickRelease, WithParents: true}).With(Decision{Drop, "7"})
	note, err := Event{Extra: Note{Guard: g}.Extra()}.Note()
	const want = "&{v2 [{drop 7}] release true} &{ [{drop 7}]  false}"
	if got := fmt.Sprint(note.Guard, note.Guard.ForChildren()); err != nil || got != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}
