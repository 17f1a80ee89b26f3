package delta

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sort"
)

// ErrMalformed says that [Diff] cannot have made a difference, or not with this base.
var ErrMalformed = errors.New("malformed difference")

// Expansion builds a payload from the newest difference of a chain back to its oldest base. It does not notice a
// wrong base or damaged new bytes, so the caller must verify a checksum.
type Expansion struct {
	payload []byte
	missing []match // ranges of the payload that the next link of the chain has
	spare   []match
	steps   []step
}

// step is a part of a difference.
type step struct {
	end  int    // in the payload that the difference describes
	from int    // in its base
	data []byte // nil: it is taken from the base
}

// NewExpansion begins a payload with so many bytes.
func NewExpansion(size int) *Expansion {
	x := &Expansion{payload: make([]byte, size)}
	if size > 0 {
		x.missing = []match{{length: size}}
	}
	return x
}

// Add takes the next older difference. It does not keep it.
func (x *Expansion) Add(diff []byte) error {
	size, err := x.parse(diff)
	if err != nil {
		return err
	}
	next := x.spare[:0]
	for _, m := range x.missing {
		if m.from+m.length > size {
			return fmt.Errorf("%w: a range ends at %d, in a base of %d bytes", ErrMalformed, m.from+m.length, size)
		}
		for i := sort.Search(len(x.steps), func(i int) bool { return x.steps[i].end > m.from }); m.length > 0; i++ {
			s, skip := x.steps[i], m.from
			if i > 0 {
				skip -= x.steps[i-1].end
			}
			n := min(m.length, s.end-m.from)
			if s.data != nil {
				copy(x.payload[m.at:], s.data[skip:skip+n])
			} else {
				next = append(next, match{m.at, s.from + skip, n})
			}
			m = match{m.at + n, m.from + n, m.length - n}
		}
	}
	x.missing, x.spare = next, x.missing
	return nil
}

// Done reports whether the payload needs nothing of older links.
func (x *Expansion) Done() bool { return len(x.missing) == 0 }

// Finish takes the whole base of the last difference, and returns the payload. If it is done, base may be nil.
func (x *Expansion) Finish(base []byte) ([]byte, error) {
	for _, m := range x.missing {
		if m.from+m.length > len(base) {
			return nil, fmt.Errorf("%w: a range ends at %d, in a base of %d bytes", ErrMalformed, m.from+m.length, len(base))
		}
		copy(x.payload[m.at:], base[m.from:m.from+m.length])
	}
	return x.payload, nil
}

// maxNumber bounds the numbers in a difference, so that their sums do not overflow.
const maxNumber = 1 << 29

// parse reads the steps of a difference, and returns the length of its payload.
func (x *Expansion) parse(diff []byte) (size int, err error) {
	number := func() int {
		v, n := binary.Uvarint(diff)
		if n <= 0 || v > maxNumber {
			diff, err = nil, fmt.Errorf("%w: invalid number", ErrMalformed)
			return 0
		}
		diff = diff[n:]
		return int(v)
	}
	size, end := number(), 0
	for x.steps = x.steps[:0]; len(diff) > 0 && end < size; {
		head := number()
		length := head / 2
		end += length
		s := step{end: end}
		switch {
		case length == 0, head%2 == 0 && length > len(diff):
			return 0, fmt.Errorf("%w: a step of %d bytes, with %d left", ErrMalformed, length, len(diff))
		case head%2 == 0:
			s.data, diff = diff[:length], diff[length:]
		default:
			s.from = number()
		}
		x.steps = append(x.steps, s)
	}
	if err == nil && (end != size || len(diff) > 0) {
		err = fmt.Errorf("%w: its steps do not add up to %d bytes", ErrMalformed, size)
	}
	return size, err
}
