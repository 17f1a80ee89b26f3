package state

import (
	"bytes"

	"github.com/reprise-run/reprise/partition"
)

// Counts are the numbers of armed timers and parked instances. A new leader reads them from the
// partition's record. A record that an older version wrote has none: then the leader counts the
// rows once, one page at a time.
type Counts struct {
	partition.Counts
	// Left are the ranges that are not counted yet. Writes to them do not change the counts,
	// because CountPage will see their rows.
	Left [][2][]byte
}

// wrote counts a row that was written (1) or deleted (-1).
func (n *Counts) wrote(key []byte, rows int64) {
	for _, r := range n.Left {
		if bytes.Compare(key, r[0]) >= 0 && bytes.Compare(key, r[1]) < 0 {
			return
		}
	}
	n.Add(key, rows)
}

// Recorded returns the counts for the partition's record, or nil while they are not complete.
func (n *Counts) Recorded() *partition.Counts {
	if len(n.Left) > 0 {
		return nil
	}
	known := n.Counts
	return &known
}

// CountPage counts the next page of rows.
func (v *View) CountPage() error {
	n := &v.Counts
	next, err := v.Page(n.Left[0][0], n.Left[0][1], func(key, _ []byte) (bool, error) {
		n.Add(key, 1)
		return true, nil
	})
	n.Left[0][0] = next
	if next == nil {
		n.Left = n.Left[1:]
	}
	return err
}
