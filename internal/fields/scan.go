package fields

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"
)

// Findings are the differences between JSON and the type into which it was decoded.
type Findings struct {
	// MayDrop is set unless the type has a place for each field. [RoundTrip.Loss] then tells more.
	MayDrop bool
	// Unknown is the first field that the type lacks, in an object that lacks the type's field Missing.
	// That is what a renaming or a typo looks like.
	Unknown, Missing string
	// BadText is set if a string was not UTF-8, so that it has other characters now.
	BadText bool
}

// Scan compares JSON that has been decoded without an error with the type. It builds no values.
func (p *Plan) Scan(data []byte) Findings {
	s := scanner{rest: data}
	s.value(p, nil)
	return s.Findings
}

type scanner struct {
	Findings
	rest []byte
}

// peek skips space and separators, and returns the next byte. At the end, that closes whatever is open.
func (s *scanner) peek() byte {
	for i, c := range s.rest {
		if c > ' ' && c != ',' && c != ':' {
			s.rest = s.rest[i:]
			return c
		}
	}
	s.rest = nil
	return '}'
}

// more reports whether the object or the list has another part. If not, it skips its end.
func (s *scanner) more() bool {
	if c := s.peek(); c != '}' && c != ']' {
		return true
	}
	s.rest = s.rest[min(1, len(s.rest)):]
	return false
}

// text skips a string, and returns it with its quotes.
func (s *scanner) text() (quoted []byte) {
	end := 1
	for escaped := true; escaped; end++ {
		next := bytes.IndexByte(s.rest[end:], '"')
		if next < 0 {
			end = len(s.rest)
			break
		}
		end, escaped = end+next, false
		for i := end - 1; i > 0 && s.rest[i] == '\\'; i-- {
			escaped = !escaped
		}
	}
	quoted, s.rest = s.rest[:end], s.rest[end:]
	return quoted
}

// value skips a value. p is nil if nothing in it matters. ignored is from the structs around it.
func (s *scanner) value(p *Plan, ignored []string) {
	for p != nil && p.is == 0 && p.t.Kind() == reflect.Pointer && p.elem != p {
		p = p.elem
	}
	first := s.peek()
	if p != nil && (p.is&isOwn != 0 || p.is == isAny && p.t.NumMethod() > 0) { // the latter is a oneof
		s.MayDrop, p = s.MayDrop || (first == '{' || first == '[') && p.t != reflect.TypeFor[json.RawMessage](), nil
	}
	switch {
	case first == '"':
		s.noteText(p, s.text())
	case first == '{' && p != nil && p.t.Kind() == reflect.Struct:
		s.object(p, ignored)
	case first == '{', first == '[':
		part := p // the parts of an any are such
		if p != nil && p.is != isAny {
			part, s.MayDrop = p.elem, s.MayDrop || p.t.Kind() == reflect.Array
		}
		for s.rest = s.rest[1:]; s.more(); s.value(part, ignored) {
			if first == '{' {
				s.noteText(p, s.text())
			}
		}
	default:
		end := 0
		for end < len(s.rest) && (end == 0 || s.rest[end] != ',' && s.rest[end] != '}' && s.rest[end] != ']') {
			end++
		}
		s.rest = s.rest[end:]
	}
}

func (s *scanner) noteText(p *Plan, text []byte) {
	s.BadText = s.BadText || p != nil && !utf8.Valid(text)
}

func (s *scanner) object(p *Plan, ignored []string) {
	if len(p.ignored) > 0 {
		ignored = slices.Concat(ignored, p.ignored)
	}
	var room [32]bool
	seen, unknown := append(room[:0], make([]bool, len(p.members))...), ""
	for s.rest = s.rest[1:]; s.more(); {
		name := nameIn(s.text())
		i, known := p.byName[string(name)]
		if !known {
			i = slices.IndexFunc(p.members, func(m member) bool { return !m.lost && strings.EqualFold(m.name, string(name)) })
		}
		if i >= 0 {
			seen[i] = true
			s.value(p.members[i].plan, ignored)
			continue
		}
		if s.MayDrop = true; unknown == "" && s.peek() != 'n' && !ignores(ignored, string(name)) { // null says nothing
			unknown = string(name)
		}
		s.value(nil, nil)
	}
	for i := 0; i < len(seen) && unknown != "" && s.Unknown == ""; i++ {
		if m := p.members[i]; !seen[i] && !m.lost && !m.optional {
			s.Unknown, s.Missing = unknown, m.name
		}
	}
}

func nameIn(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return bytes.Trim(quoted, `"`)
	}
	var name string
	_ = json.Unmarshal(quoted, &name) // it has been decoded before
	return []byte(name)
}

func ignores(ignored []string, name string) bool {
	return slices.ContainsFunc(ignored, func(one string) bool { return one == "*" || strings.EqualFold(one, name) })
}
