package partition

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Each entry that stores the name of a blob also writes a mark, whatever row has the name and however it came there. The
// mark outlives that row. The collector reports it to the blob's partition, and only then deletes it.

// BlobMark says that a row of the partition has got the name of a blob.
type BlobMark struct {
	// Cut is the newest one of the partition at that time. So the deletion of a mark never hits one from after a later cut.
	Cut uint64
	ID  history.BlobID
}

// The key has the digits of the ID as bytes, so that a mark is not a name itself.
const (
	markedDigits = 32
	markKeyBytes = rows.TableHeader + 8 + markedDigits/2
)

func (m BlobMark) key(partition uint32) []byte {
	key := binary.BigEndian.AppendUint64(rows.TableKey(partition, rows.TableBlobMarks, markKeyBytes), m.Cut)
	key, _ = hex.AppendDecode(key, []byte(m.ID[max(len(m.ID)-markedDigits, 0):])) // a valid ID has only such digits
	return key
}

func parseBlobMark(key []byte) (BlobMark, error) {
	if len(key) != markKeyBytes {
		return BlobMark{}, rows.ErrShortKey
	}
	cut, id := key[rows.TableHeader:], key[rows.TableHeader+8:]
	return BlobMark{binary.BigEndian.Uint64(cut), history.NewBlobID(history.Slot(binary.BigEndian.Uint16(id)), [14]byte(id[2:]))}, nil
}

// BlobMarker makes the marks for the writes of an entry.
type BlobMarker struct {
	Partition uint32
	Cut       uint64
	Set       func(key, value []byte) // gets the row of each mark

	marked map[history.BlobID]bool
}

// maxMarked bounds the memory of a marker. Beyond that, it may write a mark twice.
const maxMarked = 1 << 15

// Add searches a write, which either sets a row or deletes.
func (m *BlobMarker) Add(key, value []byte, sets bool) {
	switch t := TableOf(key); {
	case t == rows.TableBlobMarks: // a name in a packed row, or across two pieces
		m.mark(key)
	case !sets || t == rows.TableBlobPieces || isBlobRecord(key):
	case t == rows.TableBlobs:
		m.mark(value)
	default:
		m.mark(key)
		m.mark(value)
	}
}

func (m *BlobMarker) mark(data []byte) {
	for _, id := range history.BlobsIn(data) {
		if m.marked[id] {
			continue
		}
		if m.marked == nil || len(m.marked) == maxMarked {
			m.marked = make(map[history.BlobID]bool)
		}
		m.marked[id] = true
		m.Set(BlobMark{m.Cut, id}.key(m.Partition), rows.EmptyValue)
	}
}

// BlobMarksPerPage is the length of each page of marks but the last.
const BlobMarksPerPage = 1000

// ListBlobMarks returns the page behind a mark. That is zero for the first one.
func ListBlobMarks(r Reader, partition uint32, after BlobMark) (page []BlobMark, err error) {
	_, end := TableRange(partition, rows.TableBlobMarks)
	err = Scan(r, append(after.key(partition), 0), end, func(key, _ []byte) (bool, error) {
		m, err := parseBlobMark(key)
		page = append(page, m)
		return len(page) < BlobMarksPerPage, err
	})
	return page, err
}

// DeleteBlobMark deletes a mark that the partition of its blob has heard of.
func DeleteBlobMark(s Store, partition uint32, m BlobMark) { s.Delete(m.key(partition)) }

// FindBlobs returns the blobs with some IDs in all task hubs, because a mark has no task hub. It skips ahead in turn in the
// table and in the IDs, so it reads no more records of a task hub than that has, or than there are IDs.
func FindBlobs(r Reader, partition uint32, ids []history.BlobID, onlyUploads bool) (found []BlobAddress, _ error) {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	for from, to := TableRange(partition, rows.TableBlobs); ; {
		var at BlobAddress
		var record Blob
		err := scanBlobs(r, from, to, func(a BlobAddress, b Blob) (bool, error) {
			at, record = a, b
			return false, nil
		})
		if err != nil || at.ID == "" {
			return found, err
		}
		next, wanted := slices.BinarySearch(ids, at.ID)
		if wanted {
			if next++; !onlyUploads || record.isUpload() {
				found = append(found, at)
			}
		}
		if from = rows.PrefixEnd(blobsKey(partition, rows.TableBlobs, at.Hub)); next < len(ids) {
			from = BlobAddress{partition, at.Hub, ids[next]}.key(rows.TableBlobs)
		}
	}
}

func describeBlobMark(key []byte) (string, error) {
	m, err := parseBlobMark(key)
	return fmt.Sprintf("%v %s after cut %d", TableOf(key), m.ID, m.Cut), err
}
