package fields

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/reprise-run/reprise/internal/jsonrules"
)

// Findings are the differences between JSON and the type into which it was decoded.
type Findings struct {
	// MayDrop is set unless the type has a place for each field. [RoundTrip.Loss] then tells more.
	MayDrop bool
	// Unknown is the first field that the type lacks, in an object that lacks the type's field Missing.
	// That is what a renaming or a typo looks like.
	Unknown, Missing string
	// Stray is the first field of an object of which no field reaches its struct.
	Stray string
	// Gap says where decoding has made up a zero, or has cut a list.
	Gap string
	// BadText is set if a string was not UTF-8, so that it has other characters now.
	BadText bool
}

// Scan compares JSON that has been decoded without an error with the type. It builds no values.
func (p *Plan) Scan(data []byte) Findings {
	s := scanner{rest: data}
	s.value(p, nil)
	return s.Findings
}

// MissingBeside returns a field of the type that the JSON lacks where it has an unknown one, or "". It prefers one
// that is not optional.
func (p *Plan) MissingBeside(data []byte, unknown string) string {
	s := scanner{rest: data, asked: unknown}
	s.value(p, nil)
	return s.answer
}

// Renaming returns the first field that the type lacks and whose value is not empty, in an object that lacks the type's
// field missing. Unlike in [Findings], that may be an optional one.
func (p *Plan) Renaming(data []byte) (unknown, missing string) {
	s := scanner{rest: data, ofOptional: true}
	s.value(p, nil)
	return s.Unknown, s.Missing
}

// MissingInEmpty returns a field of the type that is not optional, if the JSON is an empty object. Otherwise it returns "".
func (p *Plan) MissingInEmpty(data []byte) (required string) {
	s := scanner{rest: data}
	if p = p.pointee(); p.t.Kind() == reflect.Struct && p.is&isOwn == 0 && s.peek() == '{' {
		if s.rest = s.rest[1:]; !s.more() {
			required, _ = p.unseen(make([]bool, len(p.members)))
		}
	}
	return required
}

// pointee returns the plan behind all plain pointers. p may be nil.
func (p *Plan) pointee() *Plan {
	for p != nil && p.is == 0 && p.t.Kind() == reflect.Pointer && p.elem != p {
		p = p.elem
	}
	return p
}

type scanner struct {
	Findings
	rest          []byte
	asked, answer string // of [Plan.MissingBeside]
	ofOptional    bool   // for [Plan.Renaming]
}

func (s *scanner) noteGap(format string, args ...any) {
	if s.Gap == "" {
		s.Gap = fmt.Sprintf(format, args...)
	}
}

// takesNull reports whether null may stand for a value of the type. Otherwise encoding/json just leaves it zero.
func (p *Plan) takesNull() bool {
	if canBeNil(p.t.Kind()) {
		return true
	}
	pointer := reflect.PointerTo(p.t)
	return p.t.Size() == 0 || p.is&isOwn != 0 && (jsonrules.EncodesJSON(pointer) || jsonrules.DecodesJSON(pointer))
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
	p = p.pointee()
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
		items := 0
		for s.rest = s.rest[1:]; s.more(); s.value(part, ignored) {
			if items++; first == '{' {
				s.noteText(p, s.text())
			}
			if part != nil && s.peek() == 'n' && !part.takesNull() {
				s.noteGap("an item is null; use a pointer if it may be")
			}
		}
		if p != nil && p.t.Kind() == reflect.Array && items != p.t.Len() {
			s.noteGap("a list has %d items instead of %d", items, p.t.Len())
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
	s.rest = s.rest[1:]
	reached, asked, null := s.peek() == '}', false, "" // an empty object only lacks fields
	hasValue := false
	for s.more() {
		name := nameIn(s.text())
		i, known := p.byName[string(name)]
		if !known {
			i = slices.IndexFunc(p.members, func(m member) bool { return !m.lost && strings.EqualFold(m.name, string(name)) })
		}
		if i >= 0 {
			m := &p.members[i]
			if isNull := s.peek() == 'n'; !isNull || m.plan.takesNull() {
				seen[i], reached, hasValue = true, true, hasValue || !isNull
			} else if !m.optional { // for the others, null is like no field
				seen[i], null = true, m.name
			}
			s.value(m.plan, ignored)
			continue
		}
		asked = asked || s.asked != "" && s.asked == string(name)
		if isListed(ignored, string(name)) { // an earlier form of the struct had it
			reached, hasValue = true, hasValue || s.peek() != 'n'
		}
		first, from := s.peek(), s.rest
		s.value(nil, nil)
		if s.MayDrop = true; unknown == "" && first != 'n' && !ignores(ignored, string(name)) && // null says nothing
			(!s.ofOptional || !hasRest(p.t) && !isEmptyJSON(from[:len(from)-len(s.rest)])) {
			unknown = string(name)
		}
	}
	if null != "" && !hasValue { // nulls that fit do not excuse one that does not
		reached = false
	}
	if reached && unknown == "" && !asked {
		return
	}
	required, optional := p.unseen(seen)
	if asked {
		s.answer = cmp.Or(s.answer, required, optional)
	}
	if s.ofOptional {
		required = cmp.Or(required, optional)
	}
	if unknown != "" && required != "" && s.Unknown == "" {
		s.Unknown, s.Missing = unknown, required
	}
	switch {
	case reached:
	case unknown != "" && cmp.Or(required, optional) != "":
		s.Stray = cmp.Or(s.Stray, unknown)
	case null != "":
		s.noteGap("the field %q is null, and no other has a value; use a pointer or omitzero if it may be", null)
	case required != "":
		s.noteGap("an object has no field of its type, such as %q; use omitzero if that may be missing", required)
	}
}

// unseen returns the first members of each sort that an object lacks.
func (p *Plan) unseen(seen []bool) (required, optional string) {
	for i, m := range p.members {
		switch {
		case seen[i] || m.lost:
		case m.optional:
			optional = cmp.Or(optional, m.name)
		default:
			required = cmp.Or(required, m.name)
		}
	}
	return required, optional
}

func isEmptyJSON(data []byte) bool {
	var v any
	return json.Unmarshal(data, &v) == nil && !NonEmpty.counts(v)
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
	return slices.Contains(ignored, "*") || isListed(ignored, name)
}

func isListed(names []string, name string) bool {
	return slices.ContainsFunc(names, func(one string) bool { return strings.EqualFold(one, name) })
}
