package wire

import (
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-run/reprise/api/durabletask"
)

// text returns a text as UTF-8, which protobuf requires. The message of a Go error can be
// anything.
func text(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// extra returns the encoded fields of a failure that package history does not have:
// properties, and fields of newer versions.
func extra(m *durabletask.TaskFailureDetails) []byte {
	raw := []byte(m.ProtoReflect().GetUnknown())
	if len(m.GetProperties()) > 0 {
		// This cannot fail, because the message came from the wire.
		properties, err := proto.MarshalOptions{Deterministic: true}.Marshal(&durabletask.TaskFailureDetails{Properties: m.GetProperties()})
		if err == nil {
			raw = append(properties, raw...)
		}
	}
	if len(raw) == 0 {
		return nil
	}
	return raw
}

// unknown returns the encoded fields of an event from newer versions.
func unknown(m protoreflect.ProtoMessage) []byte {
	if raw := m.ProtoReflect().GetUnknown(); len(raw) > 0 {
		return raw
	}
	return nil
}
