package cron

import (
	"flag"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

var seed = flag.Uint64("cron.seed", 1, "of the random expressions")

var begin = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// randomTexts calls check with valid expressions.
func randomTexts(t *testing.T, n int, check func(r *rand.Rand, text string)) {
	r := rand.New(rand.NewPCG(*seed, 0))
	for range n {
		text := randomText(r)
		switch _, err := Parse(text); {
		case err == nil:
			check(r, text)
		case strings.Contains(err.Error(), "never happens"):
			if at := (naive{}).next(text)(begin, begin.AddDate(28, 0, 0)); !at.IsZero() {
				t.Fatalf("%v; but it does at %v", err, at)
			}
		default: // Parse may have replaced this error by one about another system
			if _, cause := parseSyntax(text); cause == nil || !strings.Contains(cause.Error(), "is ambiguous") {
				t.Fatal(err)
			}
		}
	}
}

// agree compares an expression with a naive system's reading of theirs, from random moments on.
func agree(t *testing.T, r *rand.Rand, ours string, system naive, theirs string) {
	t.Helper()
	x, err := Parse(ours)
	if err != nil {
		t.Fatalf("for %q: %v", theirs, err)
	}
	next := system.next(theirs)
	for range 4 {
		after := begin.Add(time.Duration(r.Int64N(int64(28 * 365 * 24 * time.Hour))))
		end := after.AddDate(1, 0, 0)
		for i := range 10 {
			got, want := x.Next(after), next(after, end)
			if want.IsZero() && !got.Before(end) {
				break
			}
			if !got.Equal(want) {
				t.Fatalf("%q for %q: after %v comes %v, want %v", ours, theirs, after, got, want)
			}
			if after = got; i > 1 { // go on with the next day
				after = got.Truncate(24 * time.Hour).Add(24*time.Hour - 1)
			}
			if got.IsZero() {
				break
			}
		}
	}
}

func TestAgreesWithNaive(t *testing.T) {
	randomTexts(t, dose.Of(400, dose.Hunt(2000, 10_000)), func(r *rand.Rand, text string) { agree(t, r, text, naive{}, text) })
}

func TestFirstTimes(t *testing.T) {
	for text, want := range map[string]string{ // 2026 begins with a Thursday
		"00 09 * * 05":     "Fri 01-02 09:00, Fri 01-09 09:00",
		"0 9 * * 01,06":    "Sat 01-03 09:00, Mon 01-05 09:00",
		"0 9 * * 05L":      "Fri 01-30 09:00, Fri 02-27 09:00",
		"0 9 * * 02#2":     "Tue 01-13 09:00, Tue 02-10 09:00",
		"0 9 * * 01/2":     "Fri 01-02 09:00, Mon 01-05 09:00",
		"0 9 * * 07":       "Sun 01-04 09:00, Sun 01-11 09:00",
		"*/60 * * * *":     "Thu 01-01 01:00, Thu 01-01 02:00",
		"*/60 5 9 * * *":   "Thu 01-01 09:05, Fri 01-02 09:05",
		"5/60 */24 * * *":  "Thu 01-01 00:05, Fri 01-02 00:05",
		"0 9 * * */7":      "Sun 01-04 09:00, Sun 01-11 09:00",
		"0 0 4 1-7 * 0":    "Thu 01-01 04:00, Fri 01-02 04:00",
		"0 9 13 * +fri":    "Fri 02-13 09:00, Fri 03-13 09:00",
		"0 9 31W * *":      "Fri 01-30 09:00, Tue 03-31 09:00",
		"0 9 1W aug,nov *": "Mon 08-03 09:00, Mon 11-02 09:00",
	} {
		x, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		const layout = "Mon 01-02 15:04"
		first := x.Next(begin)
		if got := first.Format(layout) + ", " + x.Next(first).Format(layout); got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

func TestErrorsNameTheFix(t *testing.T) {
	for text, want := range map[string]string{
		"*/90 * * * *":           "a step starts again after 60 values; for a longer interval, use --every",
		"0 */48 * * *":           "after 24 values",
		"0 0 1-7 * */7":          "write +sun if a day must match both fields",
		"0 0 * * +":              `the day of the week cannot be ""`,
		"0 0 * * 1,+2":           `cannot be "+2"`,
		"0 0 * * 1#6":            `cannot be "1#6"`,
		"0 0 L/2 * *":            `cannot be "L/2"`,
		"0 9, 17 * * *":          "has a space after a comma",
		"0 0 9 3 ? */7,sat":      "is ambiguous",
		"@every 5m":              "--every",
		"0 18 ? * MON-FRI *":     `as in AWS; for the same times, write "0 18 * * MON-FRI"`,
		"cron(0 10 * * ? *)":     `write "0 10 * * *"`,
		"0 15 10 ? * 6L *":       `as in Quartz; for the same times, write "0 15 10 * * friL"`,
		"0 15 10 * * ? 2027":     `write "0 15 10 * * *", and set the beginning and the end of the schedule`,
		"0 0 12 * * * *":         "has 7 fields",
		"0 8 ? * MON 2027-2030 ": "ends with years, as in AWS",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// FuzzParse compares each text with the naive implementation and with release 0.3, and checks its other spellings.
func FuzzParse(f *testing.F) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		f.Add(randomText(r))
	}
	f.Add("0 0 * APRİL-may mon-FRİ/2")
	f.Add("cron(0 18 ? * 2-6 *)")
	f.Fuzz(func(t *testing.T, text string) {
		r := rand.New(rand.NewPCG(1, 3))
		checkRelease03(t, r, text)
		if _, err := Parse(text); err == nil {
			agree(t, r, text, naive{}, text)
			checkDifferences(t, r, text)
		}
	})
}
