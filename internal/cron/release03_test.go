package cron

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/cronexpr"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// parse03 reads an expression as release 0.3 does: it turns ranges into lists, and leaves the rest to cronexpr.
// Nil: it refuses the text.
func parse03(text string) *cronexpr.Expression {
	words := strings.Fields(text)
	if full, ok := nicknames[strings.ToLower(strings.Join(words, " "))]; ok {
		words = strings.Fields(full)
	}
	if len(words) == 5 {
		words = append([]string{"0"}, words...)
	}
	if len(words) != 6 || len(text) > maxBytes {
		return nil
	}
	for f := range fieldCount {
		entries := strings.Split(words[f], ",")
		for i, e := range entries {
			alone := strings.Fields("* * * * * * *")
			alone[f] = e
			if _, err := cronexpr.Parse(strings.Join(alone, " ")); err != nil || e == "" || strings.Contains(e, "@") {
				return nil
			}
			entries[i] = list03(f, e)
		}
		words[f] = strings.Join(entries, ",")
	}
	x, err := cronexpr.Parse(strings.Join(words, " ") + " *")
	if err != nil || x.Next(time.Unix(0, 0).UTC()).IsZero() {
		return nil
	}
	return x
}

func list03(f field, e string) string {
	body, step, _ := strings.Cut(e, "/")
	from, to, isRange := strings.Cut(body, "-")
	if !isRange {
		return e
	}
	value := func(text string) int {
		if n, err := strconv.Atoi(text); err == nil {
			return n
		}
		for i, name := range fields[f].names {
			if strings.EqualFold(text, name) || strings.EqualFold(text, name[:3]) {
				return fields[f].first + i
			}
		}
		return fields[f].last
	}
	first, last, by := value(from), value(to), 1
	if step != "" {
		by = value(step)
	}
	if last < first {
		last += f.size()
	}
	var values []string
	for v := first; v <= last; v += by {
		values = append(values, strconv.Itoa((v-fields[f].first)%f.size()+fields[f].first))
	}
	return strings.Join(values, ",")
}

// checkRelease03 checks that we know what 0.3 makes of a text, and that 0.3 reads rightly what we store.
func checkRelease03(t *testing.T, r *rand.Rand, text string) {
	t.Helper()
	same := func(old *cronexpr.Expression, ours string) {
		t.Helper()
		x, err := Parse(ours)
		if err != nil || old == nil {
			t.Fatalf("%q as %q: %v; release 0.3 accepts it: %v", text, ours, err, old != nil)
		}
		for range 20 {
			after := begin.Add(time.Duration(r.Int64N(int64(80 * 365 * 24 * time.Hour))))
			if got, want := x.Next(after), old.Next(after); !got.Equal(want) {
				t.Fatalf("%q as %q: after %v comes %v, and in release 0.3 %v", text, ours, after, got, want)
			}
		}
	}
	if old := parse03(text); old != nil {
		same(old, AsRelease03(text))
	}
	if _, err := Parse(text); err == nil && !strings.Contains(text, "+") {
		stored := Portable(text)
		same(parse03(stored), text)
		if Portable(stored) != stored || AsRelease03(stored) != stored {
			t.Fatalf("%q is stored as %q, which is spelled anew", text, stored)
		}
	}
}

func TestRelease03(t *testing.T) {
	randomTexts(t, dose.Of(300, dose.Hunt(2000, 10_000)), func(r *rand.Rand, text string) { checkRelease03(t, r, text) })
}

func TestSpellingsForRelease03(t *testing.T) {
	for _, c := range []struct {
		text, portable string
		misread        bool
	}{
		{"00 09 * * 05", "00 09 * * 5", true},
		{"0 9 * * 05L,01#2,03/2", "0 9 * * 5L,1#2,3/2", true},
		{"0 9 * * MON-FRİ", "0 9 * * mon-fri", true},
		{"0 9 * * 0,5,05", "0 9 * * 0,5,5", false},
		{"*/60 */24 * * */7", "0 0 * * 0", false},
		{"00  09 01 02 01-05,07,00", "00  09 01 02 01-05,07,00", false},
		{"0 0 */31 */12 *", "0 0 */31 */12 *", false},
		{"@weekly", "@weekly", false},
	} {
		if got := Portable(c.text); got != c.portable || Misread(c.text) != c.misread {
			t.Errorf("%q is stored as %q, want %q; misread: %v", c.text, got, c.portable, Misread(c.text))
		}
	}
}
