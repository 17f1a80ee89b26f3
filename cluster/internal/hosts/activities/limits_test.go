package activities

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
)

func TestBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b bucket
		rate := reprise.Rate{Count: 2, Per: time.Second}
		var waits []time.Duration
		for range 5 {
			wait := b.wait(rate, time.Now())
			waits = append(waits, wait)
			time.Sleep(wait) // of the bubble, so it is exact
			if b.wait(rate, time.Now()) != 0 {
				t.Error("not after the wait")
			}
			b.tokens--
		}
		if got := fmt.Sprint(waits); got != "[0s 0s 500ms 500ms 500ms]" {
			t.Error(got)
		}
	})
	if sum := part(5, 3, 0) + part(5, 3, 1) + part(5, 3, 2); sum != 5 || part(1, 3, 1) != 0 {
		t.Errorf("parts of 5 add up to %d", sum)
	}
}
