package wiretext

import (
	"bytes"
	"fmt"
	"maps"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api/durabletask"
	_ "github.com/reprise-run/reprise/api/reprisev1" // registers its messages
	"github.com/reprise-run/reprise/history"
)

const cut = "M\xc3"

// fill puts a text into all strings of a message, and [cut] into all bytes.
func fill(m protoreflect.Message, text string, depth int) {
	value := func(f protoreflect.FieldDescriptor, zero protoreflect.Value) protoreflect.Value {
		switch {
		case f.Kind() == protoreflect.StringKind:
			return protoreflect.ValueOfString(text)
		case f.Kind() == protoreflect.BytesKind:
			return protoreflect.ValueOfBytes([]byte(cut))
		case f.Message() != nil && depth > 0:
			fill(zero.Message(), text, depth-1)
		}
		return zero
	}
	for i := range m.Descriptor().Fields().Len() {
		switch f := m.Descriptor().Fields().Get(i); {
		case f.IsMap():
			entries := m.Mutable(f).Map()
			entries.Set(value(f.MapKey(), f.MapKey().Default()).MapKey(), value(f.MapValue(), entries.NewValue()))
		case f.IsList():
			list := m.Mutable(f).List()
			list.Append(value(f, list.NewElement()))
		default:
			m.Set(f, value(f, m.NewField(f)))
		}
	}
}

func TestEveryMessageCanBeSent(t *testing.T) {
	repaired := 0
	protoregistry.GlobalTypes.RangeMessages(func(typ protoreflect.MessageType) bool {
		if strings.HasPrefix(string(typ.Descriptor().FullName()), "google.") {
			return true
		}
		sent, want, got := typ.New().Interface(), typ.New().Interface(), typ.New().Interface()
		fill(sent.ProtoReflect(), cut, 3)
		fill(want.ProtoReflect(), "M\uFFFD", 3)
		before := proto.Clone(sent)
		encoded, err := Append([]byte("head"), sent)
		if err == nil {
			err = proto.Unmarshal(bytes.TrimPrefix(encoded, []byte("head")), got)
		}
		if err != nil || !proto.Equal(got, want) || !proto.Equal(sent, before) {
			t.Errorf("%T: %v\n got %v\nwant %v", sent, err, got, want)
		}
		if Check(sent) != nil {
			repaired++
		}
		return true
	})
	if repaired < 100 {
		t.Errorf("only %d messages have strings", repaired)
	}
}

func TestKeysStayDifferent(t *testing.T) {
	m := &durabletask.CreateInstanceRequest{Tags: map[string]string{"a\uFFFD": "1", "a\xc3": "2", "a\xff": "3"}}
	got := Repaired(m).(*durabletask.CreateInstanceRequest).GetTags()
	if want := map[string]string{"a\uFFFD": "1", "a\uFFFD\uFFFD": "2", "a\uFFFD\uFFFD\uFFFD": "3"}; !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// withCut encodes a message as a careless SDK would, with [cut] in the place of "MM".
func withCut(t *testing.T, m proto.Message) []byte {
	encoded, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return bytes.ReplaceAll(encoded, []byte("MM"), []byte(cut))
}

func TestInvalidRequests(t *testing.T) {
	for field, with := range map[string]func(string) *durabletask.CreateInstanceRequest{
		"instance_id": func(s string) *durabletask.CreateInstanceRequest {
			return &durabletask.CreateInstanceRequest{InstanceId: s}
		},
		"version": func(s string) *durabletask.CreateInstanceRequest {
			return &durabletask.CreateInstanceRequest{Version: wrapperspb.String(s)}
		},
		"tags": func(s string) *durabletask.CreateInstanceRequest {
			return &durabletask.CreateInstanceRequest{Tags: map[string]string{s: "v"}}
		},
	} {
		want := `the text "M\xc3" in the field ` + field + " is not UTF-8"
		for _, err := range []error{Check(with(cut)), Unmarshal(withCut(t, with("MM")), &durabletask.CreateInstanceRequest{})} {
			if fmt.Sprint(err) != want {
				t.Errorf("got %v, want %s", err, want)
			}
		}
	}
	if err := Unmarshal([]byte{0x0a, 0x05, 'a'}, &durabletask.CreateInstanceRequest{}); err == nil {
		t.Error("decoded a message that ends early")
	}
}

func TestWorkerReportsAnErrorThatIsCut(t *testing.T) {
	failure := &durabletask.TaskFailureDetails{ErrorMessage: "ü MM", StackTrace: wrapperspb.String("MM"), Data: wrapperspb.Bytes([]byte("MM"))}
	var got durabletask.ActivityResponse
	err := Unmarshal(withCut(t, &durabletask.ActivityResponse{InstanceId: "i", FailureDetails: failure}), &got)
	want := &durabletask.TaskFailureDetails{ErrorMessage: "ü M?", StackTrace: wrapperspb.String("M?"), Data: wrapperspb.Bytes([]byte(cut))}
	if err != nil || got.GetInstanceId() != "i" || !proto.Equal(got.GetFailureDetails(), want) {
		t.Errorf("got %v and %v, want %v", &got, err, want)
	}
}

func TestHub(t *testing.T) {
	for hub, want := range map[history.TaskHub]string{"shop": "shop", "50%25 a+b": "50%25 a+b", "münchen": "?m%C3%BCnchen", "ü 5%+": "?%C3%BC%205%25+"} {
		if got := FromHub(hub); got != want || Hub(got) != hub {
			t.Errorf("%q became %q and then %q, want %q", hub, got, Hub(got), want)
		}
	}
	for _, hub := range []history.TaskHub{history.TaskHub(FromHub("münchen")), Hub("?"), Hub("?%zz"), Hub("?a%2Fb")} {
		if history.ValidateTaskHub(hub) == nil {
			t.Errorf("%q is a valid name", hub)
		}
	}
}
