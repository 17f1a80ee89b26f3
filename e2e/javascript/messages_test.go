//go:build long

package javascript

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/reprise-run/reprise/api/durabletask" // registers the messages
)

const protoPackage = "reprise.durabletask.v1."

// TestMessages: for every message of the SDK, both sides set the same fields by name. Each side
// must read in the other one's bytes what it has set itself. The SDK says which messages and
// fields there are.
func TestMessages(t *testing.T) {
	var sdk struct {
		Messages map[string][]string
		Enums    map[string]map[string]protoreflect.EnumNumber
	}
	askSDK(t, "describe", nil, &sdk)
	if len(sdk.Messages) < 100 || len(sdk.Enums) == 0 {
		t.Fatalf("found only %d messages and %d enums in the SDK", len(sdk.Messages), len(sdk.Enums))
	}
	for name, values := range sdk.Enums {
		checkEnum(t, name, values)
	}

	f := filler{t: t, fields: sdk.Messages}
	var samples []sample
	for name, fields := range sdk.Messages {
		// Each field also travels alone. That covers each member of a oneof, and tells booleans apart.
		samples = append(samples, f.sample(name, fields))
		for _, field := range fields {
			samples = append(samples, f.sample(name, []string{field}))
		}
	}
	var answers []struct {
		Bytes   []byte
		Problem string
	}
	askSDK(t, "exchange", samples, &answers)
	for i, s := range samples {
		if answers[i].Problem != "" {
			t.Errorf("the SDK decodes our %s: %s", s.Tree.Type, answers[i].Problem)
		}
		got := s.message.ProtoReflect().New().Interface()
		if err := proto.Unmarshal(answers[i].Bytes, got); err != nil || !proto.Equal(got, s.message) {
			t.Errorf("we decode the SDK's %s (error %v):\n got %v\nwant %v", s.Tree.Type, err, got, s.message)
		}
	}
	t.Logf("%d messages, %d samples", len(sdk.Messages), len(samples))
}

func askSDK(t *testing.T, command string, request, answer any) {
	t.Helper()
	input, err := json.Marshal(request)
	if err != nil {
		t.Fatal(err)
	}
	cmd := project(t).Command(t.Context(), "messages.js", command)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), t.Output()
	output, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(output, answer); err != nil {
		t.Fatal(err)
	}
}

func checkEnum(t *testing.T, name string, values map[string]protoreflect.EnumNumber) {
	enum, err := protoregistry.GlobalTypes.FindEnumByName(protoreflect.FullName(protoPackage + name))
	if err != nil {
		t.Fatalf("enum %s: %v", name, err)
	}
	for value, number := range values {
		if ours := enum.Descriptor().Values().ByName(protoreflect.Name(value)); ours == nil || ours.Number() != number {
			t.Errorf("%s is %d in the SDK, but not here", value, number)
		}
	}
}

type sample struct {
	Tree    tree
	Bytes   []byte
	message proto.Message
}

// tree is a message with the names of its fields, but not their numbers.
type tree struct {
	Type   string
	Fields map[string]any
}

// filler fills messages. No two texts or numbers are equal.
type filler struct {
	t      *testing.T
	fields map[string][]string // by message; in lower case, as the SDK spells them
	count  int32
}

func (f *filler) sample(name string, fields []string) sample {
	kind, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(protoPackage + name))
	if err != nil && len(fields) == 0 {
		kind, err = protoregistry.GlobalTypes.FindMessageByName("google.protobuf.Empty")
	}
	if err != nil {
		f.t.Fatalf("message %s: %v", name, err)
	}
	m := kind.New()
	s := sample{Tree: tree{name, f.fill(m, fields, 0)}, message: m.Interface()}
	if s.Bytes, err = proto.Marshal(s.message); err != nil {
		f.t.Fatal(err)
	}
	return s
}

// fill sets the fields, but only the first one of a oneof. It returns their values by name.
func (f *filler) fill(m protoreflect.Message, fields []string, depth int) map[string]any {
	values := map[string]any{}
	if depth > 4 { // failures nest without end
		return values
	}
	for _, name := range fields {
		switch d := f.field(m.Descriptor(), name); {
		case d.ContainingOneof() != nil && m.WhichOneof(d.ContainingOneof()) != nil:
		case d.IsMap():
			entries := m.Mutable(d).Map()
			ours, theirs := f.value(d.MapValue(), entries.NewValue(), depth)
			entries.Set(protoreflect.ValueOfString(name).MapKey(), ours)
			values[name] = map[string]any{name: theirs}
		case d.IsList():
			list, all := m.Mutable(d).List(), []any{}
			for range 2 {
				ours, theirs := f.value(d, list.NewElement(), depth)
				list.Append(ours)
				all = append(all, theirs)
			}
			values[name] = all
		default:
			ours, theirs := f.value(d, m.NewField(d), depth)
			m.Set(d, ours)
			values[name] = theirs
		}
	}
	return values
}

func (f *filler) field(m protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	for i := range m.Fields().Len() {
		if d := m.Fields().Get(i); strings.EqualFold(d.JSONName(), name) {
			return d
		}
	}
	f.t.Fatalf("%s lacks the SDK's field %s", m.Name(), name)
	return nil
}

var wellKnownFields = map[string][]string{
	"StringValue": {"value"}, "Int32Value": {"value"}, "BoolValue": {"value"}, "Value": {"stringvalue"},
	"Timestamp": {"seconds", "nanos"}, "Duration": {"seconds", "nanos"},
}

// value makes a new value, for our message and for the tree.
func (f *filler) value(d protoreflect.FieldDescriptor, empty protoreflect.Value, depth int) (protoreflect.Value, any) {
	f.count++
	text := fmt.Sprint("größe ☂ ", f.count)
	switch d.Kind() {
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(text), text
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes([]byte(text)), text
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(true), true
	case protoreflect.Int32Kind:
		return protoreflect.ValueOfInt32(-f.count), -f.count
	case protoreflect.Int64Kind:
		return protoreflect.ValueOfInt64(int64(f.count) << 32), int64(f.count) << 32
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(1 + f.count%2)), 1 + f.count%2
	case protoreflect.MessageKind:
		name := string(d.Message().Name())
		if name == "BytesValue" { // we keep payloads as bytes, which travel like strings
			name = "StringValue"
		}
		fields, ok := wellKnownFields[name]
		if !ok {
			fields = f.fields[name]
		}
		return empty, tree{name, f.fill(empty.Message(), fields, depth+1)}
	}
	f.t.Fatalf("%s has the type %s, which the protocol does not use", d.FullName(), d.Kind())
	return empty, nil
}
