package fields

import (
	"reflect"
	"slices"

	"github.com/reprise-run/reprise/internal/jsonrules"
)

// Mirror returns a type with the exported fields of t, and standIn in the place of each error. t is a part of the types
// in outer. A part stays as it is if it encodes itself, or where a type contains itself.
func Mirror(t, standIn reflect.Type, outer ...reflect.Type) reflect.Type {
	if isErrorInterface(t) {
		return standIn
	}
	whole := len(outer) == 0 || len(outer) == 1 && outer[0].Kind() == reflect.Pointer
	if slices.Contains(outer, t) || !whole && (jsonrules.Encodes(t) || jsonrules.Encodes(reflect.PointerTo(t))) {
		return t
	}
	outer = append(outer, t)
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		switch element := Mirror(t.Elem(), standIn, outer...); {
		case element == t.Elem():
		case t.Kind() == reflect.Pointer:
			return reflect.PointerTo(element)
		case t.Kind() == reflect.Slice:
			return reflect.SliceOf(element)
		case t.Kind() == reflect.Array:
			return reflect.ArrayOf(t.Len(), element)
		default:
			return reflect.MapOf(t.Key(), element)
		}
	case reflect.Struct:
		var fields []reflect.StructField
		differs := false
		for _, f := range dataFields(t) {
			mirror := Mirror(f.Type, standIn, outer...)
			differs = differs || mirror != f.Type
			fields = append(fields, reflect.StructField{Name: f.Name, Type: mirror, Tag: f.Tag})
		}
		if differs {
			return reflect.StructOf(fields)
		}
	}
	return t
}

func isErrorInterface(t reflect.Type) bool {
	return t.Kind() == reflect.Interface && t.Implements(reflect.TypeFor[error]())
}

// dataFields returns the exported fields of a struct, including those of embedded structs.
func dataFields(t reflect.Type) []reflect.StructField {
	return slices.DeleteFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
		return !f.IsExported() || f.Anonymous && isStruct(f.Type) && !jsonrules.Encodes(f.Type)
	})
}

// CopyMirror copies a value to its mirror, or back. convert copies each error that is not nil.
func CopyMirror(to, from reflect.Value, convert func(to, from reflect.Value)) {
	switch {
	case to.Type() == from.Type():
		to.Set(from)
	case from.IsZero():
	case isErrorInterface(to.Type()) || isErrorInterface(from.Type()):
		convert(to, from)
	case to.Kind() == reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		CopyMirror(to.Elem(), from.Elem(), convert)
	case to.Kind() == reflect.Map:
		to.Set(reflect.MakeMap(to.Type()))
		for key, element := range from.Seq2() {
			copied := reflect.New(to.Type().Elem()).Elem()
			CopyMirror(copied, element, convert)
			to.SetMapIndex(key, copied)
		}
	case to.Kind() == reflect.Struct:
		for _, f := range dataFields(from.Type()) {
			// The error says that an embedded pointer is nil. Then there is nothing to copy.
			if field, err := from.FieldByIndexErr(f.Index); err == nil && !field.IsZero() {
				if target := settableField(to, f.Name); target.CanSet() {
					CopyMirror(target, field, convert)
				}
			}
		}
	default:
		if to.Kind() == reflect.Slice {
			to.Set(reflect.MakeSlice(to.Type(), from.Len(), from.Len()))
		}
		for i := range from.Len() {
			CopyMirror(to.Index(i), from.Index(i), convert)
		}
	}
}

// settableField returns a field of a struct, and creates the embedded structs on the way to it. It
// returns the zero value if one of them is not exported.
func settableField(v reflect.Value, name string) reflect.Value {
	f, _ := v.Type().FieldByName(name)
	for _, i := range f.Index {
		if v.Kind() == reflect.Pointer && v.IsNil() {
			if !v.CanSet() {
				return reflect.Value{}
			}
			v.Set(reflect.New(v.Type().Elem()))
		}
		v = reflect.Indirect(v).Field(i)
	}
	return v
}
