package partition

import (
	"bytes"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// BlobSearch finds the IDs of blobs in the rows of a partition, which come in the order of their keys. An ID may lie across
// two of them, so a search that goes on after a pause must begin with the last row that it has had.
type BlobSearch struct {
	// Found has the IDs so far.
	Found map[history.BlobID]bool

	row   []byte // the last key without the number of its piece
	seams history.BlobSeams
}

// Skip returns the key at which the search goes on if it need not read a row, and otherwise nil.
func (s *BlobSearch) Skip(key []byte) []byte {
	if TableOf(key) == rows.TableBlobPieces {
		return rows.PrefixEnd(key[:rows.TableHeader])
	}
	return nil
}

// Add searches a row. It takes any for a piece: at worst, it finds an ID that is none.
func (s *BlobSearch) Add(key, value []byte) (err error) {
	if isBlobRecord(key) {
		return nil
	}
	if TableOf(key) == TableHistory {
		if value, err = rows.Unpack(value); err != nil {
			return fmt.Errorf("search %s: %w", Describe(key, nil), err)
		}
	}
	if row := key[:len(key)-2]; !bytes.Equal(row, s.row) {
		s.row = append(s.row[:0], row...)
		s.seams.Reset()
	}
	if TableOf(key) != rows.TableBlobs { // the name of a blob may be the key of an entity
		s.find(key)
	}
	s.find(s.seams.Before(value[min(len(value), rows.PieceHeader):]))
	s.find(value)
	return nil
}

// isBlobRecord reports whether a row is the record of a blob. That names no other blob, even if the token of its writer
// has one in the ID of the run.
func isBlobRecord(key []byte) bool {
	if TableOf(key) != rows.TableBlobs {
		return false
	}
	_, rest, err := parseBlobKey(key)
	return err == nil && len(rest) == 0
}

func (s *BlobSearch) find(data []byte) {
	for _, id := range history.BlobsIn(data) {
		s.Found[id] = true
	}
}
