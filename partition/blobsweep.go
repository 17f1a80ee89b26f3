package partition

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A blob is deleted when no row of any partition has its ID. Before a row has it, only its writer knows it, so it is
// kept for that one. The collector lists the other blobs, searches the state of all partitions at a later cut, and
// deletes those that it has not found and whose names no row has got since the list; see blobmarks.go.

const (
	// blobUploadTime is how long the blob of a client is kept until a row has the name.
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
	// NamesOthers is set if its deletion may free other blobs.
	NamesOthers bool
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
			page.Blobs = append(page.Blobs, LooseBlob{found[i].Hub, found[i].ID, rows.Nanos(b.Used), b.End, b.NamesOthers})
		}
	}
	return page, nil
}

// lease returns how long after its last use the blob is kept for a client.
func (b *Blob) lease(eager bool) time.Duration {
	switch {
	case b.Carried && eager, !b.Carried && b.Writer != "":
		return 0
	case b.isUpload():
		return blobUploadTime
	}
	return blobGrace
}

func (b *Blob) setWriter(r Reader, partition uint32, token string) (err error) {
	b.Writer = token
	b.Attempt, err = b.presentAttempt(r, partition)
	return err
}

// writerIsOpen reports whether the writer may still record a result or progress. Only a counted failure rules that out.
// Fences do not: a new leader may adopt an attempt, and refuse a later one.
func (b *Blob) writerIsOpen(r Reader, partition uint32) (bool, error) {
	number, err := b.presentAttempt(r, partition)
	return number > 0 && number == b.Attempt, err
}

// presentAttempt returns [Activity].Attempt of the writer's activity; 0 if there is none.
func (b *Blob) presentAttempt(r Reader, partition uint32) (int, error) {
	if b.Writer == "" {
		return 0, nil
	}
	token, err := history.ParseAttemptToken(b.Writer)
	if err != nil {
		return 0, err
	}
	a, err := ReadActivity(r, NewAddress(partition, token.Hub, token.Instance), token.TaskID)
	if a == nil || a.Execution != token.Execution {
		return 0, err
	}
	return a.Attempt, err
}

// InheritBlobs keeps the blobs of failed attempts that some progress names for the attempt that gets it. That may save
// other progress, and still use them.
func InheritBlobs(s Store, partition uint32, heir history.AttemptToken, progress history.Payload, now time.Time) error {
	for _, id := range history.BlobsIn(progress) {
		a := BlobAddress{partition, heir.Hub, id}
		b, err := readBlob(s, a)
		if err != nil {
			return err
		}
		if b.Writer == "" || id.Slot() != history.SlotOf(heir.Hub, heir.Instance) {
			continue
		}
		open, err := b.writerIsOpen(s, partition)
		if err == nil && !open {
			err = b.setWriter(s, partition, heir.String())
			b.use(s, a, now)
		}
		if err != nil {
			return err
		}
	}
	return nil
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
