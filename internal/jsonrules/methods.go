package jsonrules

import (
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"reflect"
	"slices"
)

// Encoders has an interface for each method by which a type can encode itself. The first one that it has counts.
var Encoders = []reflect.Type{
	reflect.TypeFor[jsonv2.MarshalerTo](), reflect.TypeFor[json.Marshaler](),
	reflect.TypeFor[encoding.TextAppender](), reflect.TypeFor[encoding.TextMarshaler](),
}

var decoders = []reflect.Type{
	reflect.TypeFor[jsonv2.UnmarshalerFrom](), reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](),
}

// jsonMethods is how many of the encoders and decoders deal with JSON. The others deal with a text.
const jsonMethods = 2

// Encodes reports whether a type encodes itself, as JSON or as a text.
func Encodes(t reflect.Type) bool { return hasAny(t, Encoders) }

// Decodes reports whether a type decodes itself, from JSON or from a text.
func Decodes(t reflect.Type) bool { return hasAny(t, decoders) }

// EncodesJSON is like [Encodes], but a text does not count.
func EncodesJSON(t reflect.Type) bool { return hasAny(t, Encoders[:jsonMethods]) }

// DecodesJSON is like [Decodes], but a text does not count.
func DecodesJSON(t reflect.Type) bool { return hasAny(t, decoders[:jsonMethods]) }

// hasAny overlooks the methods of [json.Number], whose form is known.
func hasAny(t reflect.Type, interfaces []reflect.Type) bool {
	return t != reflect.TypeFor[json.Number]() && t != reflect.TypeFor[*json.Number]() && slices.ContainsFunc(interfaces, t.Implements)
}
