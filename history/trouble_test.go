package history

import (
	"testing"
	"time"
)

func TestTroubleSurvivesTheBounds(t *testing.T) {
	f := &Failure{Message: "many errors"}
	for range MaxFailureInner {
		f.Inner = append(f.Inner, &Failure{Message: "one"})
	}
	if f.IsTrouble() || !f.AsTrouble().Bounded().IsTrouble() || !f.AsTrouble().Bounded().OutcomeUnclear() {
		t.Error("only the failure with the mark must be trouble, also after it was cut")
	}
}

func TestDefaultRetry(t *testing.T) {
	first := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, f := range map[string]*Failure{
		"an error without the mark": {Message: "503"},
		"a panic without the mark":  {Type: FailurePanic},
		"non-retriable trouble":     (&Failure{NonRetriable: true}).AsTrouble(),
		"a timeout in the queue":    (&Failure{Type: FailureTimeout}).AsNotBegun(),
	} {
		if _, again := DefaultRetry.Next(1, first, first, f); again {
			t.Errorf("%s is tried again", name)
		}
	}
	now, trouble := first, (&Failure{Message: "503"}).AsTrouble()
	for attempt := 1; attempt <= 2*DefaultAttempts; attempt++ {
		next, again := DefaultRetry.Next(attempt, first, now, trouble)
		if waits := attempt%DefaultAttempts == 0; !again || next.Equal(UntilRepair) != waits {
			t.Fatalf("after attempt %d: %v, %t", attempt, next, again)
		} else if !waits {
			now = next
		}
	}
	if took := now.Sub(first); took < 46*time.Hour || took > 48*time.Hour {
		t.Errorf("two rounds of attempts take %v, want about two days", took)
	}
}
