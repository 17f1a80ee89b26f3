package limiters

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/memrows"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// limiterRows returns the rows of a limiter that was only declared, and of one with all fields.
func limiterRows() memrows.Store {
	s, plain, a := memrows.Store{}, Address(7, "default", "plain"), Address(7, "default", "provider")
	rates := history.Rates{Calls: history.Quota{Amount: 20, Window: time.Second}, Units: history.Quota{Amount: 400_000, Window: time.Minute}, Burst: 5}
	var l Limiter
	l.Declare(rates, at(1), at(2))
	Write(s, plain, l)
	lowered := l
	lowered.Declare(history.Rates{Calls: history.Quota{Amount: 1, Window: time.Second}}, at(2), at(3))
	Write(s, Address(7, "default", "lowered"), lowered)

	set := history.RateSettings{Calls: &history.Quota{Amount: 300, Window: time.Hour}, Units: &history.Quota{}, Burst: new(int64(2))}
	l.Change(nil, history.LimiterChange{Open: true}, at(3))
	l.Change(nil, history.LimiterChange{Set: set, Hold: true, Reason: "maintenance"}, at(4))
	var busy, changed Key
	busy.UseSlots(rates, at(5), 3)
	busy.Count(rates, at(5), at(5), 3, 70000)
	busy.Count(rates, at(5.5), at(7.5), 1, 300)
	l.Close(&busy, history.Hold{Until: at(36), Instance: "run-9", Reason: "status 429"})
	l.Change(&changed, history.LimiterChange{Set: set}, at(8))
	Write(s, a, l)
	WriteKey(s, a, "", busy)
	WriteKey(s, a, "acme", changed)
	return s
}

// TestGoldenLimiters fixes the stored form of the rows of limiters.
func TestGoldenLimiters(t *testing.T) {
	s := limiterRows()
	datadriven.RunTest(t, "testdata/limiters.golden.txt", func(*testing.T, *datadriven.TestData) (text string) {
		for _, key := range slices.Sorted(maps.Keys(s)) {
			describe := Describe
			if rows.TableOf(key) == rows.TableLimiterKeys {
				describe = DescribeKey
			}
			line, err := describe([]byte(key), s[key])
			if err != nil {
				t.Error(err)
			}
			text += fmt.Sprintf("%x\n%x\n%s\n", key, s[key], line)
		}
		return text
	})
}

func FuzzLimiterRows(f *testing.F) {
	for _, value := range limiterRows() {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s, a := memrows.Store{}, Address(7, "default", "provider")
		if l, err := decodeLimiter(data); err == nil {
			Write(s, a, l)
			if again, err := Read(s, a); err != nil || !reflect.DeepEqual(l, again) {
				t.Errorf("%+v reads back as %+v, %v", l, again, err)
			}
		}
		if k, err := decodeLimiterKey(data); err == nil {
			WriteKey(s, a, "acme", k)
			if again, _, err := ReadKey(s, a, "acme"); err != nil || !reflect.DeepEqual(k, again) {
				t.Errorf("%+v reads back as %+v, %v", k, again, err)
			}
		}
	})
}

func at(seconds float64) time.Time {
	return time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(seconds * float64(time.Second)))
}
