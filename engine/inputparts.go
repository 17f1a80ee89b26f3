package engine

import (
	"bytes"
	"encoding/json"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"
)

// parts is an input taken apart, so that it is still recognized when a release has added or removed a field. It has the
// hash of each text, number, truth value and length of a list, by the hash of its path. Each counts in its steady form.
type parts map[uint64]uint64

// An input that a replay does not have is known by two parts: the sum of its bytes, and the key of its step, which is a sum
// of it without any times.
const (
	wholePath = iota + 1
	keyPath
)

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
	origins *origins
	now     time.Time
	// sparse leaves out zero values. A codec gives these to the fields that a payload lacks.
	sparse bool

	parts parts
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
	if !zero || !s.sparse {
		s.parts[path] = xxhash.Sum64(s.origins.forReplay([]byte(text), s.now))
	}
}
