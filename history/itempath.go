package history

import (
	"bytes"
	"encoding/binary"
)

// The code declares steps independent by making them different items of one group, such as a call of Map or All. A
// decision has a protobuf field at the end of [Event].Extra for each group that it is in, the outermost first. Only a
// rewind reads them.

// ItemsLevel is the format level from which decisions name their items.
const ItemsLevel = 8

var itemTag = binary.AppendUvarint(nil, 50103<<3|2)

// Item is the place of a step in a group. Group is the ID of the group's first step.
type Item struct{ Group, Index int32 }

// AppendItem adds the field for an item. With the index [NoID], each decision that has the field is an item of its own.
func AppendItem(extra []byte, item Item) []byte {
	var room [2 * binary.MaxVarintLen32]byte
	value := binary.AppendUvarint(room[:0], uint64(item.Group))
	if item.Index != NoID {
		value = binary.AppendUvarint(value, uint64(item.Index))
	}
	return append(append(append(extra, itemTag...), byte(len(value))), value...)
}

// Items returns the items of which a decision is a part, the outermost first.
func (e Event) Items() (all []Item) {
	for rest := e.Extra; len(rest) > 0; rest = behindField(rest) {
		value, ok := bytes.CutPrefix(rest[:len(rest)-len(behindField(rest))], itemTag)
		if !ok || len(value) < 2 {
			continue
		}
		group, n := binary.Uvarint(value[1:])
		if n <= 0 {
			return nil
		}
		item := Item{int32(group), e.ID}
		if index, n := binary.Uvarint(value[1+n:]); n > 0 {
			item.Index = int32(index)
		}
		all = append(all, item)
	}
	return all
}
