package partition

import "github.com/reprise-run/reprise/history"

func slotOfBlob(key []byte) (history.Slot, error) {
	a, _, err := parseBlobKey(key)
	if err != nil {
		return 0, err
	}
	return a.ID.Slot(), nil
}

// dealBlob moves a row of the table of blobs, and counts the size that a record says.
func (d *Dealer) dealBlob(key, value []byte) error {
	moved, err := d.move(key, value)
	if err != nil {
		return err
	}
	a, rest, err := parseBlobKey(moved)
	if err != nil || len(rest) > 0 {
		return err
	}
	b, err := decodeBlob(value)
	if err != nil {
		return err
	}
	return d.tallies.add(d.pile, blobSizesKey(a.Partition, a.Hub), Tally{Bytes: b.Bytes})
}
