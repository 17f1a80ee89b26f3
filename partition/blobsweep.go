package partition

import (
	"bytes"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A blob is deleted when no row of any partition has its ID. Before a row has it, only its writer knows it, so it is
// kept for that one. The collector lists the other blobs, searches the state of all partitions at a later cut, and
// deletes those that it has not found and that nobody has used since the list.

const (
	// blobUploadTime is how long the blob of a client is kept until a request names it.
	blobUploadTime = 24 * time.Hour
	// blobGrace is how long a client may pause between two pieces, and between two requests that name a blob.
	blobGrace = time.Hour
)

// LooseBlob is a blob that only a name in a row can keep.
type LooseBlob struct {
	Hub    history.TaskHub
	ID     history.BlobID
	Used   int64 // [Blob].Used in stored form
	Pieces int
}

// LooseBlobs is a page of the loose blobs of a partition.
type LooseBlobs struct {
	Blobs []LooseBlob
	// Next is where the next page begins; nil: there is none.
	Next []byte
}

// blobsPerPage is how many records [ListLooseBlobs] reads.
const blobsPerPage = 2000

// ListLooseBlobs returns a page. from is nil for the first one. With eager, the grace after a request does not apply.
func ListLooseBlobs(r Reader, partition uint32, from []byte, now time.Time, eager bool) (page LooseBlobs, err error) {
	first, end := TableRange(partition, rows.TableBlobs)
	var found []BlobAddress
	var records []Blob
	err = scanBlobs(r, append(first, from...), end, func(a BlobAddress, b Blob) (bool, error) {
		if len(found) == blobsPerPage {
			page.Next = a.key(rows.TableBlobs)[rows.TableHeader:]
			return false, nil
		}
		found, records = append(found, a), append(records, b)
		return true, nil
	})
	if err != nil {
		return page, err
	}
	for i, b := range records {
		if lease := b.lease(eager); lease > 0 && now.Sub(b.Used) < lease {
			continue
		}
		if open, err := b.writerIsOpen(r, partition); err != nil {
			return page, fmt.Errorf("find the writer of the blob %s: %w", found[i].ID, err)
		} else if !open {
			page.Blobs = append(page.Blobs, LooseBlob{found[i].Hub, found[i].ID, rows.Nanos(b.Used), b.End})
		}
	}
	return page, nil
}

// lease returns how long after its last use the blob is kept for a client.
func (b *Blob) lease(eager bool) time.Duration {
	switch {
	case b.Named && eager, !b.Named && b.Writer != "":
		return 0
	case !b.Named && b.Done:
		return blobUploadTime
	}
	return blobGrace
}

// writerIsOpen reports whether the attempt that has written the blob may still record a result or progress.
func (b *Blob) writerIsOpen(r Reader, partition uint32) (bool, error) {
	if b.Writer == "" {
		return false, nil
	}
	token, err := history.ParseAttemptToken(b.Writer)
	if err != nil {
		return false, err
	}
	a, err := ReadActivity(r, NewAddress(partition, token.Hub, token.Instance), token.TaskID)
	return a != nil && a.Execution == token.Execution && token.Fence.Compare(a.LastFailed) > 0, err
}

// DeleteLooseBlob deletes a blob that no row names, unless it was used after it was listed. It reports whether it has.
func DeleteLooseBlob(s Store, partition uint32, loose LooseBlob) (bool, error) {
	a := BlobAddress{partition, loose.Hub, loose.ID}
	b, err := readBlob(s, a)
	if err != nil || b.End == 0 || rows.Nanos(b.Used) != loose.Used {
		return false, err
	}
	return true, deleteBlob(s, a, b)
}

// BlobSearch finds the IDs of blobs in the rows of a partition, which come in the order of their keys.
type BlobSearch struct {
	// Found has the IDs so far.
	Found map[history.BlobID]bool

	row  []byte // the last key without the number of its piece
	tail []byte // the end of that row so far, where an ID may begin
}

// Skip returns the key at which the search goes on if it need not read a row, and otherwise nil.
func (s *BlobSearch) Skip(key []byte) []byte {
	if TableOf(key) == rows.TableBlobPieces {
		return rows.PrefixEnd(key[:rows.TableHeader])
	}
	return nil
}

// Continues reports whether a key may be the next piece of the last row. A search must not pause before that.
func (s *BlobSearch) Continues(key []byte) bool { return bytes.Equal(key[:len(key)-2], s.row) }

// Add searches a row. It takes any for a piece: at worst, it finds an ID that is none.
func (s *BlobSearch) Add(key, value []byte) (err error) {
	if TableOf(key) == TableHistory {
		if value, err = rows.Unpack(value); err != nil {
			return fmt.Errorf("search %s: %w", Describe(key, nil), err)
		}
	}
	if !s.Continues(key) {
		s.row, s.tail = append(s.row[:0], key[:len(key)-2]...), s.tail[:0]
	}
	const overlap = history.BlobIDBytes - 1
	data := value[min(len(value), rows.PieceHeader):]
	seam := append(s.tail, data[:min(len(data), overlap)]...)
	for _, part := range [][]byte{seam, value} {
		for _, id := range history.BlobsIn(part) {
			s.Found[id] = true
		}
	}
	if len(data) < overlap {
		data = seam
	}
	s.tail = append(s.tail[:0], data[max(len(data)-overlap, 0):]...)
	return nil
}
