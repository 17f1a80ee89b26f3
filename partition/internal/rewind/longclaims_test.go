package rewind

import (
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
)

// Each turn of a run stores its claims, so their size must not grow with the number of its steps.
func TestLongClaimsAreStoredBriefly(t *testing.T) {
	const steps = 20_000
	var marks []*Mark
	for i := range int32(steps) {
		marks = append(marks, &Mark{Step: &history.PlannedStep{Number: 7 + 3*i}, InForce: true, rewind: 1})
	}
	c, g := newClaims(1), &history.Guard{}
	c.compresses = true
	c.Recount(marks, g)
	for i, m := range marks {
		if i%1000 == 0 {
			w := pack.NewRecord(64, 1)
			ClaimsField(w, &c)
			stored := w.W.Bytes()
			r := pack.OpenRecord(stored)
			c = nil
			if ClaimsField(r, &c); r.Close() != nil || len(stored) > 300 {
				t.Fatalf("step %d: the claims have %d bytes: %v", i, len(stored), r.Close())
			}
		}
		if c.AllClaimed() {
			t.Fatalf("all is claimed before step %d", i)
		}
		c.Claim(m, g)
	}
	if !c.AllClaimed() {
		t.Error("steps are left")
	}
}

func TestDamagedSetIsAnError(t *testing.T) {
	for _, stored := range [][]byte{{0}, {0, 200, 1}, {0, 255, 255, 255, 255, 7}} {
		c, w := &Claims{unclaimed: stored}, pack.NewRecord(64, 1)
		ClaimsField(w, &c)
		r := pack.OpenRecord(w.W.Bytes())
		if ClaimsField(r, &c); r.Close() == nil {
			t.Errorf("%x was read as %x", stored, c.unclaimed)
		}
	}
}
