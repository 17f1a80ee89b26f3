package partition

import (
	"time"

	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Meta is the partition's own record.
type Meta struct {
	// Clock is the partition's clock when the newest entry was made.
	Clock time.Time
	// Cut is the number of the newest consistent cut in which the partition has taken part.
	// 0: there was none.
	Cut uint64
	// Counts are the counts after the newest entry. Nil: an older version wrote the record.
	Counts *Counts
	// Listed is set when all orchestrations are in the lists.
	Listed bool
	// Freeze is the newest state of the cluster's freeze that a leader has known.
	Freeze freeze.State
	// Thawed is when the partition last began to work after a freeze, by its clock.
	Thawed time.Time
	// Indexing is set once the index may have rows; from then on, every change keeps it up to date. The instances of
	// the slots below IndexedSlots have all their rows.
	Indexing     bool
	IndexedSlots int
}

// MetaKey is the key of the partition's own record.
func MetaKey(partition uint32) []byte { return rows.TableKey(partition, TableMeta, 0) }

// Encode returns the stored form.
func (m Meta) Encode() []byte {
	c := pack.NewRecord(48, pack.Count(2, m.Counts != nil, m.Listed, m.Freeze.Since != 0, m.Freeze.Stage != freeze.Thawed, !m.Thawed.IsZero(),
		m.Indexing, m.IndexedSlots > 0))
	m.fields(c)
	return c.W.Bytes()
}

// DecodeMeta reads the stored form. A new partition has no record, so nil is valid.
func DecodeMeta(value []byte) (Meta, error) {
	var m Meta
	if value == nil {
		return m, nil
	}
	c := pack.OpenRecord(value)
	m.fields(c)
	return m, c.Close()
}

func readMeta(r Reader, partition uint32) (Meta, error) {
	value, err := r.Get(MetaKey(partition))
	if err != nil {
		return Meta{}, err
	}
	return DecodeMeta(value)
}

func (m *Meta) fields(c *pack.Codec) {
	c.Time(&m.Clock)
	pack.Number(c, &m.Cut)
	countsFields(c, &m.Counts)
	c.Bool(&m.Listed)
	pack.Number(c, &m.Freeze.Since)
	pack.Number(c, &m.Freeze.Stage)
	c.Time(&m.Thawed)
	c.Bool(&m.Indexing)
	pack.Number(c, &m.IndexedSlots)
}

// Counts says how many rows two tables have. No reader scans these tables as a whole. The
// leader counts the rows that it writes and deletes. For this to be exact, a row is only set
// if it is not there, and only deleted if it is.
type Counts struct {
	// Timers is how many timers are armed.
	Timers int64
	// Parked is how many instances are parked, for the first causes. See [Counts.AllParked].
	Parked [LocalActivityUnbound + 1]int64

	moreParked [lastCause - LocalActivityUnbound]int64 // the type of Parked is released
}

// AllParked returns how many instances are parked, by cause.
func (c *Counts) AllParked() []int64 {
	return append(append(make([]int64, 0, lastCause+1), c.Parked[:]...), c.moreParked[:]...)
}

func (c *Counts) addParked(cause int, n int64) {
	switch {
	case cause < len(c.Parked):
		c.Parked[cause] += n
	case cause <= int(lastCause): // a newer version may know more causes
		c.moreParked[cause-len(c.Parked)] += n
	}
}

// Add adds n if the key is a row of one of the counted tables.
func (c *Counts) Add(key []byte, n int64) {
	if len(key) <= rows.TableHeader {
		return
	}
	switch Table(key[rows.TableHeader-1]) {
	case TableTimers:
		c.Timers += n
	case TableParked:
		c.addParked(int(key[rows.TableHeader]), n)
	}
}

// CountedRanges returns the bounds of the tables whose rows are counted.
func CountedRanges(partition uint32) (all [][2][]byte) {
	for _, t := range []Table{TableTimers, TableParked} {
		from, to := TableRange(partition, t)
		all = append(all, [2][]byte{from, to})
	}
	return all
}

// countsFields writes or reads an array of the timers and the parked instances by cause. It
// ends with the last cause that has any, because every entry of the log contains it.
func countsFields(c *pack.Codec, v **Counts) {
	switch {
	case !c.Next():
	case c.W != nil && *v == nil:
		c.W.Nil()
	case c.W != nil:
		parked := (*v).AllParked()
		for len(parked) > 0 && parked[len(parked)-1] == 0 {
			parked = parked[:len(parked)-1]
		}
		c.W.Array(1 + len(parked))
		c.W.Int((*v).Timers)
		for _, n := range parked {
			c.W.Int(n)
		}
	case !c.R.IsNil():
		*v = &Counts{}
		for i, n := 0, c.R.Array(); i < n && c.R.Err() == nil; i++ {
			switch rows := c.R.Int(); {
			case i == 0:
				(*v).Timers = rows
			default:
				(*v).addParked(i-1, rows)
			}
		}
	}
}
