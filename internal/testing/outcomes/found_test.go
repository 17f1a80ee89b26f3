//go:build long

package outcomes

import (
	"slices"
	"testing"
)

// TestFound runs programs that hunts have found. Each has a wrong effect on release 0.4; those of "keys" and "queues" only in some runs.
func TestFound(t *testing.T) {
	charge := func(with ...Feature) Step { return Step{Do: Charge, With: with} }
	starts := slices.Repeat([]Step{step(Start)}, 6)
	struck := func(s Step, by Feature, at Moment) Step {
		s.Fates = []Fate{{Do: by, At: at}}
		return s
	}
	for name, programs := range map[string][]Program{
		"keys": {{Steps: []Step{struck(charge(Local), Crash, Acted)}}},
		"Once": {
			{Steps: []Step{{Do: Debit, With: features{Twice}}}},
			{Steps: []Step{{Do: Debit, With: features{AnswerLost}}}},
		},
		"sagas": {
			{Steps: []Step{charge(ScheduleToStart, Held)}},
			{Steps: []Step{charge(Within, Stubborn)}},
			{Steps: []Step{charge(Timeout, Stubborn)}},
			{Steps: []Step{charge(RetryWith, Declined, AnswerLost)}},
			{Steps: []Step{{Do: Child, With: features{Retry}, Steps: []Step{charge(NoUndo, Declined, AnswerLost)}}}},
			{Steps: []Step{{Do: Child, Steps: []Step{charge(Local, Timeout, Stubborn, NoUndo)}}}},
		},
		"repairs": {
			{Steps: []Step{charge(), charge(Busy)}, Then: []Repair{{Do: Rewind}, {Do: RewindRedo}}},
			{Steps: []Step{charge(), charge(Busy)}, Then: []Repair{{Do: Fork, Back: 3}, {Do: ForkRedo, Back: 5}}},
			{Steps: []Step{charge(Local, NoUndo, AnswerLost)}, Then: []Repair{{Do: Rewind}}},
		},
		"messages": {
			{Scene: Chat, With: features{Tidies, Polls}, Steps: []Step{step(Raise), step(Raise, AtEnd)}},
			{Scene: Chat, Steps: []Step{step(Raise, Slow), step(Raise, Down), step(Raise)}},
		},
		"queues": {
			{Scene: Line, With: features{ByParent}, Steps: starts},
			{Scene: Line, With: features{ByEntity, CancelOldest}, Steps: starts},
			{Scene: Line, With: features{ByOutbox, CancelOldest}, Steps: starts},
			{Scene: Line, With: features{CancelOldest}, Steps: []Step{step(Start, Stubborn), step(Start)}},
			{Scene: Line, With: features{CancelOldest}, Steps: []Step{step(Start, Down), step(Start, AfterEnd)}, Then: []Repair{{Do: Rewind}}},
			{Scene: Line, With: features{CancelOldest, ByParent}, Steps: []Step{step(Start, Retry), step(Start)}},
		},
		"forks through each node": slices.Repeat([]Program{
			{Scene: Line, With: features{CancelOldest, Belated}, Steps: []Step{step(Start), step(Start, AfterEnd)}, Then: []Repair{{Do: Fork, Back: 5}}},
		}, 12),
		"limiters": {{Scene: Rates, Steps: []Step{step(Start, Down), step(Start)}, Then: []Repair{{Do: Rewind}}}},
		"streams": {
			{Scene: Feed, Steps: []Step{step(Write, Resumes, Down)}, Then: []Repair{{Do: Rewind}}},
			{Scene: Feed, Steps: []Step{{Do: Write, With: features{Slow, Deadline}, Fates: []Fate{{Do: Suspend, At: Began, N: 1}}}}},
		},
		"codecs and releases": {
			{Steps: []Step{struck(charge(), CodecFails, Acted)}},
			{Steps: []Step{charge(Protobuf)}},
			{Steps: []Step{charge(Buggy)}},
		},
	} {
		for i := range programs {
			programs[i].Number = i
		}
		t.Run(name, func(t *testing.T) { checkUnderBothRules(t, Case{Programs: programs}) })
	}
}

