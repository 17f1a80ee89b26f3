package valuefiles

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/klauspost/compress/s2"
)

// File names a file.
type File struct {
	Group  uint32
	Number uint64 // from 1 to [MaxNumber]
}

// MaxNumber is the highest number of a file. Leaders choose numbers at random, so two never choose the same.
const MaxNumber = 1 << 63

// Ref says where a group keeps a value, as one block of S2.
type Ref struct {
	Number uint64 // of the file
	Offset uint32
	Size   uint32
	Sum    uint32 // CRC32C of the block
}

// Block is a value as it is sent and stored.
type Block struct {
	Ref
	Data []byte
}

// A row with a reference has the marker, and the fields of [Ref] in order, big-endian. Other rows begin with a small
// version.
const (
	marker = "\xffval"
	// RefBytes is the size of such a row.
	RefBytes = len(marker) + 8 + 3*4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Compress returns the block of a value, which has no place yet. It uses the buffer if that has [MaxBlockBytes].
func Compress(buffer, value []byte) Block {
	//lint:ignore SA1019 S2 is a part of the format
	data := s2.Encode(buffer, value)
	return Block{Ref{Size: uint32(len(data)), Sum: crc32.Checksum(data, castagnoli)}, data}
}

// MaxBlockBytes returns the largest block that a value of this size may become.
func MaxBlockBytes(size int) int { return s2.MaxEncodedLen(size) }

// AppendTo appends the row that stands for the value.
func (r Ref) AppendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(append(b, marker...), r.Number)
	for _, n := range [...]uint32{r.Offset, r.Size, r.Sum} {
		b = binary.BigEndian.AppendUint32(b, n)
	}
	return b
}

// RefIn returns the reference in a row, if the row is one.
func RefIn(row []byte) (Ref, bool) {
	if len(row) != RefBytes || string(row[:len(marker)]) != marker {
		return Ref{}, false
	}
	b, order := row[len(marker):], binary.BigEndian
	return Ref{order.Uint64(b), order.Uint32(b[8:]), order.Uint32(b[12:]), order.Uint32(b[16:])}, true
}

// An owner row says that a row has referred to a file, and perhaps still does. Its key is the group, table 0, ownerKind,
// the number of the file, and the key of that row without its group. It has no value.
const (
	groupBytes     = 4
	ownerKind      = 1
	ownerHeadBytes = groupBytes + 2
)

// OwnerKey returns the key of the owner row that must be written together with a reference.
func OwnerKey(key []byte, r Ref) []byte {
	return append(ownerPrefix(File{groupOf(key), r.Number}), key[groupBytes:]...)
}

// IsOwnerKey reports whether a key is that of an owner row. These rows differ between replicas.
func IsOwnerKey(key []byte) bool {
	return len(key) > ownerHeadBytes && key[groupBytes] == 0 && key[groupBytes+1] == ownerKind
}

func ownerPrefix(f File) []byte {
	return binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint32(nil, f.Group), 0, ownerKind), f.Number)
}

// ownersEnd returns the first key behind the owner rows of a file.
func ownersEnd(f File) []byte { return ownerPrefix(File{f.Group, f.Number + 1}) }

func parseOwnerKey(owner []byte) (f File, key []byte) {
	return File{groupOf(owner), binary.BigEndian.Uint64(owner[ownerHeadBytes:])}, slices.Concat(owner[:groupBytes], owner[ownerHeadBytes+8:])
}

func groupOf(key []byte) uint32 { return binary.BigEndian.Uint32(key) }
