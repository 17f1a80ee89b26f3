package control

import (
	"testing"
	"time"
)

func TestAgreedClock(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		ahead  []time.Duration
		nodes  int
		median time.Duration
		agreed bool
	}{
		"two clocks":                   {[]time.Duration{0, 5 * s}, 3, 0, false},
		"all right":                    {[]time.Duration{0, s / 2, -s / 2}, 3, 0, true},
		"own is wrong":                 {[]time.Duration{0, 60 * s, 60*s + s/10}, 3, 60 * s, true},
		"another is wrong":             {[]time.Duration{0, s / 10, -3600 * s}, 3, 0, true},
		"all differ":                   {[]time.Duration{0, 60 * s, -60 * s}, 3, 0, false},
		"three of five, two wrong":     {[]time.Duration{0, 60 * s, 60 * s}, 5, 60 * s, false},
		"four of five, one wrong":      {[]time.Duration{0, 60 * s, 60 * s, 60 * s}, 5, 60 * s, true},
		"two against two":              {[]time.Duration{0, 0, 60 * s, 60 * s}, 4, 60 * s, false},
		"three of five agree":          {[]time.Duration{0, 0, 0, 60 * s, -60 * s}, 5, 0, true},
		"nodes that left the layout":   {[]time.Duration{0, 0, 60 * s, -60 * s}, 3, 0, false},
		"drifted apart, still in line": {[]time.Duration{0, 9 * s / 10, 18 * s / 10}, 3, 9 * s / 10, true},
	} {
		median, agreed := agreedClock(c.ahead, c.nodes)
		if agreed != c.agreed || agreed && median != c.median {
			t.Errorf("%s: %v, %v; want %v, %v", name, median, agreed, c.median, c.agreed)
		}
	}
}