// A program can outlive its node or worker. Its canceled function would then run beside the next run of the queue.
func TestStopWaitsForCanceledFunctions(t *testing.T) {
	first := Step{Do: Start, With: features{Stubborn}, Fates: []Fate{{Do: Stop, At: Began}}}
	for _, with := range []features{nil, {Workers}} {
		checkUnderBothRules(t, Case{With: with, Programs: []Program{{Scene: Line, With: features{CancelOldest}, Steps: []Step{first, step(Start)}}}})
	}
}

// The payment has the time in its input, and the rewind gives the code a later one.
func TestOperatorRewindsADatedStep(t *testing.T) {
	steps := []Step{{Do: Parallel, Steps: []Step{step(Charge, Down, NoUndo), {Do: Sequence, Steps: []Step{step(Sleep), step(Charge, Dated, NoUndo)}}}}}
	got := runCase(t, Case{Programs: []Program{{Steps: steps, Then: []Repair{{Do: Rewind}}}}})
	if len(got.Problems) > 0 || !slices.Contains(got.Met[0], Rewind) {
		t.Errorf("it has met %v, with the problems %v", got.Met, got.Problems)
	}
}

// No attempt has begun, and a rewind repeats only the last one. The code is rightly told that its answer is lost.
func TestLastAttemptIsTheFirstRequest(t *testing.T) {
	checkUnderBothRules(t, Case{Programs: []Program{{Steps: []Step{step(Charge, RetryWith, ScheduleToStart, Held, AnswerLost)}, Then: []Repair{{Do: Rewind}}}}})
}

// The next start takes the place of a canceled child, so the queue rightly refuses its retry.
func TestRetryOfACanceledChildIsRefused(t *testing.T) {
	first := Step{Do: Start, With: features{Retry}, Fates: []Fate{{Do: Cancel, At: Acted}}}
	checkUnderBothRules(t, Case{With: features{FarApart}, Programs: []Program{
		{Number: 36, Scene: Line, With: features{RefuseWhenFull, ByParent}, Steps: []Step{first, step(Start, Stubborn)}},
	}})
}

// One newer start does not fill two places, so the retry of a canceled child joins the end of the line.
func TestRetryOfACanceledChildFindsAFreePlace(t *testing.T) {
	second := Step{Do: Start, With: features{Retry}, Fates: []Fate{{Do: Cancel, At: Acted}}}
	checkUnderBothRules(t, Case{With: features{Replays}, Programs: []Program{
		{Number: 24, Scene: Line, With: features{CancelOldest, TwoPlaces, ByParent}, Steps: []Step{step(Start), second, step(Start)}},
	}})
}

// The first attempt outlasts the limit of all, so the handler gets no second one that could hide it.
func TestHandlerKeepsTheLimitOfAllAttempts(t *testing.T) {
	wait := step(Check, ScheduleToStart, Held, Caught)
	checkUnderBothRules(t, Case{Programs: []Program{{Steps: []Step{wait, wait, wait, step(Sleep), step(Charge, RetryWith, ScheduleToClose, Held, Stubborn, Declined)}}}})
}

// TestRewindAfterAtMostOnce has a combination that 400 ordinary seeds can miss.
func TestRewindAfterAtMostOnce(t *testing.T) {
	for _, with := range []features{nil, {OldRules}, {Overrules}} {
		result := check(t, Case{With: with, Programs: []Program{
			{Number: 0, Then: []Repair{{Do: RewindKeep}}, Steps: []Step{step(Charge, AtMostOnce, AnswerLost)}},
			{Number: 1, Then: []Repair{{Do: Rewind}}, Steps: []Step{step(Mail, AtMostOnce, AnswerLost, NoUndo)}},
			{Number: 2, Then: []Repair{{Do: Rewind}}, Steps: []Step{step(Mail, AtMostOnce, AnswerLost)}},
		}})
		if rewound := slices.Contains(result.Met[1], Rewind); rewound != slices.Contains(with, Overrules) {
			t.Errorf("with %v, the run was rewound: %t", with, rewound)
		}
	}
}

// TestRareScenes runs combinations that the fixed seeds seldom have.
func TestRareScenes(t *testing.T) {
	checkUnderBothRules(t, Case{Programs: []Program{
		{Number: 0, Scene: Chat, With: features{Continue}, Steps: []Step{step(Raise, Queried), step(RunAndRaise, Blank, Queried)}},
		{Number: 1, Scene: Chat, Steps: []Step{step(RunAndUpdate, Repeated), step(RunAndRaise, Repeated), step(RunAndRaise, Purged)}},
		{Number: 2, Scene: Line, Steps: []Step{step(Start, Timed), step(Start, Timed), step(Start), step(Start)}},
		{Number: 3, Scene: Line, With: features{CancelOldest, TwoPlaces}, Steps: slices.Repeat([]Step{step(Start, Stubborn, Purged)}, 4)},
		{Number: 4, Scene: Line, With: features{ByOutbox, RelayDies}, Steps: []Step{step(Start, Purged), step(Start)}},
	}})
}

