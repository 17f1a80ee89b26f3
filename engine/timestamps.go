package engine

import (
	"math"
	"slices"
)

// A step that a restored cluster repeats has later times in its input, so its key leaves them out. That holds for all
// timestamps in the form of RFC 3339, because a deadline is no time that the clock has had. Midnight stays, because it
// names a day. A number may as well be that of an invoice, so it counts only if the code has read it from the clock.

// nextTimestamp returns where the first timestamp of an input begins and ends. Both are its length if there is none.
// clock has the times that the code has read, in nanoseconds and in order.
func nextTimestamp(input []byte, clock []int64) (from, to int) {
	for ; from < len(input); from = max(to, from+1) {
		to = endOfDigits(input, from)
		if to-from == 4 {
			if size := sizeOfTimestamp(input[from:]); size > 0 {
				return from, from + size
			}
		} else if to-from >= 9 && isReading(input[from:to], clock) {
			return from, to
		}
	}
	return len(input), len(input)
}

func endOfDigits(text []byte, at int) int {
	for at < len(text) && text[at]-'0' <= 9 {
		at++
	}
	return at
}

// sizeOfTimestamp returns the size of the timestamp with which a text begins; 0 if there is none, or if it is midnight.
func sizeOfTimestamp(text []byte) int {
	const form, date = "0000-00-00T00:00:00", "0000-00-00T"
	if !hasForm(text, form) {
		return 0
	}
	end := len(form)
	if hasForm(text[end:], ".0") {
		end = endOfDigits(text, end+1)
	}
	if !slices.ContainsFunc(text[len(date):end], func(c byte) bool { return c >= '1' && c <= '9' }) {
		return 0
	}
	for _, zone := range [...]string{"Z", "+00:00", "-00:00"} {
		if hasForm(text[end:], zone) {
			return end + len(zone)
		}
	}
	return 0
}

// hasForm reports whether a text begins with a form, in which 0 stands for any digit.
func hasForm(text []byte, form string) bool {
	for i := range len(form) {
		if i == len(text) || text[i] != form[i] && (form[i] != '0' || text[i]-'0' > 9) {
			return false
		}
	}
	return true
}

// isReading reports whether digits are a time of the clock as a Unix time, in any of the timeUnits.
func isReading(digits []byte, clock []int64) bool {
	if len(clock) == 0 || len(digits) > 19 {
		return false
	}
	var n uint64
	for _, c := range digits {
		n = 10*n + uint64(c-'0')
	}
	for _, unit := range timeUnits {
		if n > uint64(math.MaxInt64/unit) {
			break
		}
		if i, _ := slices.BinarySearch(clock, int64(n)*unit); i < len(clock) && clock[i]/unit == int64(n) {
			return true
		}
	}
	return false
}
