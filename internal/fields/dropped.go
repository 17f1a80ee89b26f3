package fields

import (
	"maps"
	"slices"
	"strings"
)

// Dropped is a part of a payload that code does not keep.
type Dropped struct {
	Name  string // the end of its path, as the payload spells it
	Path  string // as in a [Catalog], but with the keys of maps; empty: the whole payload
	value any
}

// Dropped returns all fields that the code drops, unless they are null.
func (t RoundTrip) Dropped(d *Declared) []Dropped {
	return missingFields(t.After, t.Before, NonNull, d)
}

// DroppedAt returns a part of a payload that was decoded without a type. steps are the keys and indexes that lead to it.
func DroppedAt(payload any, steps []any) Dropped {
	d := Dropped{value: payload}
	for _, step := range steps {
		if name, isKey := step.(string); isKey {
			d.Name, d.Path, d.value = name, d.Path+segment(name), fieldsOf(d.value)[name]
		} else if items, _ := d.value.([]any); step != nil {
			index, _ := step.(float64)
			if d.value = nil; index >= 0 && index < float64(len(items)) {
				d.value = items[int(index)]
			}
		}
	}
	return d
}

// Counts reports whether its value is lost by a rule.
func (d Dropped) Counts(rule Rule) bool { return rule.counts(d.value) }

// Among returns a field in it that has one of the paths of a [Catalog], and whose value counts.
func (d Dropped) Among(paths []string, rule Rule) (name string, found bool) {
	for step := range strings.SplitSeq(d.Path, ".") {
		if step != "" && !slices.Contains(paths, "") {
			paths = append(below(paths, "."+step), below(paths, ".*")...)
		}
	}
	part := only(d.value, paths)
	if d.Name != "" {
		return d.Name, rule.counts(part)
	}
	return missingField(map[string]any{}, part, rule, nil)
}

// pathsInSchema returns the paths of the fields that a JSON Schema names, as a [Catalog] has them. It takes any JSON.
func pathsInSchema(schema any) []string {
	w := schemaWalk{paths: make(map[string]bool)}
	w.visit("", schema, schema, nil)
	return slices.Sorted(maps.Keys(w.paths))
}

type schemaWalk struct {
	paths map[string]bool
	parts int
}

// visit adds the paths of a part of the schema root. open are the references that have led to it.
func (w *schemaWalk) visit(path string, part, root any, open []string) {
	if w.parts++; w.parts > maxParts {
		return
	}
	if list, ok := part.([]any); ok {
		for _, one := range list {
			w.visit(path, one, root, open)
		}
		return
	}
	schema, _ := part.(map[string]any)
	if schema["$defs"] != nil { // a schema may embed another
		root = schema
	}
	if ref, ok := schema["$ref"].(string); ok && !slices.Contains(open, ref) {
		target := root
		for _, step := range strings.Split(ref, "/")[1:] {
			target = fieldsOf(target)[step]
		}
		w.visit(path, target, root, append(slices.Clip(open), ref))
	}
	for _, keyword := range []string{"items", "prefixItems", "anyOf", "oneOf", "allOf"} {
		if inner := schema[keyword]; inner != nil {
			w.visit(path, inner, root, open)
		}
	}
	properties := fieldsOf(schema["properties"])
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		w.field(path, segment(name), properties[name], root, open)
	}
	if values, ok := schema["additionalProperties"].(map[string]any); ok && len(properties) == 0 {
		w.field(path, ".*", values, root, open)
	}
}

// field replaces the path of an object by that of its field, because a path stands for all below it.
func (w *schemaWalk) field(object, name string, part, root any, open []string) {
	delete(w.paths, object)
	w.paths[object+name] = true
	w.visit(object+name, part, root, open)
}
