package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/reprise-run/reprise/partition/internal/rows"
)

// checkBlobs compares the records of blobs with their pieces.
func (c *checker) checkBlobs(r Reader) error {
	pieces := map[BlobAddress]int{}
	from, to := TableRange(c.partition, rows.TableBlobPieces)
	err := Scan(r, from, to, func(key, _ []byte) (bool, error) {
		a, _, err := parseBlobKey(key)
		pieces[a]++
		return true, err
	})
	if err != nil {
		return err
	}
	from, to = TableRange(c.partition, rows.TableBlobs)
	err = scanBlobs(r, from, to, func(a BlobAddress, b Blob) (bool, error) {
		if pieces[a] != b.Pieces || b.Done && b.Pieces != b.End {
			c.bad("the blob %s has %d pieces, and the record %+v", a.ID, pieces[a], b)
		}
		delete(pieces, a)
		return true, nil
	})
	if len(pieces) > 0 {
		c.bad("blobs without a record have pieces: %v", pieces)
	}
	return err
}

// countBlobs adds the sizes of all blobs to their counts.
func countBlobs(r Reader, partition uint32, tallies map[string]Tally) error {
	from, to := TableRange(partition, rows.TableBlobs)
	return scanBlobs(r, from, to, func(a BlobAddress, b Blob) (bool, error) {
		key := string(blobSizesKey(partition, a.Hub))
		tallies[key] = tallies[key].Plus(Tally{Bytes: b.Bytes})
		return true, nil
	})
}

func describeBlobRow(key, value []byte) (string, error) {
	a, rest, err := parseBlobKey(key)
	text := fmt.Sprintf("%v %s %s", TableOf(key), a.Hub, a.ID)
	switch {
	case err != nil || value == nil:
		return text, err
	case len(rest) >= 2:
		return fmt.Sprintf("%s piece %d: %d bytes", text, binary.BigEndian.Uint16(rest), len(value)), nil
	}
	b, err := decodeBlob(value)
	return fmt.Sprintf("%s: %d of %d pieces, %d bytes, done %t, carried %t, used %s", text, b.Pieces, b.End, b.Size, b.Done, b.Carried, rows.ClockText(b.Used)), err
}
