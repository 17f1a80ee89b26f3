package partition

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
)

// limiterRows returns the rows of a limiter that was only declared, of one with all fields, and of an activity that uses it.
func limiterRows() *mapStore {
	s, plain, a := newMapStore(), LimiterAddress(7, "default", "plain"), LimiterAddress(7, "default", "provider")
	rates := history.Rates{Calls: history.Quota{Amount: 20, Window: time.Second}, Units: history.Quota{Amount: 400_000, Window: time.Minute}, Burst: 5}
	var l Limiter
	l.Declare(rates, at(1), at(2))
	WriteLimiter(s, plain, l)
	lowered := l
	lowered.DeclareInOrder(history.Rates{Calls: history.Quota{Amount: 1, Window: time.Second}}, at(2), at(3))
	WriteLimiter(s, LimiterAddress(7, "default", "lowered"), lowered)

	set := history.RateSettings{Calls: &history.Quota{Amount: 300, Window: time.Hour}, Units: &history.Quota{}, Burst: new(int64(2))}
	l.Change(nil, history.LimiterChange{Open: true}, at(3))
	l.Change(nil, history.LimiterChange{Set: set, Hold: true, Reason: "maintenance"}, at(4))
	var busy, changed LimiterKey
	busy.UseSlots(rates, at(5), 3)
	busy.Count(rates, at(5), at(5), 3, 70000)
	busy.Count(rates, at(5.5), at(7.5), 1, 300)
	l.Close(&busy, history.Hold{Until: at(36), Instance: "run-9", Reason: "status 429"})
	l.Change(&changed, history.LimiterChange{Set: set}, at(8))
	WriteLimiter(s, a, l)
	WriteLimiterKey(s, a, "", busy)
	WriteLimiterKey(s, a, "acme", changed)

	use := &history.LimiterUse{Limiter: "provider", Key: "acme", Cost: 2000, Rates: rates}
	s.Set(anAddress.ActivityKey(3), (&Activity{Execution: "ff", Name: "ask", Attempt: 1, First: at(1), Options: &history.TaskOptions{Limiter: use}}).Encode())
	return s
}

// TestGoldenLimiters fixes the stored form of the rows of limiters.
func TestGoldenLimiters(t *testing.T) {
	rows := limiterRows().rows
	datadriven.RunTest(t, "testdata/limiters.golden.txt", func(*testing.T, *datadriven.TestData) (text string) {
		for _, key := range slices.Sorted(maps.Keys(rows)) {
			text += fmt.Sprintf("%x\n%x\n%s\n", key, rows[key], Describe([]byte(key), rows[key]))
		}
		return text
	})
}

func FuzzLimiterRows(f *testing.F) {
	for _, value := range limiterRows().rows {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s, a := newMapStore(), LimiterAddress(7, "default", "provider")
		if l, err := decodeLimiter(data); err == nil {
			WriteLimiter(s, a, l)
			if again, err := ReadLimiter(s, a); err != nil || !reflect.DeepEqual(l, again) {
				t.Errorf("%+v reads back as %+v, %v", l, again, err)
			}
		}
		if k, err := decodeLimiterKey(data); err == nil {
			WriteLimiterKey(s, a, "acme", k)
			if again, _, err := ReadLimiterKey(s, a, "acme"); err != nil || !reflect.DeepEqual(k, again) {
				t.Errorf("%+v reads back as %+v, %v", k, again, err)
			}
		}
	})
}
