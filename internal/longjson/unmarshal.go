package longjson

import (
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/jsonrules"
)

// longBytes is the length from which a string is worth lifting.
const longBytes = 512

// minBytes is the length from which a text is searched for such strings.
const minBytes = 8 * longBytes

// Unmarshal has the same result and the same error as [json.Unmarshal]. The value does not refer to data.
func Unmarshal(data []byte, v any) error {
	if len(data) >= minBytes && unmarshalLifted(data, v, longBytes) {
		return nil
	}
	return json.Unmarshal(data, v)
}

// unmarshalLifted decodes data with its strings of at least long bytes lifted. If it returns false, v is unchanged.
func unmarshalLifted(data []byte, v any, long int) bool {
	p := reflect.ValueOf(v)
	// A value that is not zero may hold any type in an interface, or a string that looks like a marker.
	if p.Kind() != reflect.Pointer || p.IsNil() || !p.Elem().IsZero() || !isPlain(p.Type()) {
		return false
	}
	rest, texts := lift(data, long)
	if len(texts) == 0 {
		return false
	}
	// A marker is no valid base64, number or time. So it is an error wherever it does not stay a string.
	if json.Unmarshal(rest, v) != nil {
		p.Elem().SetZero()
		return false
	}
	restore(p, texts)
	return true
}

// restore replaces the markers in a value, which was zero before it was decoded.
func restore(v reflect.Value, texts []string) {
	switch v.Kind() {
	case reflect.String:
		if number, ok := strings.CutPrefix(v.String(), marker); ok {
			i, _ := strconv.Atoi(number) // lift has written it
			v.SetString(texts[i])
		}
	case reflect.Pointer:
		restore(v.Elem(), texts)
	case reflect.Struct:
		if v.Type() == timeType {
			return
		}
		for i := range v.NumField() {
			restore(v.Field(i), texts)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			restore(v.Index(i), texts)
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); {
			v.SetMapIndex(it.Key(), restored(it.Value(), texts))
		}
	case reflect.Interface:
		if !v.IsNil() {
			v.Set(restored(v.Elem(), texts))
		}
	}
}

// restored is like restore for a value that cannot be changed in its place.
func restored(v reflect.Value, texts []string) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	restore(copied, texts)
	return copied
}

var (
	plainTypes sync.Map // the results of isPlain

	timeType = reflect.TypeFor[time.Time]()
)

// isPlain reports whether no part of a type decodes itself, except for times. Such code would see the markers.
func isPlain(t reflect.Type) bool {
	plain, ok := plainTypes.Load(t)
	if !ok {
		plain = partsArePlain(t, make(map[reflect.Type]bool))
		plainTypes.Store(t, plain)
	}
	return plain.(bool)
}

func partsArePlain(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || t == timeType {
		return true
	}
	seen[t] = true
	if jsonrules.Decodes(reflect.PointerTo(t)) {
		return false
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Array:
		return partsArePlain(t.Elem(), seen)
	case reflect.Slice:
		return t.Elem().Kind() != reflect.Uint8 && partsArePlain(t.Elem(), seen) // base64 would be lifted in vain
	case reflect.Map:
		return partsArePlain(t.Key(), seen) && partsArePlain(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			// With this option, a short string is decoded twice, and may then look like a marker.
			if k := f.Type.Kind(); (k == reflect.String || k == reflect.Pointer) && jsonrules.TagOf(f).Has("string") {
				return false
			}
			if (f.IsExported() || f.Anonymous) && !partsArePlain(f.Type, seen) {
				return false
			}
		}
	}
	return true
}
