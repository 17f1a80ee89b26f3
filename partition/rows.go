package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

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
	// rowBytes is the longest row that is not split.
	rowBytes = decision.RowBytes
	// pieceBytes is the longest piece.
	pieceBytes = decision.PieceBytes
	// maxRowBytes bounds the room that is made for a row before its pieces are read. The count may be damaged.
	maxRowBytes = 64 << 20

	rowVersion = 1
	rowFlags   = 0
	rowHeader  = 4 // version, flags, number of pieces
)

func pieceKey(row []byte, n int) []byte {
	key := make([]byte, 0, len(row)+2)
	return binary.BigEndian.AppendUint16(append(key, row...), uint16(n))
}

func pieceValue(pieces int, data []byte) []byte {
	v := make([]byte, 0, rowHeader+len(data))
	v = append(v, rowVersion, rowFlags)
	v = binary.BigEndian.AppendUint16(v, uint16(pieces))
	return append(v, data...)
}

func unfinishedKey(partition uint32, row []byte) []byte {
	return append(tableKey(partition, TableUnfinished, len(row)), row[tableHeader-1:]...)
}

// InlineBytes returns how many bytes of a row with this length are in the entry itself.
func InlineBytes(length int) int { return decision.InlineBytes(length) }

// setRow writes a row and returns how many pieces it has. The caller must not use row afterwards.
func setRow(s Store, row, data []byte) int { return setRowWithin(s, row, data, rowBytes) }

// setRowWithin is like setRow, but at most inline bytes of the row are in the entry itself.
func setRowWithin(s Store, row, data []byte, inline int) int {
	if len(data) <= inline {
		s.Set(binary.BigEndian.AppendUint16(row, 0), pieceValue(1, data))
		return 1
	}
	first := min(inline, pieceBytes)
	pieces := 1 + (len(data)-first+pieceBytes-1)/pieceBytes
	marker := unfinishedKey(binary.BigEndian.Uint32(row), row)
	s.WriteAhead(marker, []byte{rowVersion, rowFlags})
	for n := 1; n < pieces; n++ {
		begin := first + (n-1)*pieceBytes
		s.WriteAhead(pieceKey(row, n), pieceValue(pieces, data[begin:min(begin+pieceBytes, len(data))]))
	}
	s.Set(pieceKey(row, 0), pieceValue(pieces, data[:first]))
	s.Delete(marker)
	return pieces
}

// piecesOf returns what [setRow] returns for a row of this length.
func piecesOf(length int) int { return 1 + (length-InlineBytes(length)+pieceBytes-1)/pieceBytes }

// deleteRow deletes a row. pieces is the number that [setRow] returned.
func deleteRow(s Store, row []byte, pieces int) {
	for n := range pieces {
		s.Delete(pieceKey(row, n))
	}
}

// rowReader puts rows together from their pieces, which come in the order of their keys.
type rowReader struct {
	row    []byte // key of the present row
	pieces int
	data   []byte
	next   int
}

// add takes a piece. When the row is complete it returns its key, its data and how many pieces it
// has.
func (r *rowReader) add(key, value []byte) (row, data []byte, pieces int, err error) {
	if len(key) < 2 || len(value) < rowHeader {
		return nil, nil, 0, fmt.Errorf("%w: piece of a row with %d bytes", pack.ErrMalformed, len(value))
	}
	if value[0] != rowVersion || value[1] != rowFlags {
		return nil, nil, 0, fmt.Errorf("row has version %d and flags %#x; this program knows version %d", value[0], value[1], rowVersion)
	}
	row, n := key[:len(key)-2], int(binary.BigEndian.Uint16(key[len(key)-2:]))
	if n == 0 {
		r.row = append(r.row[:0], row...)
		r.pieces = int(binary.BigEndian.Uint16(value[2:]))
		size := len(value) - rowHeader + max(r.pieces-1, 0)*pieceBytes
		r.data = append(make([]byte, 0, min(size, maxRowBytes)), value[rowHeader:]...) // an empty row is not a missing one
		r.next = 1
	} else {
		if n != r.next || string(row) != string(r.row) {
			return nil, nil, 0, nil // of a row whose first piece was never written
		}
		r.data = append(r.data, value[rowHeader:]...)
		r.next++
	}
	if r.next != r.pieces {
		return nil, nil, 0, nil
	}
	r.next = -1
	return r.row, r.data, r.pieces, nil
}

// readRow returns the data of a row, or nil if there is no such row. It gets the pieces one by one,
// because a scan would need an iterator, which is slower.
func readRow(r Reader, row []byte) ([]byte, error) { return readRowUpTo(r, row, math.MaxInt) }

var errLongRow = errors.New("the row is too long")

// readRowUpTo is like [readRow], but returns errLongRow if the first piece shows that the row has more than limit bytes.
func readRowUpTo(r Reader, row []byte, limit int) ([]byte, error) {
	var rows rowReader
	for n := 0; ; n++ {
		key := pieceKey(row, n)
		value, err := r.Get(key)
		if err != nil || value == nil && n == 0 {
			return nil, err
		}
		if len(value) >= rowHeader && int(binary.BigEndian.Uint16(value[2:]))-1 > limit/pieceBytes {
			return nil, errLongRow
		}
		whole, data, _, err := rows.add(key, value)
		if err != nil || whole != nil {
			return data, err
		}
	}
}

// readPart returns the bytes from ≤ offset < to of a row that [setRow] wrote. length is that of the
// row. It reads only the pieces with these bytes.
func readPart(r Reader, row []byte, length, from, to int) ([]byte, error) {
	piece := pieceBytes
	if length <= rowBytes {
		piece = rowBytes
	}
	part := make([]byte, 0, to-from)
	for n := from / piece; n*piece < to; n++ {
		value, err := r.Get(pieceKey(row, n))
		if err != nil {
			return nil, err
		}
		begin, end := max(from-n*piece, 0), min(to-n*piece, piece)
		if len(value) < rowHeader+end {
			return nil, fmt.Errorf("%w: piece %d of a row has %d bytes", pack.ErrMalformed, n, len(value))
		}
		part = append(part, value[rowHeader+begin:rowHeader+end]...)
	}
	return part, nil
}

// scanRows calls fn with the complete rows from ≤ key < to until it returns false.
func scanRows(r Reader, from, to []byte, fn func(row, data []byte, pieces int) (bool, error)) error {
	var rows rowReader
	return Scan(r, from, to, func(key, value []byte) (bool, error) {
		row, data, pieces, err := rows.add(key, value)
		if err != nil || row == nil {
			return true, err
		}
		return fn(row, data, pieces)
	})
}

// DeleteOrphans deletes pieces of rows whose first piece was never written. A new leader calls it
// before anything else.
func DeleteOrphans(s Store, partition uint32) error {
	from, to := TableRange(partition, TableUnfinished)
	var markers [][]byte
	err := s.Scan(from, to, func(key, _ []byte) bool {
		markers = append(markers, append([]byte(nil), key...))
		return true
	})
	if err != nil {
		return err
	}
	for _, marker := range markers {
		row := binary.BigEndian.AppendUint32(nil, partition)
		row = append(row, marker[tableHeader:]...)
		if err := deleteAll(s, pieceKey(row, 0), prefixEnd(row)); err != nil {
			return err
		}
		s.Delete(marker)
	}
	return nil
}
