package rows

import (
	"encoding/binary"

	"github.com/reprise-run/reprise/internal/pack"
)

// Reader reads rows. Callers must not modify the returned keys and values.
type Reader interface {
	// Get returns the value of a key, or nil if there is none.
	Get(key []byte) ([]byte, error)
	// Scan calls fn with the rows from ≤ key < to in the order of keys, until fn
	// returns false. fn must not write, and must not keep the key or the value.
	Scan(from, to []byte, fn func(key, value []byte) bool) error
}

// Store reads and writes rows. Reads see all earlier writes. The writes since the last commit
// become one entry of the log. The store keeps the keys and values that it gets, so callers
// must not modify them afterwards.
type Store interface {
	Reader
	Set(key, value []byte)
	Delete(key []byte)
	DeleteRange(from, to []byte)
	// AddSize adds to the size in a row of [TableTallies]. Reads see that only after the commit.
	AddSize(key []byte, bytes int64)
	// WriteAhead writes a row in an entry of its own, which is committed before the entry that is
	// being made. Until that one is committed, nothing may refer to the row.
	WriteAhead(key, value []byte)
}

// EmptyValue is the value of rows whose key says everything.
var EmptyValue = []byte{pack.Version, pack.Flags}

// ReadNumbered calls fn with the rows of an instance in a table of numbered keys, in the order
// of the numbers, until it returns false.
func ReadNumbered[T any](r Reader, a Address, t Table, decode func(value []byte) (T, error), fn func(int32, T) bool) error {
	from := Key(a, t, 0)
	return Scan(r, from, PrefixEnd(from), func(key, value []byte) (bool, error) {
		row, err := decode(value)
		if err != nil {
			return false, err
		}
		return fn(int32(binary.BigEndian.Uint32(key[len(key)-4:])), row), nil
	})
}

// Scan is [Reader].Scan for functions that may fail. It ends at the first error and returns it.
func Scan(r Reader, from, to []byte, fn func(key, value []byte) (bool, error)) error {
	var failed error
	err := r.Scan(from, to, func(key, value []byte) bool {
		more, err := fn(key, value)
		failed = err
		return more && err == nil
	})
	if err != nil {
		return err
	}
	return failed
}

// Range tombstones make later reads slow, so they must be rare. Rows are deleted as a range only if they are more than
// rangeLimit, or have more than RangeBytes.
const (
	rangeLimit = 64
	RangeBytes = 1 << 20
)

// SingleDeletes returns how many rows with a prefix are deleted one by one. A store with such a method may raise it.
func SingleDeletes(s Store, prefix []byte) int {
	if p, ok := s.(interface{ SingleDeletes(prefix []byte) int }); ok {
		return max(p.SingleDeletes(prefix), rangeLimit)
	}
	return rangeLimit
}

// DeleteAll deletes the rows from ≤ key < to.
func DeleteAll(s Store, from, to []byte) error {
	var keys [][]byte
	most := SingleDeletes(s, from)
	err := s.Scan(from, to, func(key, _ []byte) bool {
		keys = append(keys, append([]byte(nil), key...))
		return len(keys) <= most
	})
	if err != nil {
		return err
	}
	if len(keys) > most {
		s.DeleteRange(from, to)
		return nil
	}
	for _, key := range keys {
		s.Delete(key)
	}
	return nil
}
