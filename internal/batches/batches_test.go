package batches

import (
	"testing"
	"time"
)

func TestRate(t *testing.T) {
	var p Progress
	now := time.Unix(1e9, 0)
	run := func(times int, every time.Duration, items int64) {
		for range times {
			now, p.Done = now.Add(every), p.Done+items
			p.Measure(now)
		}
	}
	want := func(what string, after time.Duration, rate float64) {
		t.Helper()
		if got := p.Rate(now.Add(after)); got != rate {
			t.Errorf("%s: %v, want %v", what, got, rate)
		}
	}
	p.Measure(now)
	want("at first", time.Second, 0)
	run(10, 5*time.Second, 500)
	want("between two reports", 4*time.Second, 100)
	want("in a standstill", 20*time.Second, 0)
	run(1, time.Hour, 1)
	run(2, time.Second, 40)
	want("after it", 0, 40)
	run(5, 100*time.Second, 1)
	want("with slow items", 90*time.Second, 0.01)
}
