package wire

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// Convert changes all payloads and failures of a protobuf message.
func Convert(c api.Conversion, m protoreflect.Message) {
	if details, ok := m.Interface().(*durabletask.TaskFailureDetails); ok {
		converted := FromFailure(c.Apply(Failure(details)).(*history.Failure))
		proto.Reset(details)
		proto.Merge(details, converted)
		return
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsMap(): // no map has payloads
		case c.Omits && f.Kind() == protoreflect.StringKind:
			if !f.IsList() {
				m.Set(f, protoreflect.ValueOf(c.Apply(v.String())))
			}
			for i := 0; f.IsList() && i < v.List().Len(); i++ {
				v.List().Set(i, protoreflect.ValueOf(c.Apply(v.List().Get(i).String())))
			}
		case f.IsList():
			for i := 0; f.Message() != nil && i < v.List().Len(); i++ {
				Convert(c, v.List().Get(i).Message())
			}
		case f.Message() != nil:
			if value, ok := v.Message().Interface().(*wrapperspb.BytesValue); !ok {
				Convert(c, v.Message())
			} else if HoldsPayload(f) && c.Omits {
				m.Clear(f)
			} else if HoldsPayload(f) {
				value.Value = c.Payload(value.Value)
			}
		case f.Kind() == protoreflect.BytesKind && c.Omits && (HoldsPayload(f) || f.Name() == "sealed_failure"):
			m.Clear(f)
		case f.Kind() == protoreflect.BytesKind && HoldsPayload(f):
			m.Set(f, protoreflect.ValueOfBytes(c.Payload(v.Bytes())))
		}
		return true
	})
}
