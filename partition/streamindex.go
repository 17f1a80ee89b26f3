package partition

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
)

// An attempt that writes with its token keeps one count for all its streams. The count of each stream follows from
// what is stored.

// maxComparedRows and maxComparedBytes bound the search for the items that a write repeats.
const maxComparedRows, maxComparedBytes = 256, 1 << 20

// FirstInStream takes a write whose First counts the attempt's items in all streams. It returns the First
// for [WriteStreams], or [history.ErrIndex].
func FirstInStream(s Reader, a Address, r *Record, row *Activity, fence history.Fence, w history.StreamWrite) (int64, error) {
	var inAll, here int64
	for i := 0; row.Writing.isOf(fence) && i < len(row.Writing.Streams); i++ {
		name := row.Writing.Streams[i]
		writer, err := readStreamWriter(s, a, name, row.Writing.Task)
		if err != nil {
			return 0, err
		}
		if inAll += writer.Stored; name == w.Stream {
			here = writer.Stored
		}
	}
	if w.First > inAll {
		return 0, fmt.Errorf("%w %d: the next one is %d; send the earlier items first", history.ErrIndex, w.First, inAll)
	}
	repeated := min(inAll-w.First, int64(len(w.Items)))
	if repeated == 0 {
		return here, nil
	}
	// The repeated items must begin between these places of their stream.
	from, to := max(w.First-(inAll-here), 0), min(w.First, here-repeated)
	if repeated < int64(len(w.Items)) {
		from = max(from, here-repeated)
	}
	if from <= to {
		stored, whole, err := hashStored(s, a, r, w.Stream, row.Writing.Task, from, to+repeated)
		if err != nil || !whole || bytes.Contains(stored, hashItems(w.Items[:repeated])) {
			return here - repeated, err
		}
	}
	return 0, fmt.Errorf("%w %d: the attempt has written other items there, and the next one is %d; count the items of all its streams", history.ErrIndex, w.First, inAll)
}

// hashStored returns [hashItems] of a task's items with the indexes [from, to). whole is false if they are too far back.
func hashStored(s Reader, a Address, r *Record, stream string, task, from, to int64) (hashes []byte, whole bool, err error) {
	st, err := loadStream(s, a, r, stream)
	if err != nil {
		return nil, false, err
	}
	for at, read := st.Rows-1, 0; at >= max(st.Rows-maxComparedRows, 0) && read < maxComparedBytes; at-- {
		value, err := s.Get(streamKey(a, TableStreamItems, stream, at))
		if err != nil {
			return nil, false, err
		}
		row, err := decodeStreamRow(value)
		if err != nil {
			return nil, false, err
		}
		if read += len(value); row.Task != task || row.First >= to {
			continue
		}
		hashes = slices.Concat(hashItems(row.Items[max(from-row.First, 0):min(to-row.First, int64(len(row.Items)))]), hashes)
		if row.First <= from {
			return hashes, true, nil
		}
	}
	return nil, false, nil
}

// hashItems returns eight bytes for each item.
func hashItems(items []history.Payload) (hashes []byte) {
	for _, item := range items {
		hashes = binary.BigEndian.AppendUint64(hashes, xxhash.Sum64(item))
	}
	return hashes
}