func TestMessagesArriveWhileAChatSaves(t *testing.T) {
	c := Case{}
	for i, steps := range [][]Step{
		{step(RunAndRaise), step(RunAndRaise, AtEnd), step(RunAndRaise, AfterEnd)},
		{step(RunAndRaise), step(RunAndUpdate, AtEnd, Repeated)},
		{step(RunAndRaise, AtEnd), step(RunAndRaise), step(RunAndUpdate), step(RunAndRaise)},
		{step(Raise), step(Raise, AtEnd)},
		{step(RunAndRaise), step(Raise, AtEnd), step(RunAndRaise, AfterEnd)},
		{step(RunAndRaise, AtEnd, Down), step(RunAndUpdate)},
	} {
		c.Programs = append(c.Programs, Program{Number: i, Scene: Chat, With: features{Saves}, Steps: steps, Then: []Repair{{Do: Rewind}}})
	}
	check(t, c)
}

// The function runs on while its host is taken for dead. Neither its undo nor the next run of its queue may begin.
func TestHostIsCutOffDuringACall(t *testing.T) {
	cut := []Fate{{Do: CutOff, At: Began}}
	for _, with := range []features{{OldRules}, {Workers}} {
		check(t, Case{With: with, Programs: []Program{{Steps: []Step{{Do: Charge, With: features{AtMostOnce, Lengthy}, Fates: cut}}}}})
		check(t, Case{With: with, Programs: []Program{{Steps: []Step{{Do: Mail, With: features{Lengthy}, Fates: cut}, step(Fail)}}}})
		check(t, Case{With: with, Programs: []Program{{Scene: Line, Steps: []Step{{Do: Start, With: features{Lengthy}, Fates: cut}, step(Start)}}}})
	}
}

// A vote, the deadline and a cancellation arrive during a call that succeeds. The deadline must not win then.
func TestDeadlineInACanceledScope(t *testing.T) {
	first := Step{Do: Grant, With: features{Stubborn, Stalled}, Fates: []Fate{{Do: Cancel, At: Began}}}
	check(t, Case{With: features{Careless}, Programs: []Program{{Scene: Ballot, Steps: []Step{first, step(Revoke)}}}})
}

// The host cannot read the input of a call that is canceled meanwhile. The outage is not the outcome of that call.
func TestCanceledCallWithAnUnreadInput(t *testing.T) {
	c := Case{With: features{Workers, FarApart}}
	for n := range 24 { // in some of them, the outage begins when the host reads the input
		fates := []Fate{{Do: CodecOutage, At: Reached, N: n % 4}, {Do: Cancel, At: Reached}}
		c.Programs = append(c.Programs, Program{Number: n, Steps: []Step{{Do: Charge, Fates: fates}}})
	}
	check(t, c)
}

// The worker runs the turn behind the charge, and the attempt has taken a while to reach it.
func TestTurnOnAWorkerIsNotOlderThanItsStep(t *testing.T) {
	c := Case{With: features{Careless, Workers, FarApart, Crowded}}
	for n := range 8 {
		c.Programs = append(c.Programs, Program{Number: n, Steps: []Step{step(Charge)}})
	}
	check(t, c)
}

func step(do Feature, with ...Feature) Step { return Step{Do: do, With: with} }

// The first attempt runs on, on a host that is cut off, while the code goes on with the result of the second.
func TestRepeatedAttemptKeepsThePlaceInWithoutPlace(t *testing.T) {
	cutOff := Step{Do: Start, With: features{Aside, Lengthy}, Fates: []Fate{{Do: CutOff, At: Began}}}
	for _, policy := range []features{nil, {CancelOldest}, {CancelAside}, {RefuseWhenFull}} {
		check(t, Case{Programs: []Program{{Number: 16, Scene: Line, With: policy, Steps: []Step{cutOff, step(Start)}}}})
	}
}

