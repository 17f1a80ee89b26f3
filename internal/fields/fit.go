package fields

import (
	"cmp"
	"encoding/json"
	"math"
	"strings"
)

// Fit says what code does with an input.
type Fit uint8

// The fits, from the best to the worst.
const (
	Keeps   Fit = iota // it gets all of the input
	Unsure             // a type, or a part of it, is not known
	Drops              // it does not see a field
	Refuses            // it cannot decode the input
)

// MaxReadBytes is the size of the largest JSON that [Read] decodes. It runs in the loop of a leader.
const MaxReadBytes = 64 << 10

// Value is a decoded description or payload. The zero value is an unknown one.
type Value struct {
	json  any
	known bool
}

// Read decodes a description, or a payload. The value is unknown for "", for a large payload, and for all but JSON.
func Read[T ~string | ~[]byte](text T) (v Value) {
	v.known = len(text) <= MaxReadBytes && json.Unmarshal([]byte(text), &v.json) == nil
	return v
}

// Known reports whether [Read] could decode the value.
func (v Value) Known() bool { return v.known }

// MayDrop reports whether a description is that of a type that can drop a part of an input.
func MayDrop(description string) bool {
	return description == None || strings.Contains(description, "{")
}

// Takes says what code with this input type does with what a caller sends: a payload, or any value of the caller's
// type. field is the path of a field that does not fit. Only a [NonEmpty] one can be dropped.
func (v Value) Takes(sent Value) (_ Fit, field string) {
	if !v.known || !sent.known {
		return Unsure, ""
	}
	return takes(v.json, sent.json)
}

func takes(own, sent any) (worst Fit, field string) {
	// Among equals it keeps the first name, so that the order of a map does not show.
	note := func(name string, own, sent any) {
		fit, inner := takes(own, sent)
		if fit == Keeps {
			return
		}
		if path := strings.Trim(name+"."+inner, "."); cmp.Or(cmp.Compare(fit, worst), cmp.Compare(field, path)) > 0 {
			worst, field = fit, path
		}
	}
	ownText, _ := own.(string)
	sentText, _ := sent.(string)
	switch {
	case sent == nil || ownText == "?" || own == nil && !NonEmpty.counts(sent):
		return Keeps, ""
	case own == nil:
		return Drops, ""
	case ownText != sentText && (isOpaque(ownText) || isOpaque(sentText)):
		return Unsure, ""
	}
	ok := false
	switch own := own.(type) {
	case bool:
		_, ok = sent.(bool)
	case string:
		_, ok = sent.(string)
	case float64:
		n, isNumber := sent.(float64)
		ok = isNumber && (own != 1 || n == math.Trunc(n))
	case []any:
		items, isList := sent.([]any)
		if ok = isList && len(own) > 0; ok {
			for _, item := range items {
				note("", own[0], item)
			}
		}
	case map[string]any:
		var fields map[string]any
		fields, ok = sent.(map[string]any)
		for name, value := range fields {
			if each, isMap := own["*"]; isMap {
				note("*", each, value) // the key is the user's data
			} else {
				note(name, fieldOf(own, name), value)
			}
		}
	}
	if !ok {
		return Refuses, ""
	}
	return worst, field
}

// fieldOf finds a field as encoding/json does; nil if there is none.
func fieldOf(fields map[string]any, name string) any {
	if exact, ok := fields[name]; ok {
		return exact
	}
	for other, value := range fields {
		if strings.EqualFold(other, name) {
			return value
		}
	}
	return nil
}
