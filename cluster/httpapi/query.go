package httpapi

import (
	"cmp"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
)

// query has the query parameters of a request. The case of their names does not matter, and an empty
// value is none. Read all values first, and then check err.
type query struct {
	values url.Values // by names in lower case
	err    error      // about the first bad value
}

func parseQuery(raw string) (*query, error) {
	values, err := url.ParseQuery(raw)
	if err != nil { // its text may have a part of a token
		return nil, invalid("the query is malformed; write %% as %%25 and ; as %%3B")
	}
	q := &query{values: url.Values{}}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !utf8.ValidString(strings.Join(values[name], " ")) { // gRPC could not return such a text
			return nil, invalid("the query is not UTF-8")
		}
		lower := strings.ToLower(name)
		q.values[lower] = append(q.values[lower], values[name]...)
	}
	return q, nil
}

func (q *query) list(name string) []string { return q.values[strings.ToLower(name)] }

func (q *query) text(name string) string { return cmp.Or(q.list(name)...) }

func (q *query) refuse(name, want string) {
	q.err = cmp.Or(q.err, invalid("%s is %q; want %s", name, strings.Join(q.list(name), ","), want))
}

// only refuses all other parameters. The error does not name them, because one may be a part of a token.
func (q *query) only(names ...string) {
	for given := range q.values {
		if !slices.ContainsFunc(names, func(name string) bool { return strings.ToLower(name) == given }) {
			q.err = cmp.Or(q.err, invalid("a parameter is unknown; want only %s", strings.Join(names, ", ")))
			return
		}
	}
}

// notEmpty refuses parameters that are there without a value, perhaps from a variable that is not set.
func (q *query) notEmpty(names ...string) {
	for _, name := range names {
		if given := q.list(name); len(given) > 0 && strings.Trim(strings.Join(given, ""), ", \t\r\n") == "" {
			q.refuse(name, "a value, or no such parameter")
		}
	}
}

func (q *query) flag(name string, otherwise bool) bool {
	set, err := strconv.ParseBool(cmp.Or(q.text(name), strconv.FormatBool(otherwise)))
	if err != nil {
		q.refuse(name, "true or false")
	}
	return set
}

func (q *query) count(name string) int {
	n, err := strconv.ParseUint(cmp.Or(q.text(name), "0"), 10, 31)
	if err != nil {
		q.refuse(name, "a whole number that is not negative")
	}
	return int(n)
}

// maxWait is the longest that a request waits for the end of an instance.
const maxWait = 10 * time.Minute

// seconds returns a duration of at most [maxWait].
func (q *query) seconds(name string) time.Duration {
	s, err := strconv.ParseFloat(cmp.Or(q.text(name), "0"), 64)
	if err != nil || s < 0 || math.IsNaN(s) {
		q.refuse(name, "a number of seconds")
		return 0
	}
	return time.Duration(min(s, maxWait.Seconds()) * float64(time.Second))
}

var timeLayouts = []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05", "2006-01-02T15:04Z07:00", "2006-01-02T15:04", time.DateOnly}

// time returns a time, which is zero only if there is none. Tools send the years 1 and 9999, so it moves
// times into the range that nanoseconds since 1970 can hold.
func (q *query) time(name string) time.Time {
	text := strings.ReplaceAll(q.text(name), " ", "+") // the + of a zone is often not escaped
	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, text); err == nil {
			return time.Unix(min(max(t.Unix(), 1), math.MaxInt64/int64(time.Second)-1), int64(t.Nanosecond())).UTC()
		}
	}
	if text != "" {
		q.refuse(name, "a time such as 2026-03-01T12:00:00Z")
	}
	return time.Time{}
}

func (q *query) statuses(name string) (all []history.Status) {
	for _, word := range strings.Fields(strings.ReplaceAll(strings.Join(q.list(name), ","), ",", " ")) {
		s := history.Running
		for s <= history.Suspended && !strings.EqualFold(word, s.String()) {
			s++
		}
		if s > history.Suspended {
			q.refuse(name, "Pending, Running, Suspended, ContinuedAsNew, Completed, Failed, Canceled or Terminated")
		} else if !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	return all
}

// filter returns which instances a list or a purge is about.
func (q *query) filter() history.Filter {
	return history.Filter{
		Status: q.statuses("runtimeStatus"), IDPrefix: history.InstanceID(q.text("instanceIdPrefix")),
		Created: history.Period{From: q.time("createdTimeFrom"), To: q.time("createdTimeTo")},
	}
}
