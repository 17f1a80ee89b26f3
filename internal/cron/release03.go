package cron

import (
	"strconv"
	"strings"
)

// Release 0.3 refuses a step above the last value of its field, such as */60, and misreads two kinds of entries:
//
//   - Outside of a range, a day of the week with a leading zero is Sunday.
//   - In a range, a name with the Turkish capital İ is the last value of its field.

// Portable returns an expression with the same meaning that release 0.3 reads rightly, unless it has a +. Most
// expressions stay as they are, also invalid ones.
func Portable(text string) string {
	return respell(text, func(f field, e entry) string {
		switch {
		case e.step > fields[f].last:
			return strconv.Itoa(e.first)
		case f.readsAsSunday(e):
			return e.text[1:]
		case strings.Contains(e.text, "İ"):
			return strings.ToLower(e.text)
		}
		return e.text
	})
}

// AsRelease03 returns an expression that means what release 0.3 takes the given one to mean.
func AsRelease03(text string) string {
	return respell(text, func(f field, e entry) string {
		if f.readsAsSunday(e) {
			return e.text[:1] + e.text[2:]
		}
		if e.form != span || !strings.Contains(e.text, "İ") {
			return e.text
		}
		body, step, stepped := strings.Cut(e.text, "/")
		ends := strings.Split(body, "-")
		for i := range ends {
			if strings.Contains(ends[i], "İ") {
				ends[i] = strconv.Itoa(fields[f].last)
			}
		}
		if stepped {
			return strings.Join(ends, "-") + "/" + step
		}
		return strings.Join(ends, "-")
	})
}

// Misread reports whether release 0.3 finds other times in an expression.
func Misread(text string) bool {
	old := AsRelease03(text)
	if old == text {
		return false
	}
	then, errThen := Parse(old)
	now, errNow := Parse(text)
	return errThen == nil && errNow == nil && !then.Equal(now)
}

func (f field) readsAsSunday(e entry) bool {
	return f == weekday && e.form != span && e.text[0] == '0' && e.first%7 != 0
}

// respell gives each entry another text.
func respell(text string, spell func(field, entry) string) string {
	s, err := parseSyntax(text)
	if err != nil {
		return text
	}
	changed := s.with(func(f field, e entry) entry {
		e.text = spell(f, e)
		return e
	})
	if words := changed.words(); words != s.words() {
		return s.join(words)
	}
	return text
}
