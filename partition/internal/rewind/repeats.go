package rewind

import (
	"bytes"
	"encoding/binary"

	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Many steps come from a loop, so the bits of their numbers repeat. A compressed set is a zero, the period in bytes, and
// then in turn: a count, so many bytes, and how many further bytes equal those one period before them.

// compress takes a set of more than 256 bytes.
func compress(set []byte) []byte {
	period := 1
	repeats := func(at, n int) bool {
		return at >= period && at+n <= len(set) && bytes.Equal(set[at:at+n], set[at-period:][:n])
	}
	for period < 64 && !repeats(72, 128) { // the steps there are claimed last
		period++
	}
	out := []byte{0, byte(period)}
	for end := 0; end < len(set); {
		begin, from := end, end
		for from < len(set) && !repeats(from, 8) {
			from++
		}
		end = from
		for _, n := range [...]int{1024, 32, 1} {
			for repeats(end, n) {
				end += n
			}
		}
		out = append(binary.AppendUvarint(out, uint64(from-begin)), set[begin:from]...)
		out = binary.AppendUvarint(out, uint64(end-from))
	}
	return out
}

// expand returns nil if the bytes are no compressed set.
func expand(stored []byte) (set []byte) {
	if len(stored) < 2 || stored[1] == 0 {
		return nil
	}
	for period, rest := int(stored[1]), stored[2:]; len(rest) > 0; {
		count, size := binary.Uvarint(rest)
		if size <= 0 || count > uint64(len(rest)-size) {
			return nil
		}
		set, rest = append(set, rest[size:][:count]...), rest[size+int(count):]
		count, size = binary.Uvarint(rest)
		if size <= 0 || count > rows.MaxBytes || len(set)+int(count) > rows.MaxBytes || count > 0 && len(set) < period {
			return nil
		}
		rest = rest[size:]
		for from, end := len(set)-period, len(set)+int(count); len(set) < end; {
			set = append(set, set[from:min(len(set), from+end-len(set))]...)
		}
	}
	return set
}
