package codecs

import (
	"encoding"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"reflect"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/jsonrules"
)

// Shape describes a type in a way that is the same in each build.
type Shape struct {
	// Hash covers the names of the types, fields and decoding methods, and the tags, at any depth. Nodes store it.
	Hash uint64
	// Layout is like Hash, but stays the same if a type is renamed. Only a struct that shows no fields counts by its name.
	Layout uint64
	// Decodes says that a part of the type decodes itself, and so may migrate what it reads.
	Decodes bool
}

var decoders = []reflect.Type{
	reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](), reflect.TypeFor[encoding.BinaryUnmarshaler](),
	reflect.TypeFor[interface{ GobDecode([]byte) error }](),
}

// ShapeOf returns the shape of a type.
func ShapeOf(t reflect.Type) (s Shape) {
	named, layout := fnv.New64a(), fnv.New64a()
	h, seen := io.MultiWriter(named, layout), map[reflect.Type]int{reflect.TypeFor[time.Time](): 1}
	var walk func(reflect.Type)
	walk = func(t reflect.Type) {
		fmt.Fprintln(named, t.Kind(), storedName(t))
		if fmt.Fprintln(layout, t.Kind(), seen[t]); seen[t] > 0 {
			return
		}
		seen[t] = len(seen) + 1
		for i, decoder := range decoders {
			if reflect.PointerTo(t).Implements(decoder) {
				fmt.Fprintln(h, i)
				s.Decodes = true
			}
		}
		s.Decodes = s.Decodes || jsonrules.Decodes(reflect.PointerTo(t)) // a further method must not change the hashes
		switch t.Kind() {
		case reflect.Map:
			walk(t.Key())
			walk(t.Elem())
		case reflect.Pointer, reflect.Slice, reflect.Array:
			walk(t.Elem())
		case reflect.Interface:
			s.Decodes = true // the cases of a oneof may
		case reflect.Struct:
			hidden := t.NumField() > 0
			for i := range t.NumField() {
				if f := t.Field(i); f.IsExported() || f.Anonymous {
					fmt.Fprintln(h, f.Name, f.Tag)
					walk(f.Type)
					hidden = false
				}
			}
			if hidden {
				fmt.Fprintln(layout, storedName(t))
			}
			fmt.Fprintln(h)
		}
	}
	walk(t)
	s.Hash, s.Layout = named.Sum64(), layout.Sum64()
	return s
}

// storedName returns the name that a type had before Go 1.27 made json.RawMessage an alias.
func storedName(t reflect.Type) string {
	if t == reflect.TypeFor[json.RawMessage]() {
		return "RawMessage"
	}
	return strings.ReplaceAll(t.Name(), "encoding/json/jsontext.Value", "encoding/json.RawMessage") // as a type argument
}
