//go:build long

package outcomes

import (
	"testing"
	"time"
)

func rerunOf(r Repair, steps ...Step) Program { return Program{Steps: steps, Then: []Repair{r}} }

// Back for the first step of a program, with the messages delivered or dropped.
const delivering, dropping = 0, 10

var (
	approvesASummary = rerunOf(Repair{Rerun, dropping}, pay(), pay(), step(Event), pay())
	// The rewind comes while the second step runs, after its effect.
	interruptsAPayment = rerunOf(Repair{Interrupt, 4}, pay(), pay(Slow))
)

// TestReruns says which reruns must be accepted, and run on. The judge alone would accept a cluster that refuses all.
func TestReruns(t *testing.T) {
	struck := func(do Feature, at Moment) Step {
		return Step{Do: Charge, With: features{NoUndo, Slow}, Fates: []Fate{{Do: do, At: at}}}
	}
	tests := []struct {
		name    string
		program Program
		want    []string // each is counted once
	}{
		{"a dropped approval", approvesASummary, []string{"from Completed", "drop"}},
		{"a delivered approval", rerunOf(Repair{Rerun, delivering}, pay(), step(Event), pay()), []string{"deliver"}},
		{"a dropped update", rerunOf(Repair{Rerun, dropping}, step(Check), step(Update)), []string{"drop"}},
		{"a running step", interruptsAPayment, []string{"from Running"}},
		{"a failed run", rerunOf(Repair{Do: RerunFirst}, pay(), pay(), step(Fail)), []string{"from Failed"}},
		{"a canceled run", rerunOf(Repair{Do: Rerun}, pay(), struck(Cancel, Acted), step(Sleep)), []string{"from Canceled"}},
		{"a terminated run", rerunOf(Repair{Do: Rerun}, pay(), struck(Terminate, Acted), pay()), []string{"from Terminated"}},
		{"a local step", rerunOf(Repair{Do: RerunLast}, pay(Local), pay(Local)), nil},
		{"a call of an entity", rerunOf(Repair{Do: Rerun}, step(Book, NoUndo), step(Signal), pay()), nil},
		{"a child", rerunOf(Repair{Do: Rerun}, block(Child, pay(), pay()), pay()), nil},
		{"a step in a child", rerunOf(Repair{Do: RerunWithParents}, block(Child, pay(), pay()), pay()), []string{string(RerunWithParents)}},
		{"a step in a grandchild", rerunOf(Repair{RerunWithParents, 1}, block(Child, block(Child, pay())), pay()), []string{string(RerunWithParents)}},
		{"a crash at the rewind", rerunOf(Repair{Do: Rerun}, pay(), struck(Blackout, Rewound)), nil},
	}
	for _, with := range []features{{Workers}, {OldRules, OwnNames}} {
		c := Case{With: append(with, Reruns)}
		for i, test := range tests {
			test.program.Number = i
			c.Programs = append(c.Programs, test.program)
		}
		for i, got := range check(t, c).Rewinds {
			for _, what := range append(tests[i].want, ranOn, namedResult) {
				if got[what] != 1 {
					t.Errorf("%s, with %v: got %v, want one of %q", tests[i].name, with, got, what)
				}
			}
		}
	}
}

func TestRestartsAndForksWithoutTheFlag(t *testing.T) {
	programs := []Program{
		repaired(Restart, pay(Down), pay()), repaired(Fork, pay(), step(Sleep)), // they repeat nothing
		repaired(Restart, pay(), pay(Down)), rerunOf(Repair{Fork, 9}, pay(), pay()),
	}
	for i := range programs {
		programs[i].Number = i
	}
	for i, got := range check(t, Case{With: features{Reruns}, Programs: programs}).Rewinds {
		if accepted := got[noFlag] == 1; accepted != (i < 2) {
			t.Errorf("%v: got %v", programs[i], got)
		}
	}
}

// The second rewind names a step whose kept result the code has claimed only after the new event had come.
func TestMessageBeforeAClaimNeedsADecision(t *testing.T) {
	p := Program{Then: []Repair{{RerunLast, dropping}, {Rerun, dropping}}, Steps: []Step{
		step(Update), block(Parallel, step(Check), pay(), step(Event)),
	}}
	check(t, Case{With: features{Reruns, ReadsCode}, Programs: []Program{p}})
}

func TestRerunFindsAStepInAChild(t *testing.T) {
	p := rerunOf(Repair{Rerun, 1}, block(Child, pay(), pay()), pay())
	if got := check(t, Case{With: features{Reruns, OwnNames}, Programs: []Program{p}}).Rewinds[0]; got[namedInChild] != 1 || got[ranOn] != 1 {
		t.Errorf("got %v", got)
	}
}

// The next try may have the step by the time of the rewind. The operator would then write off the wrong result.
func TestOperatorNamesNoTryOfARunningChild(t *testing.T) {
	o := &order{name: "p0", steps: tree{"p0.0": {Do: Child, With: features{Retry}, Path: "p0.0"}}}
	inTry := point{stepOfRun: stepOfRun{"try", "p0.0.0"}, name: ownActivity("p0.0.0").Name(), succeeded: time.Now()}
	for do, want := range map[Feature]int{Interrupt: 0, Rerun: 1} {
		if named, _, _ := o.choosePoint("p0", Repair{Do: do}, []point{inTry}); len(named) != want {
			t.Errorf("%s names %v, want %d steps", do, named, want)
		}
	}
}

