package quota

import (
	"fmt"
	"math"
	"testing"
	"time"
)

func TestRate(t *testing.T) {
	var u Usage
	var waits []time.Duration
	l, now := Limit{Count: 2, Per: time.Second}, time.Unix(1, 0)
	for range 5 {
		_, wait := u.Admits(l, l.Whole(), now)
		waits, now = append(waits, wait), now.Add(wait)
		if ok, _ := u.Admits(l, l.Whole(), now); !ok {
			t.Error("not after the wait")
		}
		u.Tokens--
	}
	if got := fmt.Sprint(waits); got != "[0s 0s 500ms 500ms 500ms]" {
		t.Error(got)
	}
}

func TestShares(t *testing.T) {
	l := Limit{AtOnce: 5, Count: 1, Per: time.Second}
	if sum := l.Nth(0, 3).Plus(l.Nth(1, 3)).Plus(l.Nth(2, 3)); sum != l.Whole() || l.Starves(l.Nth(0, 3)) || !l.Starves(l.Nth(1, 3)) {
		t.Errorf("the shares of %v add up to %v, and the second one is %v", l, sum, l.Nth(1, 3))
	}
	if got := (Limit{AtOnce: 7, Count: math.MaxInt}).Fraction(16, 48); got != (Share{2, math.MaxInt / 3}) {
		t.Errorf("a third is %v", got)
	}
}

func TestOnlyWhatIsUnusedCanBeLent(t *testing.T) {
	l, part, now := Limit{AtOnce: 6, Count: 6, Per: 6 * time.Second}, Share{2, 2}, time.Unix(1, 0)
	u := Usage{Running: 5}
	if u.Leaves(l, l.Whole(), part, now) {
		t.Error("it leaves a place that is taken")
	}
	if u.Running, u.Tokens = 3, 1; u.Leaves(l, l.Whole(), part, now) {
		t.Error("it leaves a token that is spent")
	}
	if _, wait := u.AdmitsBeside(l, l.Whole(), part, now); wait != 2*time.Second || !u.Leaves(l, l.Whole(), part, now.Add(time.Second)) {
		t.Errorf("the next start waits for %v, with %v tokens", wait, u.Tokens)
	}
}