func TestKeptFailureOfACanceledStepIsUnknown(t *testing.T) {
	check(t, Case{With: []Feature{Careless, Guarded}, Programs: []Program{
		{Then: []Repair{{Do: RewindFrom}}, Steps: []Step{
			{Do: Sequence, Steps: []Step{
				{Do: Hedge, Steps: []Step{
					{Do: Debit, With: []Feature{Stubborn, NoUndo}},
					{Do: Charge, With: []Feature{NoUndo}},
				}},
			}},
			{Do: Charge, With: []Feature{NoUndo, DownTwice}},
		}},
	}})
}

// The result of a third step starts the fallback, and the first choice fails only after the run has given up.
func TestReplacedStepFailsAtTheEnd(t *testing.T) {
	hedge := Step{Do: Hedge, With: features{Paced}, Steps: []Step{step(Charge, Stubborn, NoUndo, Down), step(Charge, NoUndo)}}
	checkUnderBothRules(t, Case{With: features{Careless, Guarded}, Programs: []Program{{Number: 22, Then: []Repair{{Do: RewindFrom}},
		Steps: []Step{{Do: Fallback, Steps: []Step{hedge}}, step(Charge, NoUndo, DownTwice)}}}})
}

// A redo gives the first choice, its fallback or both another input. The fallback has paid, or has failed, too.
func TestReplacedStepGetsAnotherInput(t *testing.T) {
	fallbacks := []Step{step(Charge, Stubborn, NoUndo), step(Charge, Chained, NoUndo, Down), step(Charge, Chained, Local, NoUndo, Down)}
	for _, with := range []features{{OldRules, Guarded}, {Careless, Guarded, OwnNames}} {
		c := Case{With: with}
		for _, first := range []Step{step(Charge, Chained, NoUndo, Down), step(Charge, NoUndo, Down)} {
			for _, fallback := range fallbacks {
				for _, repair := range []Feature{RewindFrom, RewindRedo} {
					for _, pace := range []features{nil, {Paced}} {
						hedge := Step{Do: Hedge, With: pace, Steps: []Step{first, fallback}}
						c.Programs = append(c.Programs, Program{Number: len(c.Programs), Then: []Repair{{Do: repair}},
							Steps: []Step{step(Charge), hedge, step(Charge, NoUndo, DownTwice)}})
					}
				}
			}
		}
		check(t, c)
	}
}

// The first rewind holds the replaced step until the run fails again, and cancels it.
func TestReplacedStepAfterTwoRewinds(t *testing.T) {
	hedge := Step{Do: Hedge, With: features{Paced}, Steps: []Step{step(Charge, NoUndo, Down), step(Charge, NoUndo)}}
	check(t, Case{With: features{Careless, Guarded, OwnNames}, Programs: []Program{{Number: 24,
		Then: []Repair{{Do: RewindFrom}, {Do: RewindFrom}}, Steps: []Step{hedge, step(Charge, NoUndo, DownTwice)}}}})
}

func TestFallbackBetweenTheTriesOfALocalActivity(t *testing.T) {
	hedge := Step{Do: Hedge, Steps: []Step{step(Charge, Local, RetryWith, Stubborn, NoUndo, Down), step(Charge, NoUndo)}}
	check(t, Case{With: features{Careless, Guarded}, Programs: []Program{{Number: 7,
		Then: []Repair{{Do: RewindFrom}}, Steps: []Step{hedge, step(Charge, NoUndo, DownTwice)}}}})
}

func TestKeptFailureOfANewStepHasNotBegun(t *testing.T) {
	both := Step{Do: Parallel, Steps: []Step{step(Charge, Within, Chained, Stubborn), step(Charge, NoUndo)}}
	check(t, Case{With: features{Careless, Guarded}, Programs: []Program{{Number: 21,
		Then: []Repair{{Do: RewindFrom, Back: 1}, {Do: RewindFrom}}, Steps: []Step{step(Charge), both, step(Charge, NoUndo, DownTwice)}}}})
}

func TestRestartAfterContinueAsNewHasNoOldItems(t *testing.T) {
	check(t, Case{Programs: []Program{
		{Then: []Repair{{Do: Restart}}, Steps: []Step{{Do: Charge}, {Do: Continue}}},
	}})
}