// The child ends while the operator reads the plan. Its parent undoes it, and starts another one after the rewind.
func TestChildThatEndsBeforeARerunBelongsToTheLifeBefore(t *testing.T) {
	check(t, Case{With: features{Careless, Reruns, FarApart, OwnNames}, Programs: []Program{
		{Number: 22, Then: []Repair{{Do: Interrupt, Back: 20}}, Steps: []Step{
			block(Child, block(Sequence, step(Charge)), step(Charge, Stubborn, AnswerLost)),
			step(Charge, Slow),
		}},
	}})
}

// The operator drops a second update, which the run has never answered. The first one came before the step, and stays.
func TestDropOfAnUnansweredUpdateLeavesAnEarlierOne(t *testing.T) {
	check(t, Case{With: []Feature{OldRules, Guarded, Reruns, ReadsCode}, Programs: []Program{
		{Number: 21, Then: []Repair{{Do: Rerun, Back: 86}, {Do: RerunLast, Back: 13}}, Steps: []Step{
			{Do: Fallback, Steps: []Step{
				{Do: Refunding, Steps: []Step{
					{Do: Update},
					{Do: Update},
				}},
			}},
			{Do: Sequence, Fates: []Fate{{Do: Cancel, At: Decided, N: 3}}, Steps: []Step{
				{Do: Fallback, Steps: []Step{
					{Do: Signal},
					{Do: Charge, Fates: []Fate{{Do: Cancel, At: Rewound, N: 1}}},
					{Do: Signal, Fates: []Fate{{Do: Cancel, At: Passed, N: 4}}},
					{Do: Signal},
				}},
				{Do: Charge, With: []Feature{ScheduleToClose}},
			}},
			{Do: Charge, With: []Feature{NoUndo, DownTwice}},
		}},
	}})
}

// Both workers crash at the rewind, so the child has a turn before the rewind has come down to it. It then starts another
// child, which needs a decision, or continues as new.
func TestOperatorRewindsAChildThatCouldNotGoBack(t *testing.T) {
	crashes := func(s Step) Step {
		s.Fates = []Fate{{Do: Crash, At: Rewound}}
		return s
	}
	for rewinds, next := range map[int]Step{2: block(Child, pay()), 1: step(Continue)} {
		child := block(Child, crashes(pay()), crashes(step(Sleep)), next, pay())
		p := rerunOf(Repair{Interrupt, 4}, block(Child, block(Child, child)), pay())
		var got Tally
		for try := 0; try < 10 && got[blockedParent] == 0; try++ { // now and then, the rewind is first
			got = check(t, Case{With: features{Reruns, OwnNames, Workers}, Programs: []Program{p}}).Rewinds[0]
		}
		if got[blockedParent] != 1 || got[ranOn] != rewinds {
			t.Errorf("before %v: got %v, want one blocked parent and %d rewinds", next.Do, got, rewinds)
		}
	}
}

// The rewind comes in the back-off of a local activity that has begun just before the named step. It runs again, or the
// operator lets it keep its error. In both cases, its retries must end.
func TestRerunInTheBackOffOfALocalActivity(t *testing.T) {
	p := rerunOf(Repair{Interrupt, 4}, block(Parallel, block(Sequence, pay(Local, BrokenOff)), step(Peek)), pay(Slow))
	for choice, with := range map[string]features{"run-again": {Reruns, OwnNames, ReadsCode}, "keep-failure": {Reruns, OwnNames}} {
		if got := check(t, Case{With: with, Programs: []Program{p}}).Rewinds[0]; got[ranOn] != 1 || got[choice] != 1 {
			t.Errorf("got %v, want a rewind with %s", got, choice)
		}
	}
}

// The history has only a hash of the input of the last step. The operator must still know that this one is named.
func TestOperatorSeesALocalStepWithALargeInput(t *testing.T) {
	p := rerunOf(Repair{Do: RerunLast}, pay(), pay(Local))
	if got := check(t, Case{With: features{Reruns, Attachments}, Programs: []Program{p}}).Rewinds[0]; got[ranOn] != 1 || got[namedResult] != 1 {
		t.Errorf("got %v", got)
	}
}

// The run parks just behind the new result of the local step, so its code gets that only after the second rewind. It then
// publishes an item that equals one for the first result.
func TestItemOfALocalResultThatTheCodeHasNotGot(t *testing.T) {
	p := Program{Then: []Repair{{Do: Rerun}, {Do: Interrupt}}, Steps: []Step{
		step(Charge), step(Charge, Local), step(Update), {Do: Charge, Fates: []Fate{{Do: Cancel, At: Acted}}}, step(Charge),
	}}
	if got := check(t, Case{With: features{Reruns, ReadsCode}, Programs: []Program{p}}).Rewinds[0]; got[namedResult] != 2 {
		t.Errorf("got %v, want two rewinds", got)
	}
}
