package outcomes

import "testing"

// TestFound runs programs that hunts have found. Each has a wrong effect on release 0.4; those of "keys" only in some runs.
func TestFound(t *testing.T) {
	charge := func(with ...Feature) Step { return Step{Do: Charge, With: with} }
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
		"codecs and releases": {
			{Steps: []Step{struck(charge(), CodecFails, Acted)}},
			{Steps: []Step{charge(Protobuf)}},
			{Steps: []Step{charge(Buggy)}},
		},
	} {
		for i := range programs {
			programs[i].Number = i
		}
		t.Run(name, func(t *testing.T) { check(t, Case{Programs: programs}) })
	}
}
