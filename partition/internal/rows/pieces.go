package rows

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/internal/pack"
)

// A long row is split in pieces, so that entries of the log stay small. The key of a piece is the
// key of the row and the number of the piece in two bytes. The value of the first piece says how
// many there are.
//
// All pieces but the first are written ahead, in entries of their own, with a marker in the
// unfinished table. The entry that writes the first piece deletes the marker. So if a new leader
// finds a marker, that entry was never committed, and [DeleteOrphans] deletes the pieces.

const (
	// UnsplitBytes is the longest row that is not split.
	UnsplitBytes = decision.RowBytes
	// PieceBytes is the longest piece.
	PieceBytes = decision.PieceBytes
	// MaxBytes bounds the room that is made for a row before its pieces are read. The count may be damaged.
	MaxBytes = 64 << 20

	Version     = 1
	Flags       = 0
	PieceHeader = 4 // version, flags, number of pieces
)

// PieceKey returns the key of piece n of a row.
func PieceKey(row []byte, n int) []byte {
	key := make([]byte, 0, len(row)+2)
	return binary.BigEndian.AppendUint16(append(key, row...), uint16(n))
}

// PieceValue returns the value of one of so many pieces.
func PieceValue(pieces int, data []byte) []byte {
	v := make([]byte, 0, PieceHeader+len(data))
	v = append(v, Version, Flags)
	v = binary.BigEndian.AppendUint16(v, uint16(pieces))
	return append(v, data...)
}

// UnfinishedKey returns the key of a row's marker.
func UnfinishedKey(partition uint32, row []byte) []byte {
	return append(TableKey(partition, TableUnfinished, len(row)), row[TableHeader-1:]...)
}

// Set writes a row and returns how many pieces it has. The caller must not use row afterwards.
func Set(s Store, row, data []byte) int { return SetWithin(s, row, data, UnsplitBytes) }

// SetShared is like Set, but the store may keep data instead of a copy. Nobody may change it afterwards.
func SetShared(s Store, row, data []byte) int {
	parts, ok := s.(PartSetter)
	if !ok || len(data) > UnsplitBytes {
		return Set(s, row, data)
	}
	parts.SetParts(binary.BigEndian.AppendUint16(row, 0), PieceValue(1, nil), data)
	return 1
}

// PartSetter is a [Store] that takes a value in two parts. It keeps both, and joins them only if the row is read.
type PartSetter interface {
	SetParts(key, head, rest []byte)
}

// SetWithin is like Set, but at most inline bytes of the row are in the entry itself.
func SetWithin(s Store, row, data []byte, inline int) int {
	if len(data) <= inline {
		s.Set(binary.BigEndian.AppendUint16(row, 0), PieceValue(1, data))
		return 1
	}
	first := min(inline, PieceBytes)
	pieces := 1 + (len(data)-first+PieceBytes-1)/PieceBytes
	marker := UnfinishedKey(binary.BigEndian.Uint32(row), row)
	s.WriteAhead(marker, []byte{Version, Flags})
	for n := 1; n < pieces; n++ {
		begin := first + (n-1)*PieceBytes
		s.WriteAhead(PieceKey(row, n), PieceValue(pieces, data[begin:min(begin+PieceBytes, len(data))]))
		if cut, ok := history.BlobAround(data, begin); ok {
			revealBlobs(s, row, data[cut.From:cut.To])
		}
	}
	s.Set(PieceKey(row, 0), PieceValue(pieces, data[:first]))
	s.Delete(marker)
	return pieces
}

// revealBlobs makes the entry show the names of blobs that the stored form of a row hides, so that they get their marks.
// It deletes keys that never exist, so it changes no state at any format level.
func revealBlobs(s Store, row, data []byte) {
	for _, id := range history.BlobsIn(data) {
		s.Delete(append(TableKey(binary.BigEndian.Uint32(row), TableBlobMarks, len(id)), id...))
	}
}

// Parts returns the values that [Set] writes for a row: each is head, followed by one of rests.
func Parts(data []byte) (head []byte, rests [][]byte) {
	first := decision.InlineBytes(len(data))
	return PieceValue(PiecesOf(len(data)), nil), slices.AppendSeq([][]byte{data[:first]}, slices.Chunk(data[first:], PieceBytes))
}

// PiecesOf returns what [Set] returns for a row of this length.
func PiecesOf(length int) int {
	return 1 + (length-decision.InlineBytes(length)+PieceBytes-1)/PieceBytes
}

