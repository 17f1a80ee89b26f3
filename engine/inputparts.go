package engine

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
)

// parts is an input taken apart, so that it is still recognized when a release has added or removed a field. It has the
// hash of each text, number, truth value and length of a list, by the hash of its path. It leaves out what depends on
// the position of the step: the time of the clock, and IDs that were made for it.
type parts map[uint64]uint64

// wholePath is that of the one part of an input of which only a sum is known.
const wholePath = 1

func mix(a, b uint64) uint64 {
	h := (a*0x9e3779b97f4a7c15 ^ b) * 0xbf58476d1ce4e5b9
	return h ^ h>>31
}

// within reports whether other has all paths of p.
func (p parts) within(other parts) bool {
	for path := range p {
		if _, ok := other[path]; !ok {
			return false
		}
	}
	return true
}

// shared returns a and b without the fields that only one has, unless each has some of its own: those may be the keys of
// a map.
func shared(a, b parts) (parts, parts) {
	only := func(p, paths parts) parts {
		kept := make(parts, len(paths))
		for path := range paths {
			kept[path] = p[path]
		}
		return kept
	}
	switch {
	case a.within(b):
		return a, only(b, a)
	case b.within(a):
		return only(a, b), b
	}
	return a, b
}

// splitter takes one input apart.
type splitter struct {
	now     time.Time
	rewound clockTimes
	newIDs  []string
	// sparse leaves out zero values. A codec gives these to the fields that a payload lacks.
	sparse bool

	parts parts
	// undated is a hash of all values, without any time in them.
	undated uint64
}

// split takes JSON apart. Other bytes are one part.
func (s *splitter) split(input []byte) {
	s.parts = parts{}
	var v any
	d := json.NewDecoder(bytes.NewReader(input))
	if d.UseNumber(); len(input) > 0 && (!json.Valid(input) || d.Decode(&v) != nil) {
		v = string(input)
	}
	s.walk(0, v)
}

func (s *splitter) walk(path uint64, v any) {
	switch v := v.(type) {
	case map[string]any:
		for key, field := range v {
			s.walk(mix(path, xxhash.Sum64String(key)), field)
		}
	case []any:
		s.add(mix(path, 1), strconv.Itoa(len(v)), len(v) == 0)
		for i, item := range v {
			s.walk(mix(path, uint64(i)+2), item)
		}
	case string:
		s.add(path, v, v == "" || v == "0001-01-01T00:00:00Z")
	case json.Number:
		s.add(path, string(v), v == "0")
	case bool:
		s.add(path, strconv.FormatBool(v), !v)
	}
}

func (s *splitter) add(path uint64, text string, zero bool) {
	if zero && s.sparse {
		return
	}
	rest, ofClock := s.cutTimes(text)
	s.undated += mix(path, xxhash.Sum64String(rest))
	if !ofClock && !slices.ContainsFunc(s.newIDs, func(id string) bool { return strings.Contains(text, id) }) {
		s.parts[path] = xxhash.Sum64String(text)
	}
}

// likeTime finds a date with a time of day, or what may be a Unix time.
var likeTime = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:[\d:.]+(Z|[+-]\d\d:\d\d| [+-]\d{4} \S+( m=\S+)?)?|\d{9,}`)

// cutTimes returns a text without its times. ofClock says that one of them was that of the step, or whole hours from it.
func (s *splitter) cutTimes(text string) (rest string, ofClock bool) {
	if !hasDigits(text) {
		return text, false
	}
	rest = likeTime.ReplaceAllStringFunc(text, func(found string) string {
		t, ok := s.timeOf(found)
		if !ok {
			return found
		}
		since := t.Unix() - s.now.Unix()
		ofClock = ofClock || max(since, -since) <= 60 || since%3600 == 0 && !t.IsZero() || s.rewound.has(found)
		return ""
	})
	return rest, ofClock
}

// hasDigits reports whether a text has four digits in a row. That spares most texts the regular expression.
func hasDigits(text string) bool {
	run := 0
	for i := 0; i < len(text) && run < 4; i++ {
		if run++; text[i] < '0' || text[i] > '9' {
			run = 0
		}
	}
	return run == 4
}

// timeOf reads what likeTime has found. A number is a time only if that is within five years of the step.
func (s *splitter) timeOf(text string) (time.Time, bool) {
	if text[4] == '-' {
		t, _ := time.Parse(time.RFC3339Nano, text) // in another layout, it counts as a time that is not the clock's
		return t, true
	}
	n, err := strconv.ParseInt(text, 10, 64)
	for _, unit := range timeUnits {
		seconds := n / (1e9 / unit)
		if since := seconds - s.now.Unix(); err == nil && max(since, -since) < 5*365*24*3600 {
			return time.Unix(seconds, 0), true
		}
	}
	return time.Time{}, false
}
