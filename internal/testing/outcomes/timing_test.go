//go:build long

package outcomes

import (
	"testing"
	"time"
)

// The scope has returned, and waits for a call that a limiter holds.
func TestSleepOutlastsTheFunctionOfItsBlock(t *testing.T) {
	check(t, Case{With: []Feature{Careless}, Programs: []Program{{Steps: []Step{
		{Do: Hasty, With: []Feature{Scoped}, Steps: []Step{{Do: Charge}, {Do: Charge, With: []Feature{Held}}, {Do: Sleep}}},
	}}}})
}

func TestWhichLateSleepsAreWrong(t *testing.T) {
	from := time.Unix(1000, 0)
	for name, c := range map[string]struct {
		returned time.Time
		causes   cause
		wrong    bool
	}{
		"it ends with its block":         {from, failed | canceled, false},
		"it succeeds":                    {from, 0, true},
		"its block has not returned":     {time.Time{}, failed | canceled, true},
		"its block has returned so late": {from.Add(5 * time.Second), failed | canceled, true},
	} {
		saw := &sight{From: from, To: from.Add(8 * time.Second), BlockReturned: c.returned, Causes: c.causes}
		if got := (judge{evidence: &evidence{}}).oversleeps(Step{Do: Sleep}, saw); got != c.wrong {
			t.Errorf("%s: wrong is %v, want %v", name, got, c.wrong)
		}
	}
}
