package fields

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// A message may come from outside, with fields that no code wants. So only those count that some release declares.
// A path names such a field, as in ".lines.price". It skips lists, and has "*" for the keys of a map.

// maxNameBytes bounds the names in a [Catalog]. Code may make up a name for each run.
const maxNameBytes = 64 << 10

// Catalog has the types with which a program declares its messages. It is safe for concurrent use. The zero value is ready.
type Catalog struct {
	mu    sync.Mutex       // guards the fields below
	types map[string][]any // each is a reflect.Type, or the paths of a type in another language
	bytes int
}

// Add notes a declaration. One message may have several.
func (c *Catalog) Add(message string, t reflect.Type) {
	if In(t) {
		c.add(message, t)
	}
}

// AddSchema is [Catalog.Add] for a JSON Schema that was decoded without a type.
func (c *Catalog) AddSchema(message string, schema any) {
	if paths := pathsInSchema(schema); len(paths) > 0 {
		c.add(message, strings.Join(paths, " "))
	}
}

func (c *Catalog) add(message string, t any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes+len(message) > maxNameBytes || slices.Contains(c.types[message], t) {
		return
	}
	if c.types == nil {
		c.types = make(map[string][]any)
	}
	c.types[message] = append(c.types[message], t)
	c.bytes += len(message)
}

// Describe returns the paths of each message, separated by spaces, with a line for each type. The result is [Bounded].
func (c *Catalog) Describe(inJSON bool) map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make(map[string]string)
	for message, types := range c.types {
		lines := make(map[string]bool)
		for _, t := range types {
			if line, ok := t.(string); ok {
				lines[line] = true
				continue
			}
			paths, s := make(map[string]bool), sampler{open: make(map[reflect.Type]bool), anyCodec: !inJSON}
			addPaths(paths, "", s.of(t.(reflect.Type)))
			delete(paths, "")
			lines[strings.Join(slices.Sorted(maps.Keys(paths)), " ")] = true
		}
		if text := strings.Join(slices.Sorted(maps.Keys(lines)), "\n"); text != "" {
			all[message] = text
		}
	}
	return Bounded(all)
}

func addPaths(paths map[string]bool, path string, sample any) {
	if items, isList := sample.([]any); isList {
		addPaths(paths, path, items[0])
		return
	}
	parts := fieldsOf(sample)
	if len(parts) == 0 {
		paths[path] = true
	}
	for name, part := range parts {
		addPaths(paths, path+segment(name), part)
	}
}

var punctuation = strings.NewReplacer("_", "", ".", "", " ", "")

// segment is the same for the spellings that codecs give a name.
func segment(name string) string { return "." + punctuation.Replace(strings.ToLower(name)) }

// otherNames returns what other codecs may call a field, apart from spellings of its name in JSON.
func otherNames(f reflect.StructField, inJSON string) (names []string) {
	for _, codec := range []string{"msgpack", "msg", "cbor", "codec", "bson", "yaml"} {
		name, _, _ := strings.Cut(f.Tag.Get(codec), ",")
		if name = cmp.Or(name, f.Name); segment(name) != segment(inJSON) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// AddNew adds the paths of each message that another release declares unlike the own one. Both are from
// [Catalog.Describe]. Nothing says which type of a message has become which, so each type that only one release has is
// compared with the most similar ones of the other.
func AddNew(paths map[string][]string, other, own map[string]string) {
	for message, described := range other {
		compare := func(their, our string) {
			if more := without(extraPaths(their, our), paths[message]); len(more) > 0 {
				paths[message] = append(paths[message], more...)
			}
		}
		theirs, ours := strings.Split(described, "\n"), strings.Split(own[message], "\n")
		pairTypes(theirs, ours, compare)
		pairTypes(ours, theirs, func(our, their string) { compare(their, our) })
	}
}

// pairTypes pairs each type that others lack with the most similar of them. It prefers those that have changed, too.
func pairTypes(types, others []string, pair func(t, other string)) {
	candidates := without(others, types)
	if len(candidates) == 0 {
		candidates = others
	}
	for _, t := range without(types, others) {
		byDistance := make(map[int][]string)
		for _, c := range candidates {
			distance := len(extraPaths(t, c)) + len(extraPaths(c, t))
			byDistance[distance] = append(byDistance[distance], c)
		}
		for _, c := range byDistance[slices.Min(slices.Collect(maps.Keys(byDistance)))] {
			pair(t, c)
		}
	}
}

// extraPaths returns the paths of a type that another one lacks.
func extraPaths(t, other string) []string { return without(strings.Fields(t), strings.Fields(other)) }

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}

// Only returns the trip of a payload that has nothing but the fields with these paths.
func (t RoundTrip) Only(paths []string) RoundTrip {
	t.Before = only(t.Before, paths)
	return t
}

// only returns nil if a value has nothing at the paths.
func only(v any, paths []string) any {
	if slices.Contains(paths, "") {
		return v
	}
	if items, isList := v.([]any); isList {
		kept := make([]any, len(items))
		for i, item := range items {
			kept[i] = only(item, paths)
		}
		if !slices.ContainsFunc(kept, func(item any) bool { return item != nil }) {
			return nil
		}
		return kept
	}
	kept := make(map[string]any)
	for name, value := range fieldsOf(v) {
		if rest := append(below(paths, segment(name)), below(paths, ".*")...); len(rest) > 0 {
			if part := only(value, rest); part != nil {
				kept[name] = part
			}
		}
	}
	if len(kept) == 0 {
		return nil
	}
	return kept
}

// below returns the rest of each path that begins with a segment.
func below(paths []string, first string) (rests []string) {
	for _, path := range paths {
		if rest, ok := strings.CutPrefix(path, first); ok && (rest == "" || rest[0] == '.') {
			rests = append(rests, rest)
		}
	}
	return rests
}
