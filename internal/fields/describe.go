package fields

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/jsonrules"
)

// The descriptions of a type that takes all, and of one that takes nothing.
const (
	Any  = `"?"`
	None = "null"
)

const (
	// maxParts bounds the work for one type.
	maxParts = 1024
	// maxBytes bounds the samples of one kind of code, and likewise its hashes. Each worker sends them to all nodes.
	maxBytes = 12 << 10
)

// Describe returns the description of a type. What a codec other than JSON makes of the fields is not known.
func Describe(t reflect.Type, inJSON bool) string {
	s := sampler{open: make(map[reflect.Type]bool)}
	sample := s.of(t)
	if !inJSON && sample != "?" {
		sample = opaque(t)
	}
	b, _ := json.Marshal(sample) // it has only plain values
	return string(b)
}

func opaque(t reflect.Type) string { return fmt.Sprintf("?%016x", codecs.ShapeOf(t).Layout) }

func isOpaque(text string) bool { return text == "?" || len(text) == 17 && text[0] == '?' }

type sampler struct {
	open  map[reflect.Type]bool // the types around the present one
	parts int
	// anyCodec adds each field under its [otherNames], too.
	anyCodec bool
}

func (s *sampler) of(t reflect.Type) any {
	s.parts++
	switch p := reflect.PointerTo(t); {
	case t == reflect.TypeFor[json.RawMessage](), t.Kind() == reflect.Interface && t.NumMethod() == 0:
		return "?"
	case t == reflect.TypeFor[time.Time]():
		return "s"
	case s.open[t], s.parts > maxParts, t == reflect.TypeFor[json.Number](), jsonrules.DecodesJSON(p), jsonrules.EncodesJSON(p):
		return opaque(t)
	case jsonrules.Decodes(p), t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return "s"
	}
	s.open[t] = true
	defer delete(s.open, t)
	switch k := t.Kind(); {
	case k == reflect.Bool:
		return true
	case k >= reflect.Int && k <= reflect.Uintptr:
		return 1
	case k == reflect.Float32 || k == reflect.Float64:
		return 0.5
	case k == reflect.String:
		return "s"
	case k == reflect.Pointer:
		return s.of(t.Elem())
	case k == reflect.Slice || k == reflect.Array:
		return []any{s.of(t.Elem())}
	case k == reflect.Map:
		return map[string]any{"*": s.of(t.Elem())}
	case k == reflect.Struct && !hasRest(t):
		return s.fields(t)
	}
	return opaque(t)
}

// hasRest reports whether a struct takes fields of any name.
func hasRest(t reflect.Type) bool {
	return slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool { return jsonrules.TagOf(f).Rest })
}

// fields returns the fields of a struct under their names in JSON.
func (s *sampler) fields(t reflect.Type) map[string]any {
	all := make(map[string]any)
	for f := range t.Fields() {
		tag := jsonrules.TagOf(f)
		name := cmp.Or(tag.Name, f.Name)
		if s.anyCodec && f.IsExported() {
			for _, other := range otherNames(f, name) {
				all[other] = s.of(f.Type)
			}
		}
		if tag.Skip || !f.IsExported() && !(f.Anonymous && isStruct(f.Type)) {
			continue
		}
		sample := s.of(f.Type)
		if inner, ok := sample.(map[string]any); ok && tag.Embeds {
			maps.Copy(inner, all) // the outer fields hide the inner ones
			all = inner
		} else if tag.Has("string") {
			all[name] = "s"
		} else {
			all[name] = sample
		}
	}
	return all
}

// Bounded returns descriptions by name that are small enough to be sent. The longest become hashes, and among very
// many names some are left out.
func Bounded(all map[string]string) map[string]string {
	bounded, bytes := make(map[string]string), 0
	for _, name := range slices.SortedFunc(maps.Keys(all), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(all[a]), len(all[b])), cmp.Compare(a, b))
	}) {
		sample := all[name]
		if hash := fmt.Sprintf(`"?%016x"`, xxhash.Sum64String(sample)); bytes+len(name)+len(sample) > maxBytes && len(hash) < len(sample) {
			sample = hash
		}
		if bytes += len(name) + len(sample); bytes <= 2*maxBytes {
			bounded[name] = sample
		}
	}
	return bounded
}
