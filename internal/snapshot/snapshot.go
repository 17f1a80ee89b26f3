package snapshot

import (
	"reflect"
	"runtime"
	"slices"
)

// Of is a value as it was. The zero Of has the zero value.
type Of[T any] struct {
	value   T
	json    bool
	origins []origin
}

// origin says of which pointer another is the copy. Code that encodes may compare pointers, as with the values of an
// enumeration. So it gets the original one if what is behind that is small, has no pointers, and has not changed.
type origin struct{ original, copy reflect.Value }

// Shared lets snapshots share their large parts while these do not change. The zero value is ready to use. It is not
// safe for concurrent use.
type Shared struct{ parts []part }

// A part is shared from minPartBytes on. Only the newest maxParts are.
const minPartBytes, maxParts = 4 << 10, 16

type part struct {
	of      reference
	copy    reflect.Value
	origins []origin
}

// reference names a pointer, a slice or a map without keeping it alive.
type reference struct {
	t       reflect.Type
	address uintptr
	length  int
	hidden  bool
}

// Take returns a snapshot of v. With json, it leaves alone what encoding/json cannot see.
func Take[T any](shared *Shared, v T, json bool) Of[T] {
	if formOf(reflect.TypeFor[T]()).flat {
		return Of[T]{value: v}
	}
	own, c := v, copier{shared: shared}
	c.detachAll(reflect.ValueOf(&own).Elem(), !json)
	runtime.KeepAlive(v) // or an address that was seen could be used again
	return Of[T]{own, json, c.origins}
}

// Value returns the value. The caller must not change it.
func (s Of[T]) Value() T {
	if len(s.origins) == 0 {
		return s.value
	}
	c := copier{shared: &Shared{}, seen: make(map[reference]reflect.Value)}
	for _, o := range s.origins {
		if reflect.DeepEqual(o.original.Interface(), o.copy.Interface()) {
			c.seen[referenceTo(o.copy, true)] = o.original
		}
	}
	defer runtime.KeepAlive(s.value)
	c.detachAll(reflect.ValueOf(&s.value).Elem(), !s.json)
	return s.value
}

// copier makes one copy.
type copier struct {
	shared  *Shared
	seen    map[reference]reflect.Value
	origins []origin
	// inside has the structs that are fields of others. torn is true if one of them was copied alone.
	inside map[reference]fieldOf
	torn   bool
	// These count what was copied or met so far.
	bytes, pointers int
}

// detach replaces all that v refers to with copies. v must be settable. hidden says that unexported fields count.
func (c *copier) detach(v reflect.Value, hidden bool) {
	f := formOf(v.Type())
	if f.flat {
		return
	}
	hidden = hidden || f.encodesItself
	switch v.Kind() {
	case reflect.Struct:
		for _, field := range f.fields {
			if !field.visible && !hidden {
				continue
			}
			inner := v.Field(field.index)
			inner = reflect.NewAt(inner.Type(), inner.Addr().UnsafePointer()).Elem() // settable also if it is unexported
			if field.visible || !isService(inner) {
				c.detach(inner, hidden)
			}
		}
	case reflect.Array:
		c.detachElements(v, hidden)
	case reflect.Interface:
		if !v.IsNil() {
			v.Set(c.copyOf(v.Elem(), hidden))
		}
	default:
		if !v.IsNil() {
			v.Set(c.follow(v, hidden))
		}
	}
}

func (c *copier) detachElements(v reflect.Value, hidden bool) {
	if !formOf(v.Type().Elem()).flat {
		for i := range v.Len() {
			c.detach(v.Index(i), hidden)
		}
	}
}

func (c *copier) copyOf(v reflect.Value, hidden bool) reflect.Value {
	if formOf(v.Type()).flat {
		return v
	}
	own := reflect.New(v.Type()).Elem()
	own.Set(v)
	c.detach(own, hidden)
	return own
}

// follow returns the copy of a pointer, a slice or a map. It makes one only if there is none yet.
func (c *copier) follow(v reflect.Value, hidden bool) reflect.Value {
	if v.Kind() == reflect.Pointer {
		c.pointers++
	}
	ref := referenceTo(v, hidden)
	if own, ok := c.seen[ref]; ok {
		return own
	}
	if field, ok := c.inside[ref]; ok {
		return addressOf(c.follow(field.outer, hidden), field.index)
	}
	if c.seen == nil {
		c.seen = make(map[reference]reflect.Value)
	}
	s := c.shared
	if i := slices.IndexFunc(s.parts, func(p part) bool { return p.of == ref }); i >= 0 {
		p := s.parts[i]
		if s.parts = slices.Delete(s.parts, i, i+1); reflect.DeepEqual(v.Interface(), p.copy.Interface()) {
			s.parts, c.origins, c.seen[ref] = append(s.parts, p), append(c.origins, p.origins...), p.copy
			return p.copy
		}
	}
	bytes, origins := c.bytes, len(c.origins)
	own := c.clone(v, ref)
	if c.bytes-bytes >= minPartBytes {
		s.parts = append(slices.Delete(s.parts, 0, max(len(s.parts)+1-maxParts, 0)), part{ref, own, c.origins[origins:]})
	}
	return own
}

// clone copies a pointer, a slice or a map. It notes the copy before it fills it, so a cycle ends.
func (c *copier) clone(v reflect.Value, ref reference) (own reflect.Value) {
	t := v.Type()
	switch size := int(t.Elem().Size()); v.Kind() {
	case reflect.Pointer:
		bytes, pointers := c.bytes, c.pointers
		own = reflect.New(t.Elem()).Convert(t)
		c.seen[ref], c.bytes = own, c.bytes+size
		if own.Elem().Set(v.Elem()); ref.hidden {
			c.noteFields(v)
		}
		c.detach(own.Elem(), ref.hidden)
		if ref.hidden && c.pointers == pointers && c.bytes-bytes < minPartBytes {
			c.origins = append(c.origins, origin{reflect.ValueOf(v.Interface()), own})
		}
	case reflect.Slice:
		own = reflect.MakeSlice(t, v.Len(), v.Len())
		c.seen[ref], c.bytes = own, c.bytes+size*v.Len()
		reflect.Copy(own, v)
		c.detachElements(own, ref.hidden)
	default:
		own = reflect.MakeMapWithSize(t, v.Len())
		c.seen[ref], c.bytes = own, c.bytes+(size+int(t.Key().Size()))*v.Len()
		for key, value := range v.Seq2() {
			own.SetMapIndex(c.copyOf(key, ref.hidden), c.copyOf(value, ref.hidden))
		}
	}
	return own
}

func referenceTo(v reflect.Value, hidden bool) reference {
	ref := reference{t: v.Type(), address: v.Pointer(), hidden: hidden}
	if v.Kind() == reflect.Slice {
		ref.length = v.Len()
	}
	return ref
}
