package fields

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// The errors of [Plan.Lost].
var (
	ErrLostField = errors.New("JSON would leave it out")
	ErrBadText   = errors.New("a text is not UTF-8, so JSON would change it: convert it, or use []byte")
)

// Lost returns what JSON has lost of a value that it has encoded, or nil. Texts are only read if texts is set.
func (p *Plan) Lost(v reflect.Value, texts bool) error {
	if !texts && p.has&(isLossy|isAny) == 0 || p.is&isOwn != 0 && p.is&isLossy == 0 {
		return nil
	}
	switch v.Kind() {
	case reflect.String:
		if texts && !utf8.ValidString(v.String()) {
			return ErrBadText
		}
	case reflect.Interface:
		if !v.IsNil() {
			return PlanOf(v.Elem().Type()).Lost(v.Elem(), texts)
		}
	case reflect.Pointer:
		if !v.IsNil() {
			return p.elem.Lost(v.Elem(), texts)
		}
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && p.elem.t.Kind() != reflect.Uint8; i++ {
			if err := p.elem.Lost(v.Index(i), texts); err != nil {
				return err
			}
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); {
			if texts && p.t.Key().Kind() == reflect.String && !utf8.ValidString(it.Key().String()) {
				return ErrBadText
			} else if err := p.elem.Lost(it.Value(), texts); err != nil {
				return err
			}
		}
	case reflect.Struct:
		return p.lostMember(v, texts)
	}
	return nil
}

func (p *Plan) lostMember(v reflect.Value, texts bool) error {
	for _, m := range p.members {
		switch part, err := v.FieldByIndexErr(m.index); {
		case err != nil: // an embedded pointer is nil
		case m.lost && !part.IsZero():
			return fmt.Errorf("the field %s of %v has a value, but %w: export it under a name of its own, or give it the tag `json:\"-\"`", m.name, p.t, ErrLostField)
		case !m.lost && p.is&isOwn == 0:
			if err := m.plan.Lost(part, texts); err != nil {
				return err
			}
		}
	}
	return nil
}

// MayLack reports whether a decoded value has a field that is zero and not optional. Only such a one can be missing in
// its payload. It reports false if a part of the type decodes itself.
func (p *Plan) MayLack(v reflect.Value) bool {
	return p.hasZero(v, func(m member) bool { return !m.optional })
}

// MayLackOptional is [Plan.MayLack] for the fields that are optional.
func (p *Plan) MayLackOptional(v reflect.Value) bool {
	return p.hasZero(v, func(m member) bool { return m.optional })
}

// Omits is [Plan.MayLack] for the fields that an encoding leaves out if they are zero.
func (p *Plan) Omits(v reflect.Value) bool {
	return p.hasZero(v, func(m member) bool { return m.omitEmpty || m.omitZero })
}

func (p *Plan) hasZero(v reflect.Value, counts func(member) bool) bool {
	switch {
	case p.has&isOwn != 0 || !In(p.t):
	case v.Kind() == reflect.Pointer:
		return !v.IsNil() && p.elem.hasZero(v.Elem(), counts)
	case v.Kind() == reflect.Struct:
		return slices.ContainsFunc(p.members, func(m member) bool {
			part, err := v.FieldByIndexErr(m.index)
			return err == nil && !m.lost && (counts(m) && part.IsZero() || m.plan.hasZero(part, counts))
		})
	default:
		for _, part := range v.Seq2() {
			if p.elem.hasZero(part, counts) {
				return true
			}
		}
	}
	return false
}

// MayBeInexact reports whether [Plan.MakeExact] may change a value of the type.
func (p *Plan) MayBeInexact() bool { return p.has&(isTime|isAny) != 0 }

// MakeExact repairs a value that encoding/json has decoded from data. A number in an any becomes a [json.Number] if a
// float64 would have other digits. A time gets its fixed offset in place of the host's zone.
func (p *Plan) MakeExact(v reflect.Value, data []byte) {
	repairs := isTime
	if p.has&isAny != 0 && hasLongNumber(data) {
		again, d := reflect.New(p.t), json.NewDecoder(bytes.NewReader(data))
		if d.UseNumber(); d.Decode(again.Interface()) == nil { // it fails for a oneof
			v.Set(again.Elem())
			repairs |= isAny
		}
	}
	p.repair(v, repairs)
}

func (p *Plan) repair(v reflect.Value, repairs trait) {
	switch kind := v.Kind(); {
	case p.has&repairs == 0:
	case kind == reflect.Struct && p.is != isTime:
		for _, m := range p.members {
			if part, err := v.FieldByIndexErr(m.index); err == nil && !m.lost && (p.is&isOwn == 0 || m.plan.is == isTime) { // methods may make cycles
				m.plan.repair(part, repairs)
			}
		}
	case !v.CanSet(), p.is&isOwn != 0:
	case p.is == isTime:
		if t := v.Addr().Interface().(*time.Time); t.Location() == time.Local {
			_, offset := t.Zone()
			*t = t.In(time.FixedZone("", offset))
		}
	case v.IsZero():
	case kind == reflect.Interface:
		v.Set(reflect.ValueOf(withFloats(v.Interface())))
	case kind == reflect.Pointer:
		p.elem.repair(v.Elem(), repairs)
	case kind == reflect.Map:
		part := reflect.New(p.elem.t).Elem()
		for it := v.MapRange(); it.Next(); {
			part.SetIterValue(it)
			p.elem.repair(part, repairs)
			v.SetMapIndex(it.Key(), part)
		}
	default:
		for i := range v.Len() {
			p.elem.repair(v.Index(i), repairs)
		}
	}
}

// withFloats replaces each number that a float64 keeps.
func withFloats(v any) any {
	switch v := v.(type) {
	case json.Number:
		if f, err := v.Float64(); err == nil && digitsOf(string(v)) == digitsOf(strconv.FormatFloat(f, 'e', -1, 64)) {
			return f
		}
	case []any:
		for i, item := range v {
			v[i] = withFloats(item)
		}
	case map[string]any:
		for name, item := range v {
			v[name] = withFloats(item)
		}
	}
	return v
}

// digitsOf returns the significant digits of a number.
func digitsOf(number string) string {
	digits, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(digits, ".", "", 1), "-0")
}

// hasLongNumber reports whether data may have a number with more digits than each float64 keeps.
func hasLongNumber(data []byte) bool {
	digits := 0
	for _, c := range data {
		if c >= '0' && c <= '9' {
			if digits++; digits > 15 {
				return true
			}
		} else if c != '.' {
			digits = 0
		}
	}
	return false
}
