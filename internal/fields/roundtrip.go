package fields

import (
	"fmt"
	"reflect"
	"slices"
)

// RoundTrip has a payload, and the encoding of the value that code has decoded from it. The zero value loses nothing.
type RoundTrip struct {
	Before, After any  // the two, decoded without a type
	Opaque        bool // the codec cannot do that, as gob cannot
	Shorter       bool // the encoding is shorter than the payload
	None          bool // the type has no encoding at all
}

// Loss returns a field that the code drops; "*" if it has no name. d may be nil; see [missingField].
func (t RoundTrip) Loss(rule Rule, d *Declared) (field string, lost bool) {
	switch _, named := t.Before.(map[string]any); {
	case t.Opaque, t.None && d == nil:
		_, ignored := d.field("*")
		return "*", rule == NonNull && t.Shorter && !ignored
	case t.After == nil && d != nil && !max(rule, NonEmpty).counts(t.Before):
		return "", false
	case t.None && !named:
		return "*", true
	}
	return missingField(t.After, t.Before, rule, d)
}

// AddedField returns a field of the code that the payload lacks. Together with a loss, that suggests a renaming.
func (t RoundTrip) AddedField() (field string, added bool) {
	return missingField(t.Before, t.After, everything, nil)
}

// AddsValue reports whether decoding has made a value that the payload lacks, as a migration does. Code that merely
// does not know a field makes none.
func (t RoundTrip) AddsValue(d *Declared) bool {
	had, has := fieldsOf(t.Before), fieldsOf(t.After)
	switch {
	case t.After == nil:
		return false
	case t.Before != nil && reflect.TypeOf(t.Before) != reflect.TypeOf(t.After):
		return true
	case has == nil && t.Before == nil:
		return NonEmpty.counts(t.After)
	case has == nil:
		return !reflect.DeepEqual(t.Before, t.After)
	}
	for name, value := range has {
		old, ok := had[name]
		if ok && reflect.DeepEqual(old, value) {
			continue
		}
		part, _ := d.field(name)
		if !ok && part != nil && part.item {
			return true
		} else if !ok && fieldOf(had, name) != nil {
			part = nil // the payload has its items under another spelling
		}
		if (RoundTrip{Before: old, After: value}).AddsValue(part) {
			return true
		}
	}
	return false
}

// missingField returns the first of [missingFields] by name, and no path, because the keys of maps may be secret.
func missingField(part, whole any, rule Rule, d *Declared) (first string, found bool) {
	for _, f := range missingFields(part, whole, rule, d) {
		if !found || f.Name < first {
			first, found = f.Name, true
		}
	}
	return first, found
}

// missingFields returns the fields at any depth of whole that part lacks, and whose values count. Both are decoded without a type.
// With d, it overlooks what the type ignores, spells in another way, omits, moves within a list, or has decoded into another form.
func missingFields(part, whole any, rule Rule, d *Declared) (all []Dropped) {
	if d != nil && part != nil && reflect.TypeOf(part) != reflect.TypeOf(whole) {
		items, isList := whole.([]any)
		if !isList || !d.isPlainArray() || rule == OnReplay {
			return nil
		}
		part = slices.Repeat([]any{part}, len(items)) // omitzero has left out the array, and so each of its items
	}
	kept := fieldsOf(part)
	list, isList := part.([]any)
	hasItem := itemsOf(list)
	for name, value := range fieldsOf(whole) {
		inner, ok := kept[name]
		if k := reflect.ValueOf(value).Kind(); ok && k != reflect.Map && k != reflect.Slice {
			continue // it has no fields
		}
		below, ignored := d.field(name)
		if !ok {
			inner, ok = below.keptIn(kept, name)
		}
		var missing []Dropped
		if ok {
			missing = missingFields(inner, value, rule, below)
		} else if !ignored && (kept == nil || rule.counts(value)) { // an unknown case of a oneof becomes null
			missing = []Dropped{{Name: name, value: value}}
		}
		if len(missing) == 0 || d != nil && isList && hasItem(value) {
			continue
		}
		for _, f := range missing {
			if _, isItem := whole.([]any); !isItem {
				f.Path = segment(name) + f.Path
			}
			all = append(all, f)
		}
	}
	return all
}

// itemsOf returns a function that reports whether a list has an item at any position.
func itemsOf(list []any) func(any) bool {
	var items map[string]bool
	return func(item any) bool {
		if items == nil {
			items = make(map[string]bool, len(list))
			for _, one := range list {
				items[fmt.Sprintf("%#v", one)] = true
			}
		}
		return items[fmt.Sprintf("%#v", item)]
	}
}
