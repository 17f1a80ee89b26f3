package valuefiles

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAnOrphanDoesNotWaitForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy := traffic{wrote: time.Now()} // values go on coming, and no entry does
		for age, want := range map[time.Duration]bool{30 * time.Minute: true, 61 * time.Minute: false} {
			if got := busy.awaitsEntry(&uses{unclaimed: busy.wrote.Add(-age)}); got != want {
				t.Errorf("after %v, the file waits: %t", age, got)
			}
		}
	})
}
