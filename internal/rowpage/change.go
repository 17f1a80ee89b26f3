package rowpage

import "encoding/binary"

// ChangeBytes bounds a page of changes, unless it has only one. A restore holds a page of each increment at once.
const ChangeBytes = 128 << 10

// Change is a row of an increment. It replaces what earlier layers of a backup have.
type Change struct {
	Key []byte
	// End, unless it is empty, says that the earlier rows with Key ≤ key < End are deleted.
	End []byte
	// Value is nil if Key has no row.
	Value []byte
}

// AppendChange adds a change to a page. The row's value has length and bytes of End, and then 1 and the value if there is one.
func AppendChange(page []byte, c Change) []byte {
	head := append(binary.AppendUvarint(make([]byte, 0, 64), uint64(len(c.End))), c.End...)
	if c.Value != nil {
		head = append(head, 1)
	}
	page = append(binary.AppendUvarint(page, uint64(len(c.Key))), c.Key...)
	page = binary.AppendUvarint(page, uint64(len(head)+len(c.Value)))
	return append(append(page, head...), c.Value...)
}

// ChangeOf decodes a row of an increment. The change refers to its bytes.
func ChangeOf(key, value []byte) (Change, error) {
	end, rest, err := cut(value)
	switch {
	case len(rest) == 0:
		return Change{Key: key, End: end}, err
	case rest[0] != 1:
		return Change{}, ErrMalformed
	}
	return Change{key, end, rest[1:]}, nil
}
