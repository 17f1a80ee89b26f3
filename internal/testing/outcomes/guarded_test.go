//go:build long

package outcomes

import (
	"maps"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func block(do Feature, steps ...Step) Step { return Step{Do: do, Steps: steps} }

func pay(with ...Feature) Step { return step(Charge, append(with, NoUndo)...) }

// beside returns a block in which a step begins after another has failed.
func beside(s Step) Step { return block(Parallel, pay(Down), block(Sequence, step(Check, Slow), s)) }

func repaired(how Feature, steps ...Step) Program {
	return Program{Steps: steps, Then: []Repair{{Do: how}}}
}

// No seed writes these: an activity fails in a critical section, and a run ends while its call waits for a lock.
var (
	failsInSection = repaired(Rewind, pay(Locked, Down))
	leavesACall    = repaired(Rewind, step(Sleep), step(Book, Held, Forgotten, NoUndo), pay(Down))
)

var (
	changesInput = repaired(Rewind, beside(pay(Revised)))
	losesChild   = repaired(Rewind, Step{Do: Child, With: features{Swept, NoUndo}, Steps: []Step{pay(), pay(Down)}})
)

// hedgeWaits holds its first step until the operator has ignored the apology. Its timer must wait, too.
var hedgeWaits = repaired(Rewind, pay(Down, Apologizes), block(Hedge, pay(), pay()))

// TestGuardedRewinds says which programs must run on. The judge alone would accept a guard that always parks.
func TestGuardedRewinds(t *testing.T) {
	limited := func(steps ...Step) Step { return Step{Do: Parallel, With: features{TwoAtOnce}, Steps: steps} }
	runs, runsAgain, keepsFailure := Tally{ranOn: 1}, Tally{ranOn: 1, "run-again": 1}, Tally{ranOn: 1, "keep-failure": 1}
	tests := []struct {
		name    string
		program Program
		want    Tally
	}{
		{"a later clock", repaired(Rewind, beside(pay())), runsAgain},
		{"an event", repaired(Rewind, beside(step(Event))), runsAgain},
		{"one failure in a fan-out", repaired(Rewind, limited(pay(Down), pay(Slow), pay(), pay())), runsAgain},
		{"all slots of a fan-out", repaired(Rewind, limited(pay(Down), pay(Down), pay(), pay())), Tally{ranOn: 1, "run-again": 2}},
		{"a redo before a receipt", repaired(RewindRedo, step(Charge), step(Mail, NoUndo), pay(Down)), runs},
		{"a redo that changes a receipt", repaired(RewindRedo, step(Charge), step(Mail, Chained, NoUndo), pay(Down)), Tally{parked: 1, "keep-result": 1}},
		{"a fallback", repaired(RewindFrom, block(Fallback, pay(Down), pay()), pay(Down)), keepsFailure},
		{"a local fallback", repaired(RewindFrom, block(Fallback, pay(Local, Down), pay(Local)), pay(Down)), keepsFailure},
		{"a bare timer", repaired(RewindFrom, block(Hedge, pay(Down), pay()), pay(Down)), keepsFailure},
		{"a bare timer that has won", repaired(RewindFrom, block(Hedge, pay(Down, Stubborn), pay(Slow)), pay(Down), step(Sleep)), keepsFailure},
		{"a bare timer that fires during the fallback", repaired(RewindFrom, block(Hedge, pay(Down), pay(Slow)), pay(Down), step(Sleep)), keepsFailure},
		{"a fallback that has failed, too", repaired(RewindFrom, block(Hedge, pay(Down), pay(Down, Stubborn)), step(Sleep)), keepsFailure},
		{"a fallback for an undone step", repaired(RewindRedo, block(Fallback, step(Charge, AnswerLost), pay()), pay(Down)), Tally{turnedDown: 1, "decision": 1}},
		{"tries with an unknown outcome", repaired(RewindRedo, step(Charge), pay(AnswerLost, Down, RetryWith, Chained, Caught), pay(Down)), Tally{parked: 1, "keep-result": 1}},
		{"an activity instead of a timer", repaired(RewindFrom, Step{Do: Hedge, With: features{Paced}, Steps: []Step{pay(Down), pay(Slow)}}, pay(Down), step(Sleep)), keepsFailure},
		{"a timer through two rewinds", Program{Steps: []Step{block(Hedge, pay(DownTwice), pay(DownTwice))}, Then: []Repair{{Do: Rewind}, {Do: RewindFrom}}}, Tally{ranOn: 2}},
		{"a timer beside a held step", hedgeWaits, Tally{parked: 1, "run-again": 1, "ignore": 1}},
		{"a refund in a child", repaired(Rewind, block(Child, block(Refunding, pay(), pay(Down)))), keepsFailure},
		{"an apology", repaired(Rewind, pay(Down, Apologizes)), Tally{parked: 1, "run-again": 1, "ignore": 1}},
		{"a fix that changes an input", changesInput, Tally{parked: 1, "run-again": 1, rolledBack: 1, "keep-result": 1}},
		{"a local fallback that has failed, too", Program{Then: []Repair{{Do: RewindFrom, Back: 2}}, Steps: []Step{
			block(Hedge, pay(Down, Stubborn), pay(Local, Down, Caught)), pay(Down, Stubborn), step(Sleep),
		}}, keepsFailure},
		{"a purged child", losesChild, Tally{turnedDown: 1, "repeats": 1}},
		{"a critical section", failsInSection, Tally{turnedDown: 1, "impossible": 1}},
	}
	for _, with := range []features{{Workers}, {OldRules}} {
		c := Case{With: slices.Concat(with, features{Guarded, OwnNames, ReadsCode, RollsBack})}
		for i, test := range tests {
			test.program.Number = i
			c.Programs = append(c.Programs, test.program)
		}
		for i, got := range check(t, c).Rewinds {
			want := maps.Clone(tests[i].want)
			if tests[i].name == "tries with an unknown outcome" && with[0] == OldRules { // its back-off may be a wait for a fixed time
				want["redo"] = 1
			}
			if maps.DeleteFunc(got, func(_ string, n int) bool { return n == 0 }); !maps.Equal(got, want) {
				t.Errorf("%s, with %v: got %v, want %v", tests[i].name, with, got, want)
			}
		}
	}
}

func TestUnansweredCallStopsARewind(t *testing.T) {
	if got := check(t, Case{With: features{OldRules, Guarded}, Programs: []Program{leavesACall}}).Rewinds[0]; got["unanswered"] != 1 {
		t.Errorf("got %v", got)
	}
}

// The update arrives again before the code waits for it, and is not refused. Its reply has the time in it, so the
// operator must ignore that.
func TestRedoClaimsAReply(t *testing.T) {
	p := repaired(RewindRedo, step(Charge), step(Update), pay(Down))
	if got := check(t, Case{With: features{Guarded, ReadsCode}, Programs: []Program{p}}).Rewinds[0]; got[string(history.Ignore)] != 1 || got[leftParked] != 0 {
		t.Errorf("got %v", got)
	}
}
