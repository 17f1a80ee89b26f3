package reprise

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"hash/maphash"
	"math"
	"reflect"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/oneof"
)

// compareInput lets a rewind recognize the decision that the sender is about to make by the value of its input.
func compareInput[In any](from Sender, decision history.Body) {
	if o, ok := from.(*Orchestration); ok && o.h.MayRepeat() {
		o.h.CompareInput(decision, inputsOf[In]{codecs.Unseen(o.codec)})
	}
}

// inputsOf implements engine.Inputs. It decodes both payloads, so what a codec leaves out makes no difference.
type inputsOf[In any] struct{ codec Codec }

func (inputsOf[In]) Type() any { return reflect.TypeFor[In]() }

func (c inputsOf[In]) Hash(p history.Payload) (hash uint64, ok bool, err error) {
	var v In
	switch any(&v).(type) {
	case *None, *Raw, *Outcome: // the codec does not encode them
		return 0, false, nil
	}
	if len(p) == 0 {
		return 0, false, nil
	}
	err = c.decode(p, &v)
	if err != nil && (codecs.Of(c.codec).Codec == JSON && !p.Encrypted() || c.decode(p, new(any)) == nil) {
		// It has another type, unless the codec has only failed for a moment.
		if v = *new(In); c.decode(p, &v) != nil {
			return 0, false, nil
		}
	} else if err != nil {
		return 0, false, err
	}
	return hashValue(reflect.ValueOf(&v).Elem(), hashDepth), true, nil
}

func (c inputsOf[In]) Equal(a, b history.Payload) (bool, error) {
	var x, y In
	err := cmp.Or(c.decode(a, &x), c.decode(b, &y))
	return err == nil && comparison{}.equal(reflect.ValueOf(&x).Elem(), reflect.ValueOf(&y).Elem()), err
}

func (c inputsOf[In]) decode(p history.Payload, into any) (err error) {
	defer func() {
		if v := recover(); v != nil { // the codec may not expect the payload or the type
			err = errors.New("panic: " + guard.Text(v))
		}
	}()
	keys, plain := envelope.Split(c.codec)
	if plain != JSON {
		return c.codec.Decode(p, into)
	}
	if p, err = keys.Open(p); err != nil {
		return err
	}
	return oneof.Unmarshal(p, into, unmarshalExactly)
}

// unmarshalExactly decodes JSON without a loss. The receiver may have another type. So a field or a digit that the
// sender's type would lose is a difference.
func unmarshalExactly(p []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(p))
	d.UseNumber()
	d.DisallowUnknownFields()
	return d.Decode(into)
}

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

// Plain returns an input without the encryption of package encryption.
func (c inputsOf[In]) Plain(p history.Payload) history.Payload {
	if keys, _ := envelope.Split(c.codec); keys != nil && p.Encrypted() {
		if plain, err := keys.Open(p); err == nil { // or it is a raw input that somebody else has encrypted
			return plain
		}
	}
	return p
}
