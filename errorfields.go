package reprise

import (
	"bytes"
	"reflect"
	"slices"
	"sync"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
)

// Most codecs cannot decode a field of type error, because they do not know the type of its
// value. A [CodedError] with such fields is therefore encoded as its mirror: a type with the same
// exported fields, and a *storedError in the place of each error.

// storedError stands for the value of a field of type error.
type storedError struct {
	Type    string `json:"type,omitempty"`
	Code    string `json:"code,omitempty"`
	Message string `json:"message"`
	// Wrapped is its place among the inner failures, from 1. 0: it is not among them.
	Wrapped int `json:"wrapped,omitempty"`
}

// maxStoredErrorBytes bounds the text of a storedError.
const maxStoredErrorBytes = 4 << 10

// mirrored is the Extra of a failure whose Data is a mirror: the protobuf field 50099 with the
// value 1. Every release stores and sends such a field unchanged.
var mirrored = []byte{0x98, 0xbb, 0x18, 0x01}

func isMirrored(f *history.Failure) bool { return bytes.Equal(f.Extra, mirrored) }

// encodeCoded sets the data of f to the value of err. what names it in errors. wrapped are the
// errors with which f.Inner begins.
func encodeCoded(c Codec, what string, f *history.Failure, err error, wrapped []error) (problem error) {
	c = codecs.Unseen(c)
	f.Data, problem = EncodePayload(c, what, err)
	t := reflect.TypeOf(err)
	mirror := mirrorOf(t)
	if mirror == t || problem == nil && c.Decode(f.Data, reflect.New(t).Interface()) == nil {
		return problem
	}
	value := reflect.New(mirror).Elem()
	copyValue(value, reflect.ValueOf(err), func(to, from reflect.Value) {
		to.Set(reflect.ValueOf(store(from.Interface().(error), f, wrapped)))
	})
	if f.Data, problem = EncodePayload(c, what, value.Interface()); problem == nil {
		f.Extra = mirrored
	}
	return problem
}

// store returns what stands for a field of the error with the failure f.
func store(field error, f *history.Failure, wrapped []error) *storedError {
	at := -1
	if reflect.ValueOf(field).Comparable() {
		at = slices.Index(wrapped, field)
	}
	var own *history.Failure
	if at >= 0 {
		own = f.Inner[at]
	} else if broken := inspect(field, func() { own = new(failureRecorder).failureOf(field, 0) }); broken != nil {
		own = broken.failure()
	}
	return &storedError{Type: own.Type, Code: own.Code, Message: history.Shorten(own.Message, maxStoredErrorBytes), Wrapped: at + 1}
}

// decodeCoded returns the original as a value of type t. Its fields of type error are
// *[RemoteError]s.
func (e *RemoteError) decodeCoded(t reflect.Type) (_ reflect.Value, ok bool) {
	value := reflect.New(t)
	if !isMirrored(e.failure) {
		return value.Elem(), e.decodeFields(value)
	}
	mirror := reflect.New(mirrorOf(t))
	if e.noMirrors || !e.decodeFields(mirror) {
		return reflect.Value{}, false
	}
	copyValue(value.Elem(), mirror.Elem(), func(to, from reflect.Value) {
		stored := from.Interface().(*storedError)
		f := &history.Failure{Type: stored.Type, Code: stored.Code, Message: stored.Message}
		if inner := e.failure.Inner; stored.Wrapped > 0 && stored.Wrapped <= len(inner) && inner[stored.Wrapped-1].Type == f.Type {
			f = inner[stored.Wrapped-1]
		}
		if field := reflect.ValueOf(e.inner(f)); field.Type().AssignableTo(to.Type()) {
			to.Set(field)
		}
	})
	return value.Elem(), true
}

// decodeFields reports whether it has decoded the failure's data into the value that p points to.
func (e *RemoteError) decodeFields(p reflect.Value) bool {
	s := codecs.Of(e.codec)
	return withoutOldOneofs(s, p.Interface(), func() error { return s.DecodeFields(e.failure, p.Interface()) }) == nil
}

// mirrors has the results of [mirrorOf].
var mirrors sync.Map

// mirrorOf returns the mirror of a type; t itself if it has no fields of type error.
func mirrorOf(t reflect.Type) reflect.Type {
	if known, ok := mirrors.Load(t); ok {
		return known.(reflect.Type)
	}
	mirror := mirrorWithin(t, nil)
	mirrors.Store(t, mirror)
	return mirror
}

// mirrorWithin returns the mirror of t, which is a part of the types in outer. A part stays as it
// is if it encodes itself, or where a type contains itself.
func mirrorWithin(t reflect.Type, outer []reflect.Type) reflect.Type {
	if isErrorInterface(t) {
		return reflect.TypeFor[*storedError]()
	}
	whole := len(outer) == 0 || len(outer) == 1 && outer[0].Kind() == reflect.Pointer
	if slices.Contains(outer, t) || !whole && (marshals(t) || marshals(reflect.PointerTo(t))) {
		return t
	}
	outer = append(outer, t)
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		switch element := mirrorWithin(t.Elem(), outer); {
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
			mirror := mirrorWithin(f.Type, outer)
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
		return !f.IsExported() || f.Anonymous && isStruct(f.Type) && !marshals(f.Type)
	})
}

// copyValue copies a value to its mirror, or back. convert copies each error that is not nil.
func copyValue(to, from reflect.Value, convert func(to, from reflect.Value)) {
	switch {
	case to.Type() == from.Type():
		to.Set(from)
	case from.IsZero():
	case isErrorInterface(to.Type()) || isErrorInterface(from.Type()):
		convert(to, from)
	case to.Kind() == reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		copyValue(to.Elem(), from.Elem(), convert)
	case to.Kind() == reflect.Map:
		to.Set(reflect.MakeMap(to.Type()))
		for key, element := range from.Seq2() {
			copied := reflect.New(to.Type().Elem()).Elem()
			copyValue(copied, element, convert)
			to.SetMapIndex(key, copied)
		}
	case to.Kind() == reflect.Struct:
		for _, f := range dataFields(from.Type()) {
			// The error says that an embedded pointer is nil. Then there is nothing to copy.
			if field, err := from.FieldByIndexErr(f.Index); err == nil && !field.IsZero() {
				if target := settableField(to, f.Name); target.CanSet() {
					copyValue(target, field, convert)
				}
			}
		}
	default:
		if to.Kind() == reflect.Slice {
			to.Set(reflect.MakeSlice(to.Type(), from.Len(), from.Len()))
		}
		for i := range from.Len() {
			copyValue(to.Index(i), from.Index(i), convert)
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
