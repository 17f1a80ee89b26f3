//go:build long

package sim

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// TestNothingStarves leaves out the faults of clocks, after which a herd would not be due when it should.
func TestNothingStarves(t *testing.T) {
	dose.FullOnly(t, "simulates crowded clusters for some minutes")
	first := options(dose.Seed(1)).Seed
	t.Logf("seed %d (repeat with -sim.seed)", first)
	for i := range dose.Hunt[uint64](1, 2) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			o := options(first)
			o.Seed, o.Life = first+i, 90*time.Second
			if o.Faults == nil {
				o.Faults = []string{"crash", "power cut", "stop", "pause", "lost disk", "isolate", "refused proposals", "transfer", "deposed leader"}
			}
			synctest.Test(t, func(t *testing.T) {
				r := RunCrowded(o)
				for _, p := range r.Problems {
					t.Error(p)
				}
				if r.Acked < 2*crowdSize || len(r.Faults) == 0 {
					t.Errorf("the run is void: %d members of the crowd have ended, under the faults %v", r.Acked, r.Faults)
				}
			})
		})
	}
}
