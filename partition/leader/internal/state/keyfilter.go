package state

import (
	"bytes"
	"hash/maphash"

	"github.com/reprise-run/reprise/partition"
)

// keyFilter saves most reads of keys that a table lacks. Each start looks for an instance and for an answer that
// are not there, and in a large store that means reading the disk.
//
// It is a Bloom filter. Useless reads pay for filling it: after a few of them, it takes the next page of the table's
// keys. So a takeover does not wait for it. But a page is slow if it must step over many deleted rows.
// If the table is too large, the filter knows only its beginning. It is not safe for concurrent use.
type keyFilter struct {
	from, to []byte // of the table
	unread   []byte // the filter has all applied keys below this one
	seed     maphash.Seed
	words    []uint64 // a key sets four bits in one word
	keys     int      // that have set a bit
	misses   int      // useless reads
	maxWords int
}

const (
	minFilterWords = 32
	maxFilterWords = 1 << 17 // 1 MiB
	// keysPerWord is how many keys the filter takes from the table. With twice as many, it begins again.
	keysPerWord = 4
	// missesPerPage is how many useless reads cost about as much as a page.
	missesPerPage = 8
)

func newKeyFilter(p uint32, t partition.Table) *keyFilter {
	from, to := partition.TableRange(p, t)
	return &keyFilter{from: from, to: to, unread: from, maxWords: maxFilterWords, seed: maphash.MakeSeed(), words: make([]uint64, minFilterWords)}
}

// get reads a row of the table, unless the filter knows that there is none.
func (f *keyFilter) get(r partition.Reader, key []byte) ([]byte, error) {
	if bytes.Compare(key, f.unread) < 0 {
		if word, bits := f.place(key); *word&bits != bits {
			return nil, nil
		}
		return r.Get(key)
	}
	value, err := r.Get(key)
	if value != nil || err != nil {
		return value, err
	}
	if f.misses++; f.misses%missesPerPage != 0 {
		return nil, nil
	}
	return nil, f.readPage(r)
}

// noteApplied must be called for each row that the table gets, before get is asked for it.
func (f *keyFilter) noteApplied(key []byte) {
	if f.add(key); f.keys > 2*keysPerWord*len(f.words) {
		f.beginAgain()
	}
}

func (f *keyFilter) readPage(r partition.Reader) error {
	if f.keys > keysPerWord*len(f.words) {
		if len(f.words) == f.maxWords {
			return nil
		}
		f.beginAgain()
	}
	rows, next := 0, f.to
	err := r.Scan(f.unread, f.to, func(key, _ []byte) bool {
		if rows++; rows > RowsPerPage {
			next = bytes.Clone(key)
			return false
		}
		f.add(key)
		return true
	})
	if err == nil {
		f.unread = next
	}
	return err
}

// beginAgain empties the filter, and makes it larger if it may. That also drops the keys of deleted rows.
func (f *keyFilter) beginAgain() {
	f.words, f.keys, f.unread = make([]uint64, min(8*len(f.words), f.maxWords)), 0, f.from
}

func (f *keyFilter) add(key []byte) {
	if word, bits := f.place(key); *word&bits != bits {
		*word |= bits
		f.keys++
	}
}

func (f *keyFilter) place(key []byte) (word *uint64, bits uint64) {
	h := maphash.Bytes(f.seed, key)
	return &f.words[h>>24%uint64(len(f.words))], 1<<(h&63) | 1<<(h>>6&63) | 1<<(h>>12&63) | 1<<(h>>18&63)
}
