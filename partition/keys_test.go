package partition

import (
	"bytes"
	"testing"
	"time"
)

func TestKeysReadBack(t *testing.T) {
	for _, timer := range []Timer{
		{at(4), anAddress, RetryTimer, 3, nil},
		{at(0), NewAddress(1<<31, "h", "ü"), UserTimer, 0, nil},
		{fromNanos(-5), anAddress, StartTimer, 1 << 30, nil},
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

func TestTimersSortByTime(t *testing.T) {
	times := []time.Time{time.Unix(-100, 0), time.Unix(-1, 0), time.Unix(0, 1), at(0), at(0.000000001), at(1e9), time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)}
	var last []byte
	for _, due := range times {
		key := Timer{Due: due, Address: anAddress, Kind: UserTimer}.Key()
		if bytes.Compare(last, key) >= 0 {
			t.Errorf("the key of %s does not sort behind the one before", due)
		}
		last = key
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
