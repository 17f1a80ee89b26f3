package api

import (
	"reflect"
	"slices"
	"sync"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// Value is a user's payload in a request or an answer. Give its field the option omitzero. A payload that is compact JSON
// stands there as it is, and all other bytes as {"$bytes": BASE64}.
type Value = history.JSONPayload

// Conversion changes the payloads and the failures in a request or an answer, wherever they are.
type Conversion struct {
	// Payload gets each [Value] and [history.Payload] that is not absent.
	Payload func(history.Payload) history.Payload
	// Failure gets each outermost failure, and must not change it in place. Nil: Payload gets the data of failures.
	Failure func(*history.Failure) *history.Failure
	// Omits also removes the parts of payloads that stand in texts.
	Omits bool
	// dropsReasons leaves out each [Reason]. Otherwise it stays as it is.
	dropsReasons bool
}

// Omission leaves all payloads out, the fields with the tag payload:"part", and the inputs that the report of a mismatch
// quotes. Failures keep their texts, unless those are encrypted.
var Omission = Conversion{Payload: func(history.Payload) history.Payload { return nil }, Omits: true}

// Apply returns a copy of a message with the changes.
func (c Conversion) Apply(message any) any { return c.apply(reflect.ValueOf(message)).Interface() }

// WithoutPayloads returns a copy of a message after the [Omission].
func WithoutPayloads(message any) any { return Omission.Apply(message) }

// Readable returns a copy of a message in which each payload that is JSON stands as such, because it has lost its spaces.
func Readable(message any) any {
	return Conversion{Payload: func(p history.Payload) history.Payload {
		if compact, ok := Value(p).Compact(); ok {
			return history.Payload(compact)
		}
		return p
	}}.Apply(message)
}

// HasPlain reports whether a message has a payload or a failure that is not encrypted.
func HasPlain(message any) (found bool) {
	Conversion{
		Payload: func(p history.Payload) history.Payload {
			found = found || p.IsPlain()
			return p
		},
		Failure: func(f *history.Failure) *history.Failure {
			found = found || !f.Data.Encrypted() // the texts are in there
			return f
		},
	}.Apply(message)
	return found
}

var (
	payloadTypes = []reflect.Type{reflect.TypeFor[Value](), reflect.TypeFor[history.Payload](), reasonType}
	reasonType   = reflect.TypeFor[Reason]()
	failureType  = reflect.TypeFor[*history.Failure]()
)

// apply copies only what leads to a payload.
func (c Conversion) apply(v reflect.Value) reflect.Value {
	t := v.Type()
	switch {
	case !c.Omits && !hasPayloads(t) || v.IsZero() || t == reasonType && !c.dropsReasons:
		return v
	case slices.Contains(payloadTypes, t):
		return reflect.ValueOf(c.Payload(v.Bytes())).Convert(t)
	case t == failureType && c.Failure != nil:
		return reflect.ValueOf(c.Failure(v.Interface().(*history.Failure)))
	}
	out := reflect.New(t).Elem()
	switch t.Kind() {
	default:
		return v
	case reflect.String:
		out.SetString(reason.WithoutInputs(v.String()))
	case reflect.Interface:
		out.Set(c.apply(v.Elem()))
	case reflect.Pointer:
		out.Set(reflect.New(t.Elem()))
		out.Elem().Set(c.apply(v.Elem()))
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return v
		}
		out.Set(reflect.MakeSlice(t, v.Len(), v.Len()))
		for i := range v.Len() {
			out.Index(i).Set(c.apply(v.Index(i)))
		}
	case reflect.Map:
		out.Set(reflect.MakeMap(t))
		for key, value := range v.Seq2() {
			out.SetMapIndex(key, c.apply(value))
		}
	case reflect.Struct:
		out.Set(v)
		for f, value := range out.Fields() {
			if c.Omits && f.Tag.Get("payload") == "part" {
				value.SetZero()
			} else if f.IsExported() {
				value.Set(c.apply(value))
			}
		}
		if u, ok := out.Addr().Interface().(*history.Unhandled); ok && u.Input != nil { // or its input would seem to be cut
			u.InputBytes += len(u.Input) - len(v.Interface().(history.Unhandled).Input)
		}
	}
	return out
}

// hasPayloads reports whether a value of a type can hold a payload.
var hasPayloads = typeSearch(func(t reflect.Type) bool { return slices.Contains(payloadTypes, t) })

// typeSearch returns a function that reports whether a type is or contains a wanted one. It remembers its results.
func typeSearch(wanted func(reflect.Type) bool) func(reflect.Type) bool {
	var results sync.Map
	return func(t reflect.Type) bool {
		has, known := results.Load(t)
		if !known {
			has = leadsTo(wanted, t, map[reflect.Type]bool{})
			results.Store(t, has)
		}
		return has.(bool)
	}
}

func leadsTo(wanted func(reflect.Type) bool, t reflect.Type, seen map[reflect.Type]bool) bool {
	if wanted(t) {
		return true
	}
	if seen[t] {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return leadsTo(wanted, t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if f.IsExported() && leadsTo(wanted, f.Type, seen) {
				return true
			}
		}
	}
	return false
}
