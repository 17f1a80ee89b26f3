package snapshot

import (
	"maps"
	"reflect"
)

// A pointer may lead into a struct, as to the root of a container/list. Its copy must lead into the copy of that struct.

// fieldOf is a field of the struct to which outer points.
type fieldOf struct {
	outer reflect.Value
	index int
}

// detachAll is [copier.detach] for a whole value. It begins again if it has met a field before its struct.
func (c *copier) detachAll(v reflect.Value, hidden bool) {
	original, seen := reflect.New(v.Type()).Elem(), maps.Clone(c.seen)
	original.Set(v)
	if c.detach(v, hidden); c.torn {
		c.seen, c.origins, c.shared.parts = seen, nil, nil
		v.Set(original)
		c.detach(v, hidden)
	}
}

// noteFields notes the structs inside the one to which outer points.
func (c *copier) noteFields(outer reflect.Value) {
	for _, field := range formOf(outer.Type().Elem()).fields {
		inner := addressOf(outer, field.index)
		if inner.Elem().Kind() != reflect.Struct {
			continue
		}
		if c.inside == nil {
			c.inside = make(map[reference]fieldOf)
		}
		ref := referenceTo(inner, true)
		c.inside[ref], c.torn = fieldOf{outer.Elem().Addr(), field.index}, c.torn || c.seen[ref].IsValid()
		c.noteFields(inner)
	}
}

// addressOf returns a pointer to a field, which may be unexported.
func addressOf(outer reflect.Value, index int) reflect.Value {
	field := outer.Elem().Field(index)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer())
}
