package wire

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// PartBytes is about what a part of a message takes in memory, besides its text. On the wire it may take two bytes.
const PartBytes = 100

// CountParts counts the nested messages and the elements of lists in an encoded message, without decoding it.
// A packed list is one part. It does not look for errors; decoding finds them.
func CountParts(data []byte, of protoreflect.MessageDescriptor) int {
	return countParts(data, of, protowire.DefaultRecursionLimit)
}

func countParts(data []byte, of protoreflect.MessageDescriptor, depth int) (parts int) {
	for len(data) > 0 && depth > 0 {
		number, kind, size := protowire.ConsumeField(data)
		if size < 0 {
			break
		}
		switch field := of.Fields().ByNumber(number); {
		case field == nil || kind != protowire.BytesType:
		case field.Message() != nil:
			_, _, tag := protowire.ConsumeTag(data)
			inner, _ := protowire.ConsumeBytes(data[tag:])
			parts += 1 + countParts(inner, field.Message(), depth-1)
		case field.IsList():
			parts++
		}
		data = data[size:]
	}
	return parts
}
