package wiretext

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// replacement stands for bytes that are not UTF-8.
const replacement = "\uFFFD"

// Append appends an encoded answer to b. If necessary, it encodes the [Repaired] one.
func Append(b []byte, m proto.Message) ([]byte, error) {
	if encoded, err := (proto.MarshalOptions{}).MarshalAppend(b, m); err == nil {
		return encoded, nil
	}
	return proto.MarshalOptions{}.MarshalAppend(b, Repaired(m))
}

// Repaired returns a copy of a message in which all strings are UTF-8. It is for answers: a request that was
// repaired could reach something else than its sender meant.
func Repaired(m proto.Message) proto.Message {
	m = proto.Clone(m) // its maps and lists may be those of a leader
	new(repair).message(m.ProtoReflect(), "")
	return m
}

// Check reports which string of a request is not UTF-8.
func Check(m proto.Message) error {
	var r repair
	r.message(proto.Clone(m).ProtoReflect(), "")
	return r.first
}

// repair changes the strings of a message.
type repair struct {
	first error // about the first string that it has changed
}

// message repairs a message, which is in the given field of another one.
func (r *repair) message(m protoreflect.Message, in protoreflect.Name) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch name := nameOf(f, in); {
		case f.IsMap():
			r.entries(v.Map(), name)
		case f.IsList():
			for list, i := v.List(), 0; i < list.Len(); i++ {
				list.Set(i, r.value(list.Get(i), name))
			}
		default:
			m.Set(f, r.value(v, name))
		}
		return true
	})
}

// entries repairs a map. Keys that were different stay so.
func (r *repair) entries(m protoreflect.Map, name protoreflect.Name) {
	var invalid []string
	m.Range(func(key protoreflect.MapKey, v protoreflect.Value) bool {
		if text, ok := key.Interface().(string); ok && !utf8.ValidString(text) {
			invalid = append(invalid, text)
		}
		m.Set(key, r.value(v, name))
		return true
	})
	slices.Sort(invalid)
	keyOf := func(text string) protoreflect.MapKey { return protoreflect.ValueOfString(text).MapKey() }
	for _, old := range invalid {
		valid := r.text(old, name)
		for m.Has(keyOf(valid)) {
			valid += replacement
		}
		m.Set(keyOf(valid), m.Get(keyOf(old)))
		m.Clear(keyOf(old))
	}
}

func (r *repair) value(v protoreflect.Value, name protoreflect.Name) protoreflect.Value {
	switch inner := v.Interface().(type) {
	case string:
		return protoreflect.ValueOfString(r.text(inner, name))
	case protoreflect.Message:
		r.message(inner, name)
	}
	return v
}

func (r *repair) text(text string, name protoreflect.Name) string {
	if r.first == nil && !utf8.ValidString(text) {
		r.first = notUTF8(name, text)
	}
	return strings.ToValidUTF8(text, replacement)
}

// nameOf returns what people call a field. That of a wrapper, or of an entry of a map, has the name of the outer one.
func nameOf(f protoreflect.FieldDescriptor, outer protoreflect.Name) protoreflect.Name {
	if of := f.ContainingMessage(); of.IsMapEntry() || of.FullName() == "google.protobuf.StringValue" {
		return outer
	}
	return f.Name()
}

func notUTF8(field protoreflect.Name, text string) error {
	return fmt.Errorf("the text %.64q in the field %s is not UTF-8", text, field)
}
