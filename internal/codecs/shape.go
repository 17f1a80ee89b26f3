package codecs

import (
	"encoding"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"reflect"
	"time"
)

// Shape describes a type in a way that is the same in each build.
type Shape struct {
	// Hash covers the names of the types, fields and decoding methods, and the tags, at any depth. Nodes store it.
	Hash uint64
	// Decodes says that a part of the type decodes itself, and so may migrate what it reads.
	Decodes bool
}

var decoders = []reflect.Type{
	reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](), reflect.TypeFor[encoding.BinaryUnmarshaler](),
	reflect.TypeFor[interface{ GobDecode([]byte) error }](),
}

// ShapeOf returns the shape of a type.
func ShapeOf(t reflect.Type) (s Shape) {
	h, seen := fnv.New64a(), map[reflect.Type]bool{reflect.TypeFor[time.Time](): true}
	var walk func(reflect.Type)
	walk = func(t reflect.Type) {
		if fmt.Fprintln(h, t.Kind(), t.Name()); seen[t] {
			return
		}
		seen[t] = true
		for i, decoder := range decoders {
			if reflect.PointerTo(t).Implements(decoder) {
				fmt.Fprintln(h, i)
				s.Decodes = true
			}
		}
		switch t.Kind() {
		case reflect.Map:
			walk(t.Key())
			walk(t.Elem())
		case reflect.Pointer, reflect.Slice, reflect.Array:
			walk(t.Elem())
		case reflect.Interface:
			s.Decodes = true // the cases of a oneof may
		case reflect.Struct:
			for i := range t.NumField() {
				if f := t.Field(i); f.IsExported() || f.Anonymous {
					fmt.Fprintln(h, f.Name, f.Tag)
					walk(f.Type)
				}
			}
			fmt.Fprintln(h)
		}
	}
	walk(t)
	s.Hash = h.Sum64()
	return s
}
