package partition

import (
	"testing"

	"github.com/reprise-run/reprise/partition/internal/rows"
)

func TestKeysReadBack(t *testing.T) {
	for _, timer := range []Timer{
		{Due: at(4), Address: anAddress, Kind: RetryTimer, ID: 3},
		{Due: at(0), Address: NewAddress(1<<31, "h", "ü"), Kind: UserTimer, ID: 0},
		{Due: rows.FromNanos(-5), Address: anAddress, Kind: StartTimer, ID: 1 << 30},
	} {
		if got, err := ParseTimer(timer.Key()); err != nil || got != timer {
			t.Errorf("%+v reads back as %+v, %v", timer, got, err)
		}
	}
	p := Parked{Cause: Unbound, Name: "a name", Version: "3"}
	if a, got, err := ParseParkedKey(parkedKey(anAddress, p)); err != nil || a != anAddress || got != p {
		t.Errorf("parked key reads back as %v %v %v", a, got, err)
	}
	if a, id, err := ParseActivityKey(anAddress.ActivityKey(9)); err != nil || a != anAddress || id != 9 {
		t.Errorf("activity key reads back as %v %d %v", a, id, err)
	}
}

func FuzzKeys(f *testing.F) {
	for _, row := range stored() {
		f.Add(row[0])
	}
	f.Fuzz(func(t *testing.T, key []byte) {
		_ = Describe(key, nil) // must not panic
		if timer, err := ParseTimer(key); err == nil {
			if again, err := ParseTimer(timer.Key()); err != nil || again != timer {
				t.Errorf("%+v reads back as %+v, %v", timer, again, err)
			}
		}
	})
}
