package httpapi

import (
	"cmp"
	"maps"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/internal/tagfilter"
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
		if given := q.list(name); len(given) > 0 && len(parse.List(strings.Join(given, ","))) == 0 {
			q.refuse(name, "a value, or no such parameter")
		}
	}
}

func (q *query) flag(name string, otherwise bool) bool {
	set, err := parse.Bool(cmp.Or(q.text(name), strconv.FormatBool(otherwise)))
	if err != nil {
		q.refuse(name, "true or false")
	}
	return set
}

func (q *query) count(name string) int {
	n, err := parse.Int[int32](cmp.Or(q.text(name), "0"))
	if err != nil || n < 0 {
		q.refuse(name, "a whole number that is not negative")
		return 0
	}
	return int(n)
}

// maxWait is the longest that a request waits for the end of an instance.
const maxWait = 10 * time.Minute

// seconds returns a duration of at most [maxWait]. A number without a unit is seconds.
func (q *query) seconds(name string) time.Duration {
	text := strings.TrimSpace(cmp.Or(q.text(name), "0"))
	if d, err := parse.Duration(text); err == nil && d >= 0 {
		return min(d, maxWait)
	}
	s, err := strconv.ParseFloat(text, 64)
	if err != nil || s < 0 || math.IsNaN(s) {
		q.refuse(name, "a number of seconds, or a duration such as 2m")
		return 0
	}
	return time.Duration(min(s, maxWait.Seconds()) * float64(time.Second))
}

// lostPlus matches the space between a time of day and an offset. It was a + that nobody escaped.
var lostPlus = regexp.MustCompile(`(:\d\d(?:[.,]\d+)? *) (\d\d)`)

// time returns a time, which is zero only if there is none. Tools send the years 1 and 9999, so it moves
// times into the range that nanoseconds since 1970 can hold.
func (q *query) time(name string) time.Time {
	text := lostPlus.ReplaceAllString(q.text(name), "$1+$2")
	if text == "" {
		return time.Time{}
	}
	if strings.HasPrefix(text, "1-01-01T") { // how Python writes its first time on Linux
		text = "000" + text
	}
	t, err := parse.Time(text, time.UTC)
	if err != nil {
		q.err = cmp.Or(q.err, invalid("%s %v", name, err))
		return time.Time{}
	}
	return time.Unix(min(max(t.Unix(), 1), math.MaxInt64/int64(time.Second)-1), int64(t.Nanosecond())).UTC()
}

func (q *query) statuses(name string) (all []history.Status) {
	for _, word := range strings.Fields(strings.ReplaceAll(strings.Join(q.list(name), ","), ",", " ")) {
		if s, ok := statusNamed(word); !ok {
			q.refuse(name, "Pending, Running, Suspended, ContinuedAsNew, Completed, Failed, Canceled or Terminated, or the number of one")
		} else if !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	return all
}

// statusNamed reads the name of a status, or its number in Durable Functions, which is also ours.
func statusNamed(word string) (history.Status, bool) {
	if s, err := parse.Int[history.Status](word); err == nil {
		return s, s <= history.Suspended
	}
	if strings.EqualFold(word, history.ContinuedAsNew.String()) { // tools ask for it, although no instance has it
		return history.ContinuedAsNew, true
	}
	s, err := history.ParseStatus(word)
	return s, err == nil
}

// filter returns which instances a list or a purge is about.
func (q *query) filter() history.Filter {
	where, err := tagfilter.Parse(q.list("where")...)
	if err != nil {
		q.err = cmp.Or(q.err, invalid("where: %v", err))
	}
	if q.notEmpty("release"); len(q.list("release")) > 1 {
		q.refuse("release", "one name")
	}
	return history.Filter{
		Status: q.statuses("runtimeStatus"), IDPrefix: history.InstanceID(q.text("instanceIdPrefix")), Release: q.text("release"),
		Created: history.Period{From: q.time("createdTimeFrom"), To: q.time("createdTimeTo")}, Where: where,
	}
}
