package fields

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/internal/jsonrules"
)

// Declared is what the Go type says about a part of a value that was decoded without a type. The methods accept nil.
type Declared struct {
	t       reflect.Type // nil: it is not known
	ignored []string     // by the structs around it
	decoded bool         // it is a field that the codec sets
	entry   bool         // it is in a map, which takes all keys, but may spell them anew
	item    bool         // it is in a map or a slice, so that it is data even if it is empty
	custom  bool         // the codec is the user's, and may read both names of a field of protobuf
}

// Declare returns what t says about a whole value. custom is set if the codec is the user's.
func Declare(t reflect.Type, custom bool) *Declared { return &Declared{t: t, custom: custom} }

// field returns the part with a name. ignored is set if a tag of this struct, or of one around it, lets the code drop that.
func (d *Declared) field(name string) (part *Declared, ignored bool) {
	if d == nil {
		return nil, false
	}
	part = &Declared{ignored: slices.Clip(d.ignored), custom: d.custom}
	switch t := pointee(d.t); {
	case t == nil:
	case hasElem(t):
		part.t, part.entry = t.Elem(), t.Kind() == reflect.Map && !jsonrules.DecodesJSON(reflect.PointerTo(t))
		part.item = t.Kind() == reflect.Map || t.Kind() == reflect.Slice
	case t.Kind() == reflect.Struct:
		part.find(t, name, make(map[reflect.Type]bool))
	}
	return part, ignores(part.ignored, name)
}

// find notes the tags of a struct, and the type of its field with a name.
func (d *Declared) find(t reflect.Type, name string, seen map[reflect.Type]bool) {
	seen[t] = true
	for f := range t.Fields() {
		if names, ok := strings.CutPrefix(f.Tag.Get("reprise"), "ignore="); ok {
			d.ignored = append(d.ignored, strings.Split(names, ",")...)
		}
		tag := jsonrules.TagOf(f)
		if inner := pointee(f.Type); tag.Embeds && !seen[inner] {
			d.find(inner, name, seen)
		} else if f.IsExported() && !tag.Skip && !tag.Rest && strings.EqualFold(cmp.Or(tag.Name, f.Name), name) {
			d.t, d.decoded = f.Type, true
		} else if d.custom && strings.Contains(f.Tag.Get("protobuf")+",", ",json="+name+",") {
			d.t, d.decoded = f.Type, true
		} else if d.t == nil && strings.EqualFold(f.Name, name) { // as another codec may name it
			d.t = f.Type
		}
	}
}

func (d *Declared) isPlainArray() bool {
	return d.t != nil && d.t.Kind() == reflect.Array && !d.custom && !jsonrules.Encodes(reflect.PointerTo(d.t))
}

func pointee(t reflect.Type) reflect.Type {
	if t != nil && t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// keptIn returns what an encoding has of this part if it lacks its exact name. It may spell that in another way, or omit
// a field that the type knows.
func (d *Declared) keptIn(fields map[string]any, name string) (value any, found bool) {
	if d == nil {
		return nil, false
	}
	if d.entry {
		return map[string]any{}, true
	}
	joined := func(name string) string { return strings.ReplaceAll(name, "_", "") }
	for other, value := range fields {
		if strings.EqualFold(other, name) || d.custom && strings.EqualFold(joined(other), joined(name)) && NonEmpty.counts(value) {
			return value, true
		}
	}
	return map[string]any{}, d.decoded
}

// In reports whether t is a struct, or holds structs.
func In(t reflect.Type) bool {
	for seen := make(map[reflect.Type]bool); hasElem(t) && !seen[t]; t = t.Elem() {
		seen[t] = true
	}
	return t.Kind() == reflect.Struct
}

func hasElem(t reflect.Type) bool {
	k := t.Kind()
	return k == reflect.Pointer || k == reflect.Slice || k == reflect.Array || k == reflect.Map
}
