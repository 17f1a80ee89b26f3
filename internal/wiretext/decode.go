package wiretext

import (
	"bytes"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-run/reprise/api/durabletask"
)

// Unmarshal decodes a request. If a string is not UTF-8, the error says which one. But in a failure, each such
// byte becomes "?": a worker whose error is cut within a character could never report that error otherwise.
func Unmarshal(data []byte, m proto.Message) error {
	if proto.Unmarshal(data, m) == nil {
		return nil
	}
	data = bytes.Clone(data)
	if err := repairFailures(data, m.ProtoReflect().Descriptor(), place{}); err != nil {
		return err
	}
	return proto.Unmarshal(data, m)
}

// place says where a message is within a request.
type place struct {
	field     protoreflect.Name
	depth     int
	inFailure bool
}

// repairFailures changes an encoded message in place. It leaves all other errors than invalid strings to the decoder.
func repairFailures(data []byte, of protoreflect.MessageDescriptor, at place) error {
	at.inFailure = at.inFailure || of == (*durabletask.TaskFailureDetails)(nil).ProtoReflect().Descriptor()
	for len(data) > 0 && at.depth < protowire.DefaultRecursionLimit {
		number, kind, size := protowire.ConsumeField(data)
		if size < 0 {
			break
		}
		_, _, tag := protowire.ConsumeTag(data)
		value, _ := protowire.ConsumeBytes(data[tag:size]) // only used for that type
		data = data[size:]
		switch f := of.Fields().ByNumber(number); {
		case f == nil || kind != protowire.BytesType:
		case f.Message() != nil:
			if err := repairFailures(value, f.Message(), place{nameOf(f, at.field), at.depth + 1, at.inFailure}); err != nil {
				return err
			}
		case f.Kind() != protoreflect.StringKind || utf8.Valid(value):
		case at.inFailure:
			replaceInvalid(value)
		default:
			return notUTF8(nameOf(f, at.field), string(value))
		}
	}
	return nil
}

// replaceInvalid makes a text UTF-8 without changing its length.
func replaceInvalid(text []byte) {
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		if r == utf8.RuneError && size == 1 {
			text[0] = '?'
		}
		text = text[size:]
	}
}
