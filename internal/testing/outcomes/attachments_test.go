//go:build long

package outcomes

import (
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/valuewatch"
)

// The programs of a few seeds have large values, while nodes crash before their entries and lose a disk.
func TestLargeValues(t *testing.T) {
	var sum valuewatch.Counts
	ambushes := 0
	void := func() bool { return !sum.Complete() || ambushes == 0 }
	// What a sweep finds depends on the order of goroutines, so it may take more seeds.
	for seed := 0; seed < dose.Of(1, 2) || void() && seed < 10; seed++ {
		g := NewGenerator(1+seed, features{Attachments, Ambush, LostDisk, Charge, Book, Large, Continue}, features{Invoices, Bulky})
		result := check(t, g.Case())
		sum, ambushes = sum.Plus(result.Values), ambushes+result.Ambushes
	}
	if t.Logf("%v, %d ambushes", sum, ambushes); void() {
		t.Error("the run is void")
	}
}
