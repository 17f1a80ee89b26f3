package sameinput

import (
	"bytes"
	"hash/maphash"
	"math"
	"reflect"
)

// hashDepth is how deep hashValue looks into a value. That also ends a cycle.
const hashDepth = 10

var hashSeed = maphash.MakeSeed()

// hashValue returns a number that equal values share. It follows no unexported reference, because that may lead
// to memory that other goroutines change, such as a cache.
func hashValue(v reflect.Value, depth int) (hash uint64) {
	if depth == 0 {
		return 0
	}
	mix := func(a, b uint64) uint64 { return maphash.Comparable(hashSeed, [2]uint64{a, b}) }
	switch kind := v.Kind(); {
	case kind == reflect.Bool:
		return maphash.Comparable(hashSeed, v.Bool())
	case v.CanInt():
		return uint64(v.Int())
	case v.CanUint():
		return v.Uint()
	case v.CanFloat() && !math.IsNaN(v.Float()):
		return maphash.Comparable(hashSeed, v.Float())
	case kind == reflect.String:
		return maphash.String(hashSeed, v.String())
	case kind == reflect.Struct:
		for i := range v.NumField() {
			hash = mix(hash, hashValue(v.Field(i), depth-1))
		}
	case isBytes(v):
		return maphash.Bytes(hashSeed, v.Bytes())
	case kind == reflect.Array, kind == reflect.Slice:
		for i := range v.Len() {
			hash = mix(hash, hashValue(v.Index(i), depth-1))
		}
	case (kind == reflect.Pointer || kind == reflect.Interface) && v.CanInterface() && !v.IsNil():
		return hashValue(v.Elem(), depth-1)
	case kind == reflect.Map && v.CanInterface():
		for key, value := range v.Seq2() {
			hash += mix(hashValue(key, depth-1), hashValue(value, depth-1)) // in any order
		}
	}
	return hash
}

func isBytes(v reflect.Value) bool {
	return v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8
}

// comparison compares decoded values. It differs from reflect.DeepEqual in that NaN is equal to NaN, and a function
// to itself. It has the pairs of references that it has followed, to end cycles.
type comparison map[followed]bool

type followed struct {
	a, b uintptr
	t    reflect.Type
}

func (c comparison) equal(a, b reflect.Value) bool {
	if !a.IsValid() || !b.IsValid() {
		return a.IsValid() == b.IsValid()
	}
	if a.Type() != b.Type() {
		return false
	}
	switch a.Kind() {
	case reflect.Float32, reflect.Float64:
		return a.Float() == b.Float() || math.IsNaN(a.Float()) && math.IsNaN(b.Float())
	case reflect.Func:
		return a.Pointer() == b.Pointer()
	case reflect.Interface:
		return c.equal(a.Elem(), b.Elem())
	case reflect.Pointer:
		return c.known(a, b) || c.equal(a.Elem(), b.Elem())
	case reflect.Struct:
		return c.each(a, b, a.NumField(), reflect.Value.Field)
	case reflect.Array:
		return c.each(a, b, a.Len(), reflect.Value.Index)
	case reflect.Slice, reflect.Map:
		return a.IsNil() == b.IsNil() && a.Len() == b.Len() && (c.known(a, b) || c.elements(a, b))
	}
	return a.Equal(b)
}

// known reports whether two references are the same, or were followed before.
func (c comparison) known(a, b reflect.Value) bool {
	pair := followed{a.Pointer(), b.Pointer(), a.Type()}
	known := pair.a == pair.b || c[pair]
	c[pair] = true
	return known
}

// elements compares two slices or maps of the same length.
func (c comparison) elements(a, b reflect.Value) bool {
	if isBytes(a) {
		return bytes.Equal(a.Bytes(), b.Bytes())
	}
	if a.Kind() == reflect.Slice {
		return c.each(a, b, a.Len(), reflect.Value.Index)
	}
	for key, value := range a.Seq2() {
		if other := b.MapIndex(key); other.IsValid() && !c.equal(value, other) || !other.IsValid() && !c.hasEntry(b, key, value) {
			return false
		}
	}
	return true
}

// hasEntry searches a map for a key that == does not find, such as a time with its own zone.
func (c comparison) hasEntry(m, key, value reflect.Value) bool {
	for k, v := range m.Seq2() {
		if (comparison{}).equal(key, k) {
			return c.equal(value, v)
		}
	}
	return false
}

func (c comparison) each(a, b reflect.Value, n int, part func(reflect.Value, int) reflect.Value) bool {
	for i := range n {
		if !c.equal(part(a, i), part(b, i)) {
			return false
		}
	}
	return true
}
