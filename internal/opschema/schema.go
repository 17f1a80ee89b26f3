package opschema

import (
	_ "embed"
	"encoding"
	"encoding/json"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// Of returns the schema of a request or an answer, with the definitions that it needs.
func Of(message reflect.Type) *jsonschema.Schema {
	set := NewSet("#/$defs/")
	s := set.object(message)
	s.Defs = set.Named
	return s
}

// Set collects schemas that refer to each other. It is not safe for concurrent use.
type Set struct {
	prefix string
	// Named has the schema of each struct that was met, by a name such as "history.Failure".
	Named map[string]*jsonschema.Schema
}

// NewSet returns an empty set. A reference is the prefix and a name.
func NewSet(prefix string) *Set { return &Set{prefix, map[string]*jsonschema.Schema{}} }

// Schema returns the schema of a type. For a struct it is a reference, and the set gets the definition.
func (set *Set) Schema(t reflect.Type) *jsonschema.Schema {
	if s := special(t); s != nil {
		return s
	}
	switch t.Kind() {
	case reflect.Pointer:
		return set.Schema(t.Elem())
	case reflect.Slice, reflect.Array:
		return &jsonschema.Schema{Type: "array", Items: set.Schema(t.Elem())}
	case reflect.Map:
		return &jsonschema.Schema{Type: "object", AdditionalProperties: set.Schema(t.Elem())}
	case reflect.Struct:
		name := nameOf(t)
		if name == "" {
			return set.object(t)
		}
		if _, known := set.Named[name]; !known {
			set.Named[name] = nil // it may contain itself
			set.Named[name] = set.object(t)
		}
		return &jsonschema.Schema{Ref: set.prefix + name}
	}
	s, err := jsonschema.ForType(t, nil)
	if err != nil {
		panic(fmt.Sprintf("an operation has a field that JSON cannot hold: %v", err)) // a test of package api fails, too
	}
	return s
}

// object returns the schema of a struct. It allows further fields, because the answers of later releases have more.
func (set *Set) object(t reflect.Type) *jsonschema.Schema {
	s := &jsonschema.Schema{Type: "object", Description: comments()[nameOf(t)], Properties: map[string]*jsonschema.Schema{}}
	set.addFields(s, t)
	if t == reflect.TypeFor[schedule.Target]() { // its own JSON form has these two for one field
		s.Properties["input"] = &jsonschema.Schema{Description: "The input of each run: any JSON."}
		s.Properties["inputBytes"] = &jsonschema.Schema{Type: "string", ContentEncoding: "base64", Description: "The exact input, if it is not compact JSON."}
	}
	return s
}

func (set *Set) addFields(s *jsonschema.Schema, t reflect.Type) {
	for f := range t.Fields() {
		tag := strings.Split(f.Tag.Get("json"), ",")
		switch name := tag[0]; {
		case name == "" && f.Anonymous:
			set.addFields(s, f.Type)
		case name != "-" && f.IsExported():
			if f.Type == reflect.TypeFor[history.Payload]() && t.Implements(marshaler) { // that is what it has the method for
				f.Type = reflect.TypeFor[api.Value]()
			}
			field := set.Schema(f.Type)
			field.Description = strings.TrimSpace(comments()[nameOf(t)+"."+f.Name] + " " + field.Description)
			if !slices.Contains(tag, "omitempty") && !slices.Contains(tag, "omitzero") {
				s.Required, field = append(s.Required, name), orNull(f.Type, field)
			}
			s.Properties[name], s.PropertyOrder = field, append(s.PropertyOrder, name)
		}
	}
}

// orNull lets a field that is never left out be null, if its type can be nil.
func orNull(t reflect.Type, s *jsonschema.Schema) *jsonschema.Schema {
	switch k := t.Kind(); {
	case k != reflect.Pointer && k != reflect.Slice && k != reflect.Map:
	case s.Ref != "":
		return &jsonschema.Schema{Description: s.Description, AnyOf: []*jsonschema.Schema{{Ref: s.Ref}, {Type: "null"}}}
	case s.Type != "":
		s.Type, s.Types = "", []string{s.Type, "null"}
	}
	return s
}

var marshaler = reflect.TypeFor[json.Marshaler]()

// special returns the schema of a type whose JSON form does not follow from its kind; nil for others.
func special(t reflect.Type) *jsonschema.Schema {
	switch t {
	case reflect.TypeFor[api.Value](), reflect.TypeFor[api.Reason]():
		return &jsonschema.Schema{Description: `Any JSON, or {"$bytes": BASE64} for other bytes.`}
	case reflect.TypeFor[json.RawMessage]():
		return &jsonschema.Schema{Type: "object"}
	case reflect.TypeFor[time.Time]():
		return &jsonschema.Schema{Type: "string", Format: "date-time"}
	case reflect.TypeFor[time.Duration]():
		return &jsonschema.Schema{Type: "integer", Description: "In nanoseconds."}
	case reflect.TypeFor[schedule.Duration]():
		return &jsonschema.Schema{Type: "string", Examples: []any{"90s", "1h30m", "7d"}}
	}
	switch k := t.Kind(); {
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !isWord(t.Elem()):
		return &jsonschema.Schema{Type: "string", ContentEncoding: "base64"}
	case isWord(t):
		return &jsonschema.Schema{Type: "string", Enum: wordsOf(t)}
	}
	return nil
}

// isWord reports whether a type is a number that JSON has as a word, such as a status.
func isWord(t reflect.Type) bool {
	zero := reflect.Zero(t)
	return (zero.CanInt() || zero.CanUint()) && (t.Implements(marshaler) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]()))
}

// wordsOf returns the words of such a type: those that are read back as the number for which they were written.
func wordsOf(t reflect.Type) (words []any) {
	for n := range 128 {
		value, back := reflect.ValueOf(n).Convert(t), reflect.New(t)
		var word string
		text, err := json.Marshal(value.Interface())
		if err == nil && json.Unmarshal(text, back.Interface()) == nil && back.Elem().Equal(value) && json.Unmarshal(text, &word) == nil {
			words = append(words, word)
		}
	}
	return words
}

// nameOf returns a name such as "history.Failure". It is empty for a struct without a name.
func nameOf(t reflect.Type) string {
	if t.Name() == "" {
		return ""
	}
	return path.Base(t.PkgPath()) + "." + t.Name()
}

//go:embed comments.json
var commentsText []byte

// comments has the doc comments by the name of a type, or by that and the Go name of a field.
var comments = sync.OnceValue(func() (all map[string]string) {
	if err := json.Unmarshal(commentsText, &all); err != nil {
		panic(err) // the file is a part of the program
	}
	return all
})
