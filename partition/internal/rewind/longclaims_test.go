package rewind

import (
	"bytes"
	"math/rand/v2"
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

func TestCompressedSetsAreExpanded(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		set, period, noise := make([]byte, 257+rng.IntN(3000)), 1+rng.IntN(80), 1+rng.IntN(500)
		for i := range set {
			if set[i] = byte(rng.Uint32()); i >= period && rng.IntN(noise) > 0 {
				set[i] = set[i-period]
			}
		}
		stored := compress(set)
		if !bytes.Equal(expand(stored), set) || bytes.Equal(expand(stored[:rng.IntN(len(stored))]), set) {
			t.Fatalf("%x is stored as %x", set, stored)
		}
	}
}
