//go:build long

package sim

import (
	"math"

	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition"
)

// withoutRetractions makes each retraction take nothing back. Only readers that already have the items can notice.
func withoutRetractions(key, value []byte) []byte {
	if tableOf(key) != partition.TableStreamItems {
		return value
	}
	var stamp, task, first int64
	c := pack.OpenRecord(value)
	for _, n := range []*int64{&stamp, &task, &first} {
		pack.Number(c, n)
	}
	if c.Next() && c.R.Array() > 0 { // it has items
		return value
	}
	first = math.MaxInt32
	c = pack.NewRecord(len(value), 3)
	for _, n := range []*int64{&stamp, &task, &first} {
		pack.Number(c, n)
	}
	return c.W.Bytes()
}