func TestUnclearStepKeepsItsKeyFromAnotherInput(t *testing.T) {
	for _, with := range [][]Feature{{Timeout, Chained, Stubborn, NoUndo}, {Timeout, Chained, Stubborn, NoUndo, Local}} {
		check(t, Case{With: []Feature{Guarded, OwnNames, ReadsCode}, Programs: []Program{
			{Number: 10, Then: []Repair{{Do: RewindFrom}}, Steps: []Step{{Do: Charge}, {Do: Charge, With: with}, {Do: Charge, With: []Feature{NoUndo, DownTwice}}}},
		}})
	}
}

func TestStepRunsAgainAfterItsFallbackWasRecalled(t *testing.T) {
	for _, entry := range []Feature{Book, Signal} {
		fallback := Step{Do: Fallback, Steps: []Step{step(Charge, Within, Slow), {Do: Child, Steps: []Step{step(entry)}}}}
		check(t, Case{With: []Feature{Careless, Guarded}, Programs: []Program{
			{Then: []Repair{{Do: RewindFrom}}, Steps: []Step{fallback, step(Charge, NoUndo, DownTwice)}},
		}})
	}
}

// The reply has the time in it, and the next step has the reply in its input.
func TestReplyWithAnotherTimeParks(t *testing.T) {
	chained := Step{Do: FanIn, Steps: []Step{step(Charge, Chained, NoUndo, AnswerLost)}}
	for _, with := range []features{{Careless, Guarded}, {Careless, Guarded, ReadsCode}} {
		result := check(t, Case{With: with, Programs: []Program{{Number: 31, Then: []Repair{{Do: RewindFrom}},
			Steps: []Step{{Do: Handler, Steps: []Step{step(Charge)}}, chained, step(Charge, NoUndo, DownTwice)}}}})
		if result.Rewinds[0][parked] != 1 {
			t.Errorf("with %v, the run must park: %v", with, result.Rewinds)
		}
	}
}

func TestUnclearStepKeepsItsTimeWithItsKey(t *testing.T) {
	c := Case{With: features{Careless, Guarded}}
	for _, with := range []features{nil, {Local}, {RetryWith}} {
		both := Step{Do: FanIn, Steps: []Step{step(Charge), step(Charge, append(with, Dated, NoUndo, AnswerLost)...)}}
		c.Programs = append(c.Programs, Program{Number: len(c.Programs), Then: []Repair{{Do: RewindFrom}},
			Steps: []Step{step(Charge), both, step(Charge, NoUndo, DownTwice)}})
	}
	check(t, c)
}

// The saga has succeeded, and waits for its steps, when a race cancels one of them.
func TestLoserOfARaceInAFinishingSagaIsNamed(t *testing.T) {
	race := Step{Do: Select, Steps: []Step{step(Charge, Yields), step(Charge, Stubborn)}}
	check(t, Case{With: features{Careless}, Programs: []Program{{Steps: []Step{{Do: Hasty, Steps: []Step{step(Peek), race}}}}}})
}

// The second program crashes the worker, so that the messages pile up. The rewound run parks before its reply.
func TestAnsweredUpdateWasReceivedAlthoughTheRewoundRunIsTerminated(t *testing.T) {
	check(t, Case{With: []Feature{Careless, Workers, Canary}, Programs: []Program{
		{Number: 32, Scene: Chat, With: []Feature{Lingers}, Then: []Repair{{Do: Rewind}}, Steps: []Step{
			{Do: RunAndRaise, With: []Feature{AtEnd, Down}},
			{Do: RunAndRaise},
			{Do: RunAndRaise},
			{Do: RunAndUpdate, With: []Feature{Repeated, Queried, Slow}},
		}},
		{Number: 33, Steps: []Step{
			{Do: Sleep, With: []Feature{Within}, Fates: []Fate{{Do: Crash, At: Passed, N: 3}}},
			{Do: Silence, Fates: []Fate{{Do: Crash, At: Reached}}},
			{Do: Sleep, With: []Feature{Within}},
			{Do: Select, Steps: []Step{
				{Do: Debit, With: []Feature{Stubborn}},
				{Do: Child, With: []Feature{RetryWith}, Fates: []Fate{{Do: CrashNode, At: Passed, N: 1}}, Steps: []Step{
					{Do: Sleep, With: []Feature{Within, Impatient}},
				}},
			}},
			{Do: Parallel, With: []Feature{Within}, Steps: []Step{
				{Do: Debit, With: []Feature{Retry, Stubborn}},
			}},
			{Do: Fallback, With: []Feature{Within}, Steps: []Step{
				{Do: Charge, With: []Feature{Stubborn}},
				{Do: Silence},
			}},
		}},
	}})
}

