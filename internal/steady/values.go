package steady

import (
	"bytes"
	"math"
	"strconv"
	"time"
)

// Value is a part of a text that may come from the clock or from NewID.
type Value struct {
	From, To int
	Form     Form
	nanos    int64 // of a time
	number   int64
}

// Form says what a [Value] looks like.
type Form int

// The forms.
const (
	ID     Form = iota // a UUID of version 8
	Time               // a date with a time of day
	Number             // long enough for a Unix time
)

// Next returns the first value at or behind start. It is empty if there is none.
func Next(text []byte, start int) Value {
	const id, firstDash = "????????-????-8???-????-????????????", 8
	for at := skipPlain(text, start); at < len(text); at = skipPlain(text, at+1) {
		if from := at - firstDash; text[at] == '-' && from >= start && hasForm(text[from:], id) {
			return Value{From: from, To: from + len(id), Form: ID}
		}
		end := endOfDigits(text, at)
		if digits := end - at; digits == 4 {
			if t, size := cutTime(text[at:]); size > 0 {
				return Value{From: at, To: at + size, Form: Time, nanos: t.UnixNano()}
			}
		} else if digits >= 9 && digits <= 19 {
			if n, err := strconv.ParseInt(string(text[at:end]), 10, 64); err == nil {
				return Value{From: at, To: end, Form: Number, number: n}
			}
		}
		at = max(at, end-1)
	}
	return Value{}
}

// skipPlain skips some text without a value, and never stops between two digits. Each value has a dash, or nine digits in
// a row. So it looks only at each ninth byte before the next dash.
func skipPlain(text []byte, at int) int {
	const lookAhead = 256 // or a text without dashes would be searched to its end for each number
	end := min(at+lookAhead, len(text))
	if dash := bytes.IndexByte(text[at:end], '-'); dash >= 0 {
		end = at + dash
	}
	next := at + 8
	for next < end && text[next]-'0' > 9 {
		next += 9
	}
	for next = min(next, end); next > at && text[next-1]-'0' <= 9; {
		next--
	}
	return next
}

// cutTime reads a time as RFC 3339, [time.Time.String] and [time.DateTime] write it. size is 0 if the text begins with
// none, or with one that has no Unix time in nanoseconds.
func cutTime(text []byte) (t time.Time, size int) {
	if !hasForm(text, "0000-00-00?00:00:00") {
		return t, 0
	}
	layout := time.DateTime
	if size = len(layout); text[len(time.DateOnly)] == 'T' {
		layout = "2006-01-02T15:04:05"
	}
	if hasForm(text[size:], ".0") {
		size = endOfDigits(text, size+1)
	}
	for _, zone := range [...]struct{ form, layout string }{{"Z", "Z"}, {"+00:00", "-07:00"}, {"-00:00", "-07:00"}, {" ?0000 ", " -0700 "}} {
		if hasForm(text[size:], zone.form) {
			layout, size = layout+zone.layout, size+len(zone.form)
			break
		}
	}
	t, err := time.Parse(layout, string(text[:size]))
	if err != nil || t.Year() < 1970 || t.Year() > 2250 {
		return t, 0
	}
	return t, size
}

func endOfDigits(text []byte, at int) int {
	for at < len(text) && text[at]-'0' <= 9 {
		at++
	}
	return at
}

// hasForm reports whether a text begins with a form, in which 0 stands for any digit, and ? for any byte.
func hasForm(text []byte, form string) bool {
	for i := range len(form) {
		if i == len(text) || text[i] != form[i] && form[i] != '?' && (form[i] != '0' || text[i]-'0' > 9) {
			return false
		}
	}
	return true
}

// maxOffset is how far from the clock a number can be a Unix time.
const maxOffset = 400 * 24 * time.Hour

// TimeUnits are those of Unix times, in nanoseconds.
var TimeUnits = [...]int64{1, 1e3, 1e6, 1e9}

// TimeNear returns a time in nanoseconds. A number is one if it is at most maxOffset from now, in any unit.
func (v Value) TimeNear(now time.Time) (nanos int64, ok bool) {
	if v.Form == Time {
		return v.nanos, true
	}
	for _, unit := range TimeUnits {
		if v.number <= math.MaxInt64/unit && time.Unix(0, v.number*unit).Sub(now).Abs() <= maxOffset {
			return v.number * unit, true
		}
	}
	return 0, false
}
