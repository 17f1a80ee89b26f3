package fields

import (
	"encoding"
	"encoding/json"
	"math"
	"reflect"
	"time"
	"unicode/utf8"

	"github.com/reprise-run/reprise/internal/jsonrules"
)

// Copy returns what a value becomes if it is encoded as JSON, decoded, and passed to [Plan.MakeExact]. It is several
// times faster than that, and calls no methods but those of [isCheckedText]. from and to are pointers to the plan's type,
// and they share nothing that can change.
//
// Copy returns nil unless it is sure that the trip would succeed, that [Plan.Lost] would find nothing, and that the JSON
// would have at most maxBytes. The caller must then make the trip.
func (p *Plan) Copy(from any, maxBytes int) (to any) {
	if p.has&isOdd != 0 {
		return nil
	}
	return p.copyWith(copier{room: maxBytes}, from)
}

// CopyAgain is a faster [Plan.Copy] for a result of that function, which nobody has changed.
func (p *Plan) CopyAgain(from any) (to any) {
	return p.copyWith(copier{room: math.MaxInt, again: true}, from)
}

func (p *Plan) copyWith(c copier, from any) any {
	copied := reflect.New(p.t)
	if !c.value(p, copied.Elem(), reflect.ValueOf(from).Elem(), 0) || c.room < 0 {
		return nil
	}
	return copied.Interface()
}

// Upper bounds for the size of JSON.
const (
	partBytes = 40 // a number, a time or a pair of brackets, with quotes and separators
	charBytes = 7  // one byte of a text, as in \\u003c
)

// maxDepth is far below the depth that encoding/json refuses. It also ends a cycle.
const maxDepth = 500

// The plans of what JSON decodes into an interface.
var untypedPlans = func() map[reflect.Type]*Plan {
	all := make(map[reflect.Type]*Plan)
	for _, v := range []any{true, 0.5, "", []any{}, map[string]any{}} {
		all[reflect.TypeOf(v)] = PlanOf(reflect.TypeOf(v))
	}
	return all
}()

// The methods of a copier report whether they are sure of the result. to is zero when they begin.
type copier struct {
	room  int  // bytes that the JSON may still have
	again bool // the value has passed all checks before
}

func (c *copier) value(p *Plan, to, from reflect.Value, depth int) bool {
	if c.room -= partBytes; c.room < 0 || depth > maxDepth {
		return false
	}
	if c.again && p.has&isShared == 0 {
		to.Set(from)
		return true
	}
	switch from.Kind() {
	case reflect.String:
		to.SetString(from.String())
		return c.text(from, p.is == isOwn)
	case reflect.Float32, reflect.Float64:
		f := from.Float()
		to.SetFloat(f)
		return !math.IsNaN(f) && !math.IsInf(f, 0) && (f != 0 || !math.Signbit(f)) // -0 may be omitted, and equals 0
	case reflect.Struct:
		if p.is == isTime {
			return copyTime(to, from)
		}
		return c.members(p, to, from, depth+1)
	case reflect.Array:
		return c.items(p.elem, to, from, depth+1)
	case reflect.Pointer, reflect.Interface:
		return from.IsNil() || c.target(p, to, from.Elem(), depth+1)
	case reflect.Slice:
		if from.IsNil() {
			return true
		}
		to.Set(reflect.MakeSlice(p.t, from.Len(), from.Len()))
		return c.items(p.elem, to, from, depth+1)
	case reflect.Map:
		return from.IsNil() || c.entries(p, to, from, depth+1)
	}
	to.Set(from) // a boolean or an integer
	return true
}

func (c *copier) text(v reflect.Value, hasMethods bool) bool {
	c.room -= charBytes * v.Len()
	return utf8.ValidString(v.String()) && (!hasMethods || survivesItsMethods(v))
}

// isCheckedText reports whether a type is a string with only the methods MarshalText and UnmarshalText, like reprise.Blob.
func isCheckedText(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return t.Kind() == reflect.String && !jsonrules.EncodesJSON(pointer) && !jsonrules.DecodesJSON(pointer) &&
		t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) && !pointer.Implements(reflect.TypeFor[encoding.TextAppender]()) &&
		pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// survivesItsMethods reports whether both methods of such a string accept it, and leave it as it is.
func survivesItsMethods(v reflect.Value) (same bool) {
	defer func() { _ = recover() }() // the trip through JSON reports it
	back := reflect.New(v.Type())
	text, err := v.Interface().(encoding.TextMarshaler).MarshalText()
	return err == nil && string(text) == v.String() &&
		back.Interface().(encoding.TextUnmarshaler).UnmarshalText(text) == nil && back.Elem().String() == v.String()
}

