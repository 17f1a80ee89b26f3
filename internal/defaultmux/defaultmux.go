package defaultmux

import (
	"net/http"
	"reflect"
	"slices"
)

// Remove removes patterns from the default mux, and leaves all others as they are. A program may add them again. Call
// it from the init function of a package that imports the library, so that the patterns are there.
func Remove(patterns ...string) { remove(http.DefaultServeMux, patterns) }

// remove empties the mux and fills it again, because a mux cannot forget a pattern. It keeps its address, which other
// packages may hold already.
func remove(mux *http.ServeMux, patterns []string) {
	all, whole := routes{}, reflect.ValueOf(mux).Elem()
	all.collect(whole.FieldByName("tree"))
	if !slices.ContainsFunc(patterns, func(p string) bool { return all[p] != nil }) {
		return // also if a release of Go has another kind of mux; a test notices that
	}
	whole.SetZero()
	for pattern, handler := range all {
		if !slices.Contains(patterns, pattern) {
			mux.Handle(pattern, handler)
		}
	}
}

// routes are the handlers of a mux by their patterns.
type routes map[string]http.Handler

// collect adds those in a part of the mux's tree. A mux has no method that lists them.
func (r routes) collect(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		r.collect(v.Elem())
	case reflect.Slice, reflect.Map:
		for _, element := range v.Seq2() {
			r.collect(element)
		}
	case reflect.Struct:
		pattern, handler := v.FieldByName("pattern"), v.FieldByName("handler")
		if pattern.Kind() == reflect.Pointer && !pattern.IsNil() && handler.CanAddr() && handler.Type() == reflect.TypeFor[http.Handler]() {
			r[pattern.Elem().FieldByName("str").String()] = *(*http.Handler)(handler.Addr().UnsafePointer())
		}
		for i := range v.NumField() {
			r.collect(v.Field(i))
		}
	}
}
