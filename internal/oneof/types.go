package oneof

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-run/reprise/internal/jsonrules"
)

// The results of [In] and [fieldsOf], by type.
var withOneofs, structs sync.Map

// In reports whether a type has a oneof at any depth, except in parts that decode themselves.
func In(t reflect.Type) bool {
	found, ok := withOneofs.Load(t)
	if !ok {
		found = search(t, map[reflect.Type]bool{})
		withOneofs.Store(t, found)
	}
	return found.(bool)
}

func search(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || jsonrules.Decodes(reflect.PointerTo(t)) {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return search(t.Elem(), seen)
	case reflect.Struct:
		return slices.ContainsFunc(fieldsOf(t), func(f field) bool { return f.cases != nil || search(f.t, seen) })
	}
	return false
}

// IsSet reports whether a oneof in v has a case. Call it only for a value that encoding/json has encoded.
func IsSet(v reflect.Value) bool {
	if !v.IsValid() || !In(v.Type()) || jsonrules.EncodesJSON(v.Type()) { // that may hide a cycle
		return false
	}
	switch v.Kind() {
	case reflect.Pointer:
		return IsSet(v.Elem())
	case reflect.Struct:
		return slices.ContainsFunc(fieldsOf(v.Type()), func(f field) bool {
			part, err := v.FieldByIndexErr(f.index) // it fails if an embedded pointer is nil
			return err == nil && (f.cases != nil && !part.IsNil() || IsSet(part))
		})
	}
	for _, element := range v.Seq2() {
		if IsSet(element) {
			return true
		}
	}
	return false
}

// field is a field of a struct as encoding/json sees it, or a case of a oneof.
type field struct {
	name   string
	tagged bool
	index  []int
	t      reflect.Type
	cases  []field // nil unless it is a oneof
}

// named returns the field for a key, or nil.
func named(fields []field, key string) *field {
	i := slices.IndexFunc(fields, func(f field) bool { return f.name == key })
	if i < 0 {
		i = slices.IndexFunc(fields, func(f field) bool { return strings.EqualFold(f.name, key) })
	}
	if i < 0 {
		return nil
	}
	return &fields[i]
}

// fieldsOf returns the fields of a struct and of those that it embeds, without those that others hide.
func fieldsOf(t reflect.Type) []field {
	if known, ok := structs.Load(t); ok {
		return known.([]field)
	}
	all := allFields(t, nil, nil)
	fields := slices.DeleteFunc(slices.Clone(all), func(f field) bool {
		return slices.ContainsFunc(all, func(other field) bool {
			return other.name == f.name && !slices.Equal(other.index, f.index) &&
				(len(other.index) < len(f.index) || len(other.index) == len(f.index) && (other.tagged || !f.tagged))
		})
	})
	structs.Store(t, fields)
	return fields
}

// allFields returns the fields of t, which the types in outer embed at an index.
func allFields(t reflect.Type, at []int, outer []reflect.Type) (all []field) {
	if slices.Contains(outer, t) {
		return nil
	}
	for f := range t.Fields() {
		tag := jsonrules.TagOf(f)
		index, inner := slices.Concat(at, f.Index), f.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		switch {
		case tag.Skip:
		case tag.Embeds:
			all = append(all, allFields(inner, index, append(outer, t))...)
		case f.IsExported():
			all = append(all, field{cmp.Or(tag.Name, f.Name), tag.Name != "", index, f.Type, casesOf(t, f)})
		}
	}
	return all
}

// casesOf returns the cases if a field of t is a oneof. It sets each of them in a message, and looks at the Go type.
func casesOf(t reflect.Type, f reflect.StructField) (cases []field) {
	name := f.Tag.Get("protobuf_oneof")
	if name == "" || f.Type.Kind() != reflect.Interface {
		return nil
	}
	sample := reflect.New(t)
	message, ok := sample.Interface().(protoreflect.ProtoMessage)
	if !ok {
		return nil
	}
	m := message.ProtoReflect()
	all := m.Descriptor().Oneofs().ByName(protoreflect.Name(name)).Fields()
	for i := range all.Len() {
		m.Set(all.Get(i), m.NewField(all.Get(i)))
		wrapper := sample.Elem().FieldByIndex(f.Index).Elem().Type().Elem()
		for _, only := range allFields(wrapper, nil, nil) {
			cases = append(cases, field{name: only.name, t: wrapper})
		}
	}
	return cases
}
