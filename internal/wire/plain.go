package wire

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// PlainOnPurpose is the key of metadata with which a client says that it has chosen not to encrypt the payloads that are
// plain. It protects against mistakes, and is no access control.
const PlainOnPurpose = "reprise-plain-on-purpose"

// purposeField is a number that no request has, so nodes and older relays ignore it.
const purposeField = 100_000

// AppendPurpose ends the message of a prepared request with whether its delivery has [PlainOnPurpose]. The last one counts.
func AppendPurpose(message []byte, onPurpose bool) []byte {
	return protowire.AppendVarint(protowire.AppendTag(message, purposeField, protowire.VarintType), protowire.EncodeBool(onPurpose))
}

// HoldsPayload reports whether a field of bytes is a payload. Others have positions, rows of backups, or the reason
// for a termination, which nodes put into their own texts.
func HoldsPayload(f protoreflect.FieldDescriptor) bool {
	switch f.Name() {
	case "input", "result", "data", "progress", "state", "serialized_state", "custom_status", "items":
		return true
	case "output":
		return f.ContainingMessage().Name() != "TerminateRequest"
	}
	return false
}

// HasPlain reports whether a message has a payload or a failure that is not encrypted.
func HasPlain(m protoreflect.Message) (found bool) {
	if details, ok := m.Interface().(*durabletask.TaskFailureDetails); ok {
		return !Failure(details).Data.Encrypted() // the texts are in there
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsMap(): // no map has payloads
		case f.IsList():
			for i := 0; !found && i < v.List().Len(); i++ {
				found = isPlain(f, v.List().Get(i))
			}
		default:
			found = isPlain(f, v)
		}
		return !found
	})
	return found
}

func isPlain(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
	if f.Kind() == protoreflect.BytesKind {
		return HoldsPayload(f) && history.Payload(v.Bytes()).IsPlain()
	}
	if f.Message() == nil {
		return false
	}
	if value, ok := v.Message().Interface().(*wrapperspb.BytesValue); ok {
		return HoldsPayload(f) && history.Payload(value.GetValue()).IsPlain()
	}
	return HasPlain(v.Message())
}