// The timer of the hedge fires during the last turn, so the history lacks it. The rewound run gets it first.
func TestTimerFromTheLastTurnOvertakesAStep(t *testing.T) {
	hedge := Step{Do: Hedge, Steps: []Step{step(Charge, NoUndo, Down), step(Charge, Local, Stubborn, NoUndo, AnswerLost)}}
	checkUnderBothRules(t, Case{With: []Feature{Guarded}, Programs: []Program{
		{Then: []Repair{{Do: RewindFrom}}, Steps: []Step{hedge, step(Charge, NoUndo, DownTwice)}},
	}})
}

// The activity that paces the hedge calls no service, and the run parks for it.
func TestRunParksForThePaceOfAHedge(t *testing.T) {
	hedge := Step{Do: Hedge, With: []Feature{Paced}, Steps: []Step{step(Charge, Local, NoUndo, Down), step(Charge, NoUndo, Down)}}
	check(t, Case{With: []Feature{Careless, Guarded}, Programs: []Program{
		{Then: []Repair{{Do: RewindFrom}}, Steps: []Step{hedge, step(Charge, NoUndo, DownTwice)}},
	}})
}

func TestUndoFailsAfterTheFunctionHasSucceeded(t *testing.T) {
	saga := Step{Do: Saga, Steps: []Step{step(Charge, UndoLost, AnswerLost)}}
	handler := Step{Do: Handler, Steps: []Step{saga}}
	for _, steps := range [][]Step{
		{handler},
		{step(Charge), step(Mail, NoUndo), handler},
		{step(Charge), handler, step(Continue), step(Mail, NoUndo)},
	} {
		check(t, Case{With: []Feature{Careless}, Programs: []Program{{Steps: steps}}})
	}
}

// sleepsAfterTheReturn leaves a sleep to a block, while the run waits for a slow call that it has forgotten.
func sleepsAfterTheReturn(in Feature) Program {
	return Program{Steps: []Step{step(Charge, Held, NoUndo, Forgotten), {Do: in, Steps: []Step{step(Sleep)}}}}
}

func TestSleepsThatOutlastTheFunction(t *testing.T) {
	for _, in := range []Feature{Background, Handler} {
		check(t, Case{With: []Feature{Careless}, Programs: []Program{sleepsAfterTheReturn(in)}})
	}
}

// The saga has succeeded, and rightly lets its steps run until the cancellation comes.
func TestSagaFailsOnlyWhileItWaits(t *testing.T) {
	late := Step{Do: Charge, With: features{Held, Stubborn, Forgotten}, Fates: []Fate{{Do: Cancel, At: Began}}}
	check(t, Case{With: features{Careless}, Programs: []Program{{Steps: []Step{step(Charge, Slow, Forgotten), late, step(Continue), step(Charge)}}}})
}

// The first rewind gives the step its unknown outcome back, and the second runs it again under its old key.
func TestDatedStepKeepsItsInputThroughTwoRewinds(t *testing.T) {
	for _, form := range []features{nil, {Local}} {
		dated := step(Charge, append(form, Dated, AnswerLost, Retry, NoUndo, Down)...)
		lost := step(Charge, append(form, Dated, Stubborn, NoUndo, Down)...)
		for _, unknown := range []Step{dated, lost} {
			caught := Step{Do: Sequence, With: features{Caught}, Fates: []Fate{{Do: Blackout, At: Reached, N: 1}}, Steps: []Step{step(Charge), unknown}}
			checkUnderBothRules(t, Case{With: features{Guarded, Replays, FarApart}, Programs: []Program{
				{Number: 7, Then: []Repair{{Do: RewindRedo}, {Do: RewindFrom}}, Steps: []Step{caught, step(Charge, NoUndo, DownTwice)}},
			}})
		}
	}
}

// After the redo, the late event wins the race, and the code takes another branch than that of its old step.
func TestRewindTakesAnotherBranch(t *testing.T) {
	race := Step{Do: Race, Steps: []Step{step(Event), {Do: Saga, Steps: []Step{step(Charge)}}}}
	checkUnderBothRules(t, Case{Programs: []Program{repaired(RewindRedo, step(Charge), race, step(Charge, Held, Declined))}})
}