// Delete deletes a row. pieces is the number that [Set] returned.
func Delete(s Store, row []byte, pieces int) {
	for n := range pieces {
		s.Delete(PieceKey(row, n))
	}
}

// Joiner puts rows together from their pieces, which come in the order of their keys.
type Joiner struct {
	Row    []byte // key of the present row
	pieces int
	data   []byte
	next   int
}

// Add takes a piece. When the row is complete it returns its key, its data and how many pieces it
// has.
func (r *Joiner) Add(key, value []byte) (row, data []byte, pieces int, err error) {
	if len(key) < 2 || len(value) < PieceHeader {
		return nil, nil, 0, fmt.Errorf("%w: piece of a row with %d bytes", pack.ErrMalformed, len(value))
	}
	if value, err = Unpack(value); err != nil {
		return nil, nil, 0, err
	}
	if value[0] != Version || value[1] != Flags {
		return nil, nil, 0, fmt.Errorf("row has version %d and flags %#x; this program knows version %d", value[0], value[1], Version)
	}
	row, n := key[:len(key)-2], int(binary.BigEndian.Uint16(key[len(key)-2:]))
	if n == 0 {
		r.Row = append(r.Row[:0], row...)
		r.pieces = int(binary.BigEndian.Uint16(value[2:]))
		size := len(value) - PieceHeader + max(r.pieces-1, 0)*PieceBytes
		r.data = append(make([]byte, 0, min(size, MaxBytes)), value[PieceHeader:]...) // an empty row is not a missing one
		r.next = 1
	} else {
		if n != r.next || string(row) != string(r.Row) {
			return nil, nil, 0, nil // of a row whose first piece was never written
		}
		r.data = append(r.data, value[PieceHeader:]...)
		r.next++
	}
	if r.next != r.pieces {
		return nil, nil, 0, nil
	}
	r.next = -1
	return r.Row, r.data, r.pieces, nil
}

// Read returns the data of a row, or nil if there is no such row. It gets the pieces one by one,
// because a scan would need an iterator, which is slower.
func Read(r Reader, row []byte) ([]byte, error) { return ReadUpTo(r, row, math.MaxInt) }

// ErrTooLong is an error of [ReadUpTo].
var ErrTooLong = errors.New("the row is too long")

// ReadUpTo is like [Read], but returns ErrTooLong if the first piece shows that the row has more than limit bytes.
func ReadUpTo(r Reader, row []byte, limit int) ([]byte, error) {
	var rows Joiner
	for n := 0; ; n++ {
		key := PieceKey(row, n)
		value, err := r.Get(key)
		if err != nil || value == nil && n == 0 {
			return nil, err
		}
		if len(value) >= PieceHeader && int(binary.BigEndian.Uint16(value[2:]))-1 > limit/PieceBytes {
			return nil, ErrTooLong
		}
		whole, data, _, err := rows.Add(key, value)
		if err != nil || whole != nil {
			return data, err
		}
	}
}

// ReadPart returns the bytes from ≤ offset < to of a row that [Set] wrote. length is that of the
// row. It reads only the pieces with these bytes.
func ReadPart(r Reader, row []byte, length, from, to int) ([]byte, error) {
	piece := PieceBytes
	if length <= UnsplitBytes {
		piece = UnsplitBytes
	}
	part := make([]byte, 0, to-from)
	for n := from / piece; n*piece < to; n++ {
		value, err := r.Get(PieceKey(row, n))
		if err == nil {
			value, err = Unpack(value)
		}
		if err != nil {
			return nil, err
		}
		begin, end := max(from-n*piece, 0), min(to-n*piece, piece)
		if len(value) < PieceHeader+end {
			return nil, fmt.Errorf("%w: piece %d of a row has %d bytes", pack.ErrMalformed, n, len(value))
		}
		part = append(part, value[PieceHeader+begin:PieceHeader+end]...)
	}
	return part, nil
}

// ScanWhole calls fn with the complete rows from ≤ key < to until it returns false.
func ScanWhole(r Reader, from, to []byte, fn func(row, data []byte, pieces int) (bool, error)) error {
	var rows Joiner
	return Scan(r, from, to, func(key, value []byte) (bool, error) {
		row, data, pieces, err := rows.Add(key, value)
		if err != nil || row == nil {
			return true, err
		}
		return fn(row, data, pieces)
	})
}

// DeleteOrphans deletes the rows that were written ahead of an entry that never came. A new leader calls it
// before anything else.
func DeleteOrphans(s Store, partition uint32) error {
	return DeleteUnfinished(s, TableKey(partition, TableUnfinished, 0))
}
