package limiters

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/memrows"
)

func TestRatesInTurnsKeepTheLongerWindow(t *testing.T) {
	short := history.Rates{Calls: history.Quota{Amount: 20, Window: time.Second}}
	long := history.Rates{Calls: history.Quota{Amount: 1000, Window: time.Minute}, Units: history.Quota{Amount: 9000, Window: time.Minute}}
	var k Key
	now, s, a := at(0), memrows.Store{}, Address(7, "default", "provider")
	count := func(r history.Rates, times int) {
		for range times {
			now = now.Add(100 * time.Millisecond)
			k.Count(r, now, now, 1, 7)
			WriteKey(s, a, "", k)
			var err error
			if k, _, err = ReadKey(s, a, ""); err != nil {
				t.Fatal(err)
			}
		}
	}
	for range 5 {
		count(long, 1)
		count(short, 99)
	}
	if calls, units := k.Used(long, now); calls != 500 || units != 3500 || len(k.calls) > 2*windowCells+2 {
		t.Errorf("the minute has %d calls in %d buckets and %d units, want 500 and 3500", calls, len(k.calls), units)
	}
	if calls, _ := k.Used(short, now); calls != 10 {
		t.Errorf("the second has %d calls, want 10", calls)
	}
	if count(short, 600); len(k.calls) != 10 || len(k.units) != 0 {
		t.Errorf("%d and %d buckets are left a minute after the longer rates", len(k.calls), len(k.units))
	}
}