// The interrupted function has committed, and runs again in the same attempt.
func TestInterruptedLocalActivityMayRepeatItsOnce(t *testing.T) {
	check(t, Case{Programs: []Program{{Steps: []Step{{Do: Debit, With: features{Local, Silent}}}}}})
}

func TestSilentCallOutlastsItsOrchestrator(t *testing.T) {
	check(t, Case{With: features{Careless}, Programs: []Program{{Steps: []Step{{Do: Handler, Steps: []Step{pay(Silent)}}}}}})
}

func TestCompletionFromOutsideThatIsAlwaysLate(t *testing.T) {
	check(t, Case{Programs: []Program{{Steps: []Step{pay(Timeout, Yields, Callback)}}}})
}

// The stop gives the turn up, and another host repeats the step.
func TestStopWaitsForLocalFunctions(t *testing.T) {
	slow := Step{Do: Charge, With: features{Local, Lengthy}, Fates: []Fate{{Do: Stop, At: Began}}}
	for _, with := range []features{nil, {Workers}} {
		check(t, Case{With: with, Programs: []Program{{Scene: Payroll, Steps: []Step{slow, pay()}}}})
	}
}

// The ten minutes of the orchestrator end before those of the shielded attempt, and must not cancel it.
func TestShieldedCallOutlastsItsOrchestrator(t *testing.T) {
	check(t, Case{With: features{Careless}, Programs: []Program{{Steps: []Step{{Do: Handler, Steps: []Step{pay(Slow), pay(Silent, Shielded)}}}}}})
}

// The saga waits for its step before the orchestrator returns.
func TestSilentStepOutlastsItsSaga(t *testing.T) {
	check(t, Case{With: features{Careless}, Programs: []Program{{Steps: []Step{block(Hasty, step(Charge, Unavailable, Silent), step(Check))}}}})
}

func TestRatesGoDownDuringACanary(t *testing.T) {
	check(t, Case{With: features{Workers, Canary}, Programs: []Program{{Number: 8, Scene: Rates, Steps: []Step{{Do: Start}, {Do: Start}}}}})
}

func TestPurgeAfterAReplacedRun(t *testing.T) {
	check(t, Case{Programs: []Program{{Scene: Chat, Steps: []Step{
		{Do: Raise, With: features{AtEnd, ByOutbox}}, {Do: RunAndRaise}, {Do: Raise, With: features{Purged}},
	}}}})
}

// The first attempt has acted, and no event has its outcome. The service declines the second.
func TestRewindRemembersALocalAttemptThatHasBegun(t *testing.T) {
	begun := Step{Do: Charge, With: features{Local, Hangs, Declined}, Fates: []Fate{{Do: Terminate, At: Acted}}}
	for _, with := range []features{{Overrules}, {Overrules, Workers}} {
		check(t, Case{With: with, Programs: []Program{{Then: []Repair{{Do: Rewind}}, Steps: []Step{begun}}}})
	}
}

// The operator names the step while the result of its retry is on its way.
func TestRerunOfAStepWhoseRetryWasTerminated(t *testing.T) {
	late := Step{Do: Charge, With: features{RetryWith, ScheduleToClose, AnswerLost}, Fates: []Fate{{Do: Terminate, At: Passed}}}
	check(t, Case{With: features{Reruns, Workers}, Programs: []Program{{Number: 22, Then: []Repair{{Do: Rerun}}, Steps: []Step{late}}}})
}

// The old rules refuse an update that comes before its handler. The reply that the run owes is from the first rewind.
func TestSecondRewindKeepsToAnOldReply(t *testing.T) {
	steps := []Step{step(Charge, Local), step(Sleep), step(Update)}
	check(t, Case{With: features{OldRules, Reruns}, Programs: []Program{{Number: 2, Then: []Repair{{Do: Rerun}, {Do: Interrupt}}, Steps: steps}}})
}

// The rewind stops the run while a request is on its way, and its step gets another ID. The operator keeps its failure.
func TestUndoWaitsForAFunctionFromBeforeTheRewind(t *testing.T) {
	steps := []Step{step(Signal), step(Charge, Slow), step(Charge, Local), {Do: Parallel, Steps: []Step{step(Charge, Lengthy), step(Signal)}}, step(Event)}
	check(t, Case{With: features{OldRules, Reruns, Workers}, Programs: []Program{{Number: 32, Then: []Repair{{Do: Interrupt, Back: 21}}, Steps: steps}}})
}