// copyTime keeps what RFC 3339 has of a time.
func copyTime(to, from reflect.Value) bool {
	t, _ := reflect.TypeAssert[time.Time](from)
	_, offset := t.Zone()
	zone := time.UTC
	if offset != 0 {
		zone = time.FixedZone("", offset)
	}
	*to.Addr().Interface().(*time.Time) = t.In(zone)
	const day, lastYear = 24 * 60 * 60, 9999
	year := t.Year()
	return offset%60 == 0 && max(offset, -offset) < day && year >= 0 && year <= lastYear
}

func (c *copier) members(p *Plan, to, from reflect.Value, depth int) bool {
	for i := range p.members {
		m := &p.members[i]
		c.room -= charBytes * len(m.name)
		switch part := from.FieldByIndex(m.index); {
		case m.lost:
			if !part.IsZero() {
				return false
			}
		case m.omits(part):
		case !c.value(m.plan, to.FieldByIndex(m.index), part, depth):
			return false
		}
	}
	return true
}

// omits reports whether JSON leaves out a value that need not be zero.
func (m *member) omits(v reflect.Value) bool {
	if kind := v.Kind(); m.omitEmpty && (kind == reflect.Slice || kind == reflect.Map) {
		return v.Len() == 0
	}
	if m.omitZero && m.plan.pointee().is == isTime {
		zero, ok := reflect.TypeAssert[zeroer](v)
		return ok && (v.IsZero() || zero.IsZero())
	}
	return false
}

// target copies what a pointer or an interface holds.
func (c *copier) target(p *Plan, to, from reflect.Value, depth int) bool {
	part := p.elem
	if p.is == isAny {
		part = untypedPlans[from.Type()]
	}
	if part == nil || canBeNil(from.Kind()) && from.IsNil() { // JSON has only one null
		return false
	}
	copied := reflect.New(part.t)
	sure := c.value(part, copied.Elem(), from, depth)
	if p.is == isAny {
		copied = copied.Elem()
	}
	to.Set(copied)
	return sure
}

func canBeNil(kind reflect.Kind) bool {
	return kind == reflect.Pointer || kind == reflect.Interface || kind == reflect.Slice || kind == reflect.Map
}

func (c *copier) items(item *Plan, to, from reflect.Value, depth int) bool {
	if item.t.Kind() == reflect.Uint8 || c.again && item.has&isShared == 0 {
		c.room -= 4 * reflect.Copy(to, from) // "255,"
		return true
	}
	for i := range from.Len() {
		if !c.value(item, to.Index(i), from.Index(i), depth) {
			return false
		}
	}
	return true
}

func (c *copier) entries(p *Plan, to, from reflect.Value, depth int) bool {
	to.Set(reflect.MakeMapWithSize(p.t, from.Len()))
	key, item, copied := reflect.New(p.t.Key()).Elem(), reflect.New(p.elem.t).Elem(), reflect.New(p.elem.t).Elem()
	checksKeys := !c.again && key.Kind() == reflect.String
	hasMethods := checksKeys && key.Type().NumMethod() > 0 && isCheckedText(key.Type())
	for it := from.MapRange(); it.Next(); {
		key.SetIterKey(it)
		item.SetIterValue(it)
		copied.SetZero()
		if c.room -= partBytes; checksKeys && !c.text(key, hasMethods) || !c.value(p.elem, copied, item, depth) {
			return false
		}
		to.SetMapIndex(key, copied)
	}
	return true
}

type zeroer interface{ IsZero() bool }

// isOddType reports whether encoding/json refuses a type, or has rules for it that [Plan.Copy] does not follow. It does
// not look at the parts.
func isOddType(t reflect.Type) bool {
	if t == reflect.TypeFor[json.Number]() || codesItself(t) && !isCheckedText(t) {
		return true
	}
	switch t.Kind() {
	case reflect.Complex64, reflect.Complex128, reflect.Chan, reflect.Func, reflect.UnsafePointer:
		return true
	case reflect.Interface:
		return t.NumMethod() > 0
	case reflect.Pointer:
		return t.Name() != "" // it has no methods, but a time behind it does
	case reflect.Map:
		key := t.Key().Kind()
		return codesItself(t.Key()) && !isCheckedText(t.Key()) || key != reflect.String && (key < reflect.Int || key > reflect.Uintptr)
	}
	return false
}

// isOddField is like [isOddType] for a field with its tag.
func isOddField(f reflect.StructField, tag jsonrules.Tag) bool {
	for _, option := range tag.Options {
		switch option {
		case "omitempty", "":
		case "string":
			if isCheckedText(pointee(f.Type)) {
				return true
			}
		case "omitzero":
			asks := f.Type.Implements(reflect.TypeFor[zeroer]()) || reflect.PointerTo(f.Type).Implements(reflect.TypeFor[zeroer]())
			if asks && pointee(f.Type) != reflect.TypeFor[time.Time]() {
				return true
			}
		default:
			return true
		}
	}
	return f.Anonymous && (f.Type.Kind() == reflect.Pointer || !f.IsExported() && tag.Name != "")
}
