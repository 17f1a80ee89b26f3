package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/schedule"
)

// This file finds the field of a request that is wrong, and says so in the words of JSON.

// hasOwnDecoding reports whether a type has a struct that decodes itself. A decoder does not tell it to refuse unknown
// fields, and in answers and in stored data it must not.
var hasOwnDecoding = typeSearch(func(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t != reflect.TypeFor[time.Time]() && reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]())
})

// errOtherShape ends a search for unknown fields: the JSON has a list or an object that the type lacks.
var errOtherShape = errors.New("other shape")

// unknownField returns an error if JSON has a field that a type lacks.
func unknownField(data []byte, t reflect.Type) error {
	if !json.Valid(data) { // which also limits the depth
		return nil
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if err := checkValue(d, t, "the request"); err != errOtherShape {
		return err
	}
	return nil
}

// checkValue reads the next value, which has a name and should have a type.
func checkValue(d *json.Decoder, t reflect.Type, name string) error {
	if t.Kind() == reflect.Pointer {
		return checkValue(d, t.Elem(), name)
	}
	if t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 { // a payload may have any fields
		return d.Decode(new(json.RawMessage))
	}
	opening, err := d.Token()
	if _, isDelim := opening.(json.Delim); !isDelim {
		return err
	}
	switch k := t.Kind(); {
	case opening == json.Delim('[') && k == reflect.Slice:
		for err == nil && d.More() {
			err = checkValue(d, t.Elem(), name)
		}
	case opening == json.Delim('{') && (k == reflect.Struct || k == reflect.Map):
		for err == nil && d.More() {
			err = checkField(d, t, name)
		}
	default:
		return errOtherShape
	}
	if err == nil {
		_, err = d.Token()
	}
	return err
}

// checkField reads the next field of an object.
func checkField(d *json.Decoder, object reflect.Type, name string) error {
	token, err := d.Token()
	if err != nil {
		return err
	}
	if object.Kind() == reflect.Map {
		return checkValue(d, object.Elem(), name)
	}
	key, fields := token.(string), jsonFields(object)
	for known, t := range fields {
		if strings.EqualFold(known, key) { // as the decoder does
			return checkValue(d, t, known)
		}
	}
	return fmt.Errorf("unknown field %.100q; %s has the fields %v", key, name, slices.Sorted(maps.Keys(fields)))
}

// jsonFields returns the types of a struct's fields, by their names in JSON.
func jsonFields(t reflect.Type) map[string]reflect.Type {
	fields := map[string]reflect.Type{}
	if t == reflect.TypeFor[schedule.Target]() { // its own JSON form has these two for one field
		fields["input"], fields["inputBytes"] = reflect.TypeFor[Value](), reflect.TypeFor[[]byte]()
	}
	for f := range t.Fields() {
		switch name, _, _ := strings.Cut(f.Tag.Get("json"), ","); {
		case name == "" && f.Anonymous:
			maps.Copy(fields, jsonFields(f.Type))
		case name == "" && f.IsExported():
			fields[strings.ToLower(f.Name[:1])+f.Name[1:]] = f.Type
		case name != "-" && f.IsExported():
			fields[name] = f.Type
		}
	}
	return fields
}

// wrongType says what a field should be, without the names of Go types.
func wrongType(e *json.UnmarshalTypeError) error {
	want := "another value"
	switch zero, k := reflect.Zero(e.Type), e.Type.Kind(); {
	case e.Type == reflect.TypeFor[time.Duration]():
		want = "a whole number of nanoseconds"
	case e.Type == reflect.TypeFor[schedule.Duration]():
		want = `a duration such as "90s"`
	case zero.CanInt() || zero.CanUint():
		want = "a whole number in its range"
	case zero.CanFloat():
		want = "a number"
	case k == reflect.String:
		want = "a string"
	case k == reflect.Bool:
		want = "true or false"
	case k == reflect.Slice:
		want = "a list"
	case k == reflect.Struct || k == reflect.Map:
		want = "an object"
	}
	if e.Field == "" {
		return fmt.Errorf("want %s, not %.100s", want, e.Value)
	}
	return fmt.Errorf("in %.100s: want %s, not %.100s", e.Field, want, e.Value)
}
