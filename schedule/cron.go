package schedule

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/cronexpr"
)

// maxCronBytes is the longest cron expression.
const maxCronBytes = 1024

// nicknames are words that stand for an expression.
var nicknames = map[string]string{
	"@hourly":   "0 * * * *",
	"@daily":    "0 0 * * *",
	"@midnight": "0 0 * * *",
	"@weekly":   "0 0 * * 0",
	"@monthly":  "0 0 1 * *",
	"@yearly":   "0 0 1 1 *",
	"@annually": "0 0 1 1 *",
}

// field is one field of a cron expression.
type field struct {
	name        string
	first, last int
	number      func(name string) int // of a name such as "mon"; nil: it has no names
	takes       string                // for people
}

const hourField = 2

var cronFields = []field{
	{"second", 0, 59, nil, "0 to 59"},
	{"minute", 0, 59, nil, "0 to 59"},
	{"hour", 0, 23, nil, "0 to 23"},
	{"day of the month", 1, 31, nil, "1 to 31, L for the last day, 15W for the working day nearest to the 15th"},
	{"month", 1, 12, month, "1 to 12, jan to dec"},
	{"day of the week", 0, 6, weekday, "0 to 7, sun to sat, 5L for the last Friday of the month, 1#2 for the second Monday"},
}

func newClock(text string, zone *time.Location) (*clock, error) {
	if len(text) > maxCronBytes {
		return nil, fmt.Errorf("cron: the expression has %d bytes; at most %d are allowed", len(text), maxCronBytes)
	}
	fields := strings.Fields(text)
	if full, ok := nicknames[strings.ToLower(strings.Join(fields, " "))]; ok {
		fields = strings.Fields(full)
	}
	if strings.Contains(text, "TZ=") {
		return nil, fmt.Errorf("cron: %q contains a time zone; remove it, and set the zone of the schedule (--zone)", text)
	}
	switch len(fields) {
	case 5:
		fields = slices.Insert(fields, 0, "0")
	case 6:
	default:
		return nil, fmt.Errorf(`cron: %q has %d fields; write five (minute, hour, day of the month, month, day of the week), such as "0 2 * * *" for 02:00 each day, or six with seconds first`, text, len(fields))
	}
	for i := range cronFields {
		full, err := cronFields[i].expand(i, fields[i])
		if err != nil {
			return nil, fmt.Errorf("cron: %q: %w", text, err)
		}
		fields[i] = full
	}
	cron, err := parseFields(fields)
	if err != nil {
		return nil, fmt.Errorf("cron: %q: %w", text, err)
	}
	if cron.Next(epoch).IsZero() {
		return nil, fmt.Errorf(`cron: %q never happens, because no such day exists; write L for the last day of a month, such as "0 2 L * *"`, text)
	}
	everyHour, err := hasEveryHour(fields[hourField])
	if err != nil {
		return nil, fmt.Errorf("cron: %q: %w", text, err)
	}
	return &clock{cron: *cron, everyHour: everyHour, zone: zone}, nil
}

// hasEveryHour reports whether an hour field has all hours, in whatever way it is written.
func hasEveryHour(hours string) (bool, error) {
	if hours == "*" {
		return true, nil
	}
	cron, err := parseFields([]string{"0", "0", hours, "*", "*", "*"})
	if err != nil {
		return false, err
	}
	return cron.NextN(epoch, 24)[23].Equal(epoch.Add(24 * time.Hour)), nil
}

// parseFields parses six fields. The seventh field of cronexpr is the year.
func parseFields(fields []string) (*cronexpr.Expression, error) {
	return cronexpr.Parse(strings.Join(fields, " ") + " *")
}

// expand checks the field at position i, and turns its ranges into lists. cronexpr has ranges, too, but its
// 5-7 is without Sunday, and a range over the end, such as 22-2, is empty.
func (f *field) expand(i int, text string) (string, error) {
	entries := strings.Split(text, ",")
	for j, entry := range entries {
		if !f.accepts(i, entry) {
			return "", fmt.Errorf("the %s cannot be %q; write %s, a range such as 1-5, a step such as */5, or a list with commas", f.name, entry, f.takes)
		}
		if list := f.list(entry); list != "" {
			entries[j] = list
		}
	}
	return strings.Join(entries, ","), nil
}

// accepts reports whether an entry of the field is valid. cronexpr looks at it alone, because it ignores what
// follows after a star.
func (f *field) accepts(i int, entry string) bool {
	if n, err := strconv.ParseUint(entry, 10, 8); err == nil && len(entry) <= 2 && int(n) >= f.first && int(n) <= f.last || entry == "*" {
		return true // most entries
	}
	if entry == "" || strings.Contains(entry, "@") { // cronexpr replaces @daily anywhere
		return false
	}
	fields := []string{"*", "*", "*", "*", "*", "*"}
	fields[i] = entry
	_, err := parseFields(fields)
	return err == nil
}

// list returns the values of a range. It returns nothing for other entries.
func (f *field) list(entry string) string {
	span, stepText, stepped := strings.Cut(entry, "/")
	firstText, lastText, isRange := strings.Cut(span, "-")
	if !isRange {
		return ""
	}
	first, last, step := f.value(firstText), f.value(lastText), 1
	if stepped {
		step = f.value(stepText)
	}
	size := f.last - f.first + 1
	if last < first {
		last += size
	}
	var values []string
	for v := first; v <= last; v += step {
		values = append(values, strconv.Itoa((v-f.first)%size+f.first))
	}
	return strings.Join(values, ",")
}

// value returns a number, or what a name stands for. The text is valid.
func (f *field) value(text string) int {
	if n, err := strconv.Atoi(text); err == nil {
		return n
	}
	return f.number(text)
}

func month(name string) int {
	for m := time.January; m < time.December; m++ {
		if named(name, m.String()) {
			return int(m)
		}
	}
	return int(time.December)
}

func weekday(name string) int {
	for d := time.Sunday; d < time.Saturday; d++ {
		if named(name, d.String()) {
			return int(d)
		}
	}
	return int(time.Saturday)
}

// named reports whether text is the name or its first three letters.
func named(text, name string) bool {
	return strings.EqualFold(text, name) || strings.EqualFold(text, name[:3])
}
