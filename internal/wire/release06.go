package wire

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// This file has what nodes and clients of release 0.6 send or need during an upgrade. In that release, some protections
// are switches. The proto files reserve their numbers, and our messages say under these numbers that the switches are on.

// keepLastResult asks a node of 0.6 to keep the last result of a schedule, and confirms that to a client of 0.6. Both
// refuse the switch for a schedule that signals an entity.
func keepLastResult(m *reprisev1.ScheduleSpec) {
	const keepLastResult = 15
	if m.GetTarget().GetEntity() == "" {
		setReserved(m, keepLastResult, 1)
	}
}

func setReserved(m proto.Message, field protowire.Number, value uint64) {
	r := m.ProtoReflect()
	r.SetUnknown(protowire.AppendVarint(protowire.AppendTag(r.GetUnknown(), field, protowire.VarintType), value))
}
