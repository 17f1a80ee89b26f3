package fields

import (
	"fmt"
	"reflect"
)

// Rule says which values count as lost if code drops their field.
type Rule uint8

// The rules, from the strictest to the most lenient.
const (
	everything Rule = iota
	// NonNull even counts empty values, because newer code may have a pointer there, or a default.
	NonNull
	// NonEmpty counts all but null, false, 0, "", the zero time, a list without items, and an object with only such
	// values. An empty object within another one counts: it may be a member of a set.
	NonEmpty
	// OnReplay is NonEmpty, but overlooks a set in a map[any]any, and the fields in an array that the code omits.
	// Release 0.5 has begun runs that drop those.
	OnReplay
	noSets
)

// counts takes a value that was decoded without a type.
func (r Rule) counts(v any) bool {
	if v == nil || r <= NonNull {
		return v != nil || r == everything
	}
	switch v := v.(type) {
	case []any:
		return len(v) > 0
	case map[string]any:
	case map[any]any:
		if r == OnReplay {
			r = noSets
		}
	default:
		return !reflect.ValueOf(v).IsZero() && v != "0001-01-01T00:00:00Z"
	}
	for _, value := range fieldsOf(v) {
		if r.isMember(value) || r.counts(value) {
			return true
		}
	}
	return false
}

func (r Rule) isMember(v any) bool {
	switch v := v.(type) {
	case map[string]any:
		return len(v) == 0 && r != noSets
	case map[any]any:
		return len(v) == 0 && r == NonEmpty
	}
	return false
}

// fieldsOf returns the parts of a value that was decoded without a type.
func fieldsOf(v any) map[string]any {
	switch v := v.(type) {
	case map[string]any:
		return v
	case map[any]any:
		fields := make(map[string]any, len(v))
		for name, value := range v {
			fields[fmt.Sprint(name)] = value
		}
		return fields
	case []any:
		fields := make(map[string]any, len(v))
		for i, value := range v {
			fields[fmt.Sprint(i)] = value
		}
		return fields
	}
	return nil
}
