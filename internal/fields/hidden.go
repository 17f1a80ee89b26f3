package fields

import (
	"reflect"
	"slices"

	"github.com/reprise-run/reprise/internal/jsonrules"
)

// place is a type in a value that may be addressable. Package json calls methods with a
// pointer receiver only there.
type place struct {
	t           reflect.Type
	addressable bool
}

// HiddenIn returns a type, t or a part of it, of which JSON encodes nothing although it has fields; nil if there is none.
func HiddenIn(t reflect.Type, addressable bool) reflect.Type {
	return hiddenIn(t, addressable, map[place]bool{})
}

func hiddenIn(t reflect.Type, addressable bool, seen map[place]bool) reflect.Type {
	at := place{t, addressable}
	if seen[at] || jsonrules.Encodes(t) || addressable && jsonrules.Encodes(reflect.PointerTo(t)) {
		return nil
	}
	seen[at] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		return hiddenIn(t.Elem(), true, seen)
	case reflect.Array:
		return hiddenIn(t.Elem(), addressable, seen)
	case reflect.Map:
		return hiddenIn(t.Elem(), false, seen)
	case reflect.Struct:
		if t.PkgPath() == "sync" { // a lock is no data
			return nil
		}
		if t.PkgPath() == "net/url" && t.Name() == "URL" { // few have a user, and [Plan.Lost] finds those
			return nil
		}
	default:
		return nil
	}
	exported, hidden := false, false
	for _, f := range reflect.VisibleFields(t) {
		switch {
		case f.Anonymous && isStruct(f.Type): // its fields follow
		case !f.IsExported():
			hidden = hidden || f.Type.Size() > 0 && !isProtobufs(t, f.Name)
		default:
			exported = true
			if jsonrules.TagOf(f).Skip {
				continue
			}
			if part := hiddenIn(f.Type, addressable, seen); part != nil {
				return part
			}
		}
	}
	if hidden && !exported {
		return t
	}
	return nil
}

// isProtobufs reports whether the field of t is one that every protobuf message has beside its
// data.
func isProtobufs(t reflect.Type, field string) bool {
	return isProtobuf(t) && slices.Contains([]string{"state", "sizeCache", "unknownFields"}, field)
}

// isStruct reports whether t is a struct or a pointer to one.
func isStruct(t reflect.Type) bool {
	return t.Kind() == reflect.Struct || t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct
}
