package journal

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/internal/valuefiles"
)

// ErrGap: the journal cannot prove that it has all changes between two positions, or they are too many to sort.
var ErrGap = errors.New("the journal does not reach back to the last backup")

var errMalformed = errors.New("malformed row of the journal")

const hashBytes = 8

// maxOversize bounds the bytes of a journal that is read more than once, as a multiple of the memory. The work
// grows with their square, so beyond that it is cheaper to read all rows.
const maxOversize = 16

// Position names a state of a group, in the same way on all replicas: by the applied index and the rolling hash.
func Position(index, hash uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, index), hash)
}

// Reader reads what has changed in a state since an earlier position. One goroutine uses it at a time.
type Reader struct {
	// State is an iterator of the state store. The reader moves it, and reads the journal of the same moment.
	State *valuefiles.Iterator
	Group uint32
	// Since is the earlier position, and Now that of State.
	Since, Now []byte
	// Memory bounds the bytes of sorted keys. If there are more, the journal is read once for each window of them.
	Memory int

	window *window
}

// Each calls change for the touched keys behind after, in their order, until it returns false. If end is not
// empty, the earlier rows from key to end are gone. value is that of the key now; nil: it has none. The
// slices are valid only during the call. Error: [ErrGap].
func (r *Reader) Each(after []byte, change func(key, end, value []byte) bool) error {
	sought := false
	for from := string(after) + "\x00"; from != ""; from = r.window.to {
		if r.window == nil || !r.window.has([]byte(from)) {
			r.window = nil
			w := &window{from: from, ends: map[string]string{}, limit: r.Memory}
			if err := r.scan(w); err != nil {
				return err
			}
			w.sorted, r.window = slices.Sorted(maps.Keys(w.ends)), w
		}
		first, _ := slices.BinarySearch(r.window.sorted, from)
		for _, k := range r.window.sorted[first:] {
			key := []byte(k)
			// A seek to a deleted key runs over all tombstones behind it. It must not do so for each of them.
			if !sought || r.State.Valid() && bytes.Compare(r.State.Key(), key) < 0 {
				r.State.SeekGE(key)
				sought = true
			}
			value, err := r.valueAt(key)
			if err != nil || !change(key, []byte(r.window.ends[k]), value) {
				return err
			}
		}
	}
	r.window = nil
	return nil
}

func (r *Reader) valueAt(key []byte) ([]byte, error) {
	if !r.State.Valid() || !bytes.Equal(r.State.Key(), key) {
		return nil, r.State.Error()
	}
	value, err := r.State.Value()
	if value == nil {
		value = []byte{}
	}
	return value, err
}

// scan fills a window from the batches between both positions, and checks that none is missing.
func (r *Reader) scan(w *window) (err error) {
	if len(r.Since) != len(r.Now) || bytes.Compare(r.Since, r.Now) > 0 {
		return ErrGap
	}
	from, reached := batchKey(r.Group, mark{index: binary.BigEndian.Uint64(r.Since)}), [hashBytes]byte(r.Since[8:])
	it, err := r.State.Clone(&pebble.IterOptions{LowerBound: from, UpperBound: batchesEnd(r.Group)})
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(it.Close(), err) }()
	left := max(maxOversize*r.Memory, smallBytes)
	for ok := it.First(); ok; ok = it.Next() {
		row, err := it.Value()
		if err != nil {
			return err
		}
		if left -= len(row); left < 0 && w.to != "" {
			return ErrGap
		}
		hashes, keys, ok := cutField(row)
		if !ok || len(hashes)%hashBytes != 0 {
			return errMalformed
		}
		// Replicas make different batches, so a position can be inside one. Its earlier keys do no harm.
		for len(hashes) > 0 && [hashBytes]byte(hashes) != reached {
			hashes = hashes[hashBytes:]
		}
		if len(hashes) == 0 {
			return ErrGap
		}
		if len(hashes) > hashBytes && !w.addAll(keys) {
			return errMalformed
		}
		reached = [hashBytes]byte(hashes[len(hashes)-hashBytes:])
	}
	if reached != [hashBytes]byte(r.Now[8:]) {
		return ErrGap
	}
	return nil
}

func cutField(b []byte) (field, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	if size <= 0 || n > uint64(len(b)-size) {
		return nil, nil, false
	}
	return b[size:][:n], b[size:][n:], true
}

// window has all touched keys with from ≤ key < to. It lowers to until they fit.
type window struct {
	from, to     string            // an empty to is behind all keys
	ends         map[string]string // of the longest deleted range that begins at each key; mostly empty
	sorted       []string
	bytes, limit int
}

// keyOverhead is about what a key costs in a window beside its bytes.
const keyOverhead = 80

func (w *window) has(key []byte) bool {
	return string(key) >= w.from && (w.to == "" || string(key) < w.to)
}

// addAll adds the keys of a batch, and reports whether they are well formed.
func (w *window) addAll(row []byte) bool {
	for key := make([]byte, 0, 256); len(row) > 0; {
		shared, size := binary.Uvarint(row)
		if size <= 0 || shared > uint64(len(key)) {
			return false
		}
		suffix, rest, _ := cutField(row[size:]) // if it fails, so does the next one
		end, rest, ok := cutField(rest)
		if !ok {
			return false
		}
		if key, row = append(key[:shared], suffix...), rest; w.has(key) {
			w.add(key, end)
		}
	}
	return true
}

func (w *window) add(key, end []byte) {
	old, known := w.ends[string(key)]
	if !known {
		w.bytes += len(key) + keyOverhead
	} else if string(end) <= old {
		return
	}
	w.ends[string(key)] = string(end)
	if w.bytes += len(end) - len(old); w.bytes <= w.limit || len(w.ends) == 1 {
		return
	}
	later := slices.Sorted(maps.Keys(w.ends))[len(w.ends)/2:]
	for _, k := range later {
		w.bytes -= len(k) + keyOverhead + len(w.ends[k])
		delete(w.ends, k)
	}
	w.to = later[0]
}
