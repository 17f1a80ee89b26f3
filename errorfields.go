package reprise

import (
	"bytes"
	"reflect"
	"slices"
	"sync"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/fields"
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
	s := codecs.Unseen(c)
	s.Limit, c = history.MaxFailureDataBytes, s
	f.Data, problem = EncodePayload(c, what, err)
	t := reflect.TypeOf(err)
	mirror := mirrorOf(t)
	if mirror == t || problem == nil && c.Decode(f.Data, reflect.New(t).Interface()) == nil {
		return problem
	}
	value := reflect.New(mirror).Elem()
	fields.CopyMirror(value, reflect.ValueOf(err), func(to, from reflect.Value) {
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
	fields.CopyMirror(value.Elem(), mirror.Elem(), func(to, from reflect.Value) {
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
	mirror := fields.Mirror(t, reflect.TypeFor[*storedError]())
	mirrors.Store(t, mirror)
	return mirror
}
