package snapshot

import (
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/reprise-run/reprise/internal/jsonrules"
)

// form says how the values of a type are copied.
type form struct {
	flat          bool // an assignment copies all that counts
	encodesItself bool // so encoding/json may see its unexported fields
	locked        bool // it is a struct with a lock
	fields        []field
}

// field is a field of a struct that is not flat.
type field struct {
	index   int
	visible bool // to encoding/json
}

var forms sync.Map // *form by reflect.Type

func formOf(t reflect.Type) *form {
	if f, ok := forms.Load(t); ok {
		return f.(*form)
	}
	f := &form{encodesItself: encodesItself(t) || encodesItself(reflect.PointerTo(t))}
	switch t.Kind() {
	case reflect.Pointer:
		f.flat = t.Elem().Kind() == reflect.Struct && isMachinery(t.Elem()) && !f.encodesItself
	case reflect.Slice, reflect.Map, reflect.Interface:
	case reflect.Array:
		f.flat = formOf(t.Elem()).flat
	case reflect.Struct:
		for i := range t.NumField() {
			sf := t.Field(i)
			f.locked = f.locked || sf.Type.PkgPath() == "sync" || sf.Type.Kind() == reflect.Pointer && sf.Type.Elem().PkgPath() == "sync"
			if !formOf(sf.Type).flat {
				f.fields = append(f.fields, field{i, (sf.IsExported() || sf.Anonymous) && sf.Tag.Get("json") != "-"})
			}
		}
		f.flat = len(f.fields) == 0 || isMachinery(t)
	default:
		f.flat = true
	}
	forms.Store(t, f)
	return f
}

func encodesItself(t reflect.Type) bool {
	return jsonrules.Encodes(t) || t.Implements(reflect.TypeFor[interface{ IsZero() bool }]())
}

// machinery are the packages, with those below them, whose structs refer only to what never changes or is no data.
var machinery = []string{
	"time", "unique", "weak", "reflect", "runtime", "internal", "sync", "context", "os", "log",
	"google.golang.org/protobuf/internal", "google.golang.org/protobuf/reflect", module + "/engine",
}

const module = "github.com/reprise-run/reprise"

func isMachinery(t reflect.Type) bool {
	return t.PkgPath() == module && slices.Contains([]string{"Orchestration", "Registry", "Section", "future"}, t.Name()) ||
		slices.ContainsFunc(machinery, func(path string) bool { return strings.HasPrefix(t.PkgPath()+"/", path+"/") })
}

// isService reports whether v points to something with a lock. Other goroutines may be changing that.
func isService(v reflect.Value) bool {
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	return v.Kind() == reflect.Pointer && formOf(v.Type().Elem()).locked
}
