package delta

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/reprise-run/reprise/history"
)

const (
	// blockBytes is the shortest range that is taken from a base.
	blockBytes = 32
	// maxBlocks is how many blocks of a base are indexed. A larger base has gaps between them.
	maxBlocks = 1 << 14
)

// match says that length bytes of the payload at an offset are in the base, too.
type match struct{ at, from, length int }

func (m match) end() int { return m.at + m.length }

// Diff returns the difference that makes payload of base, and how many bytes it takes from the base. It returns nil
// if the difference would have more than limit bytes. It takes time in proportion to the two lengths.
func Diff(base, payload []byte, limit int) (diff []byte, taken int) {
	matches := keepBlobsWhole(findMatches(base, payload), payload)
	for _, m := range matches {
		taken += m.length
	}
	if len(payload)-taken > limit {
		return nil, 0
	}
	diff = binary.AppendUvarint(make([]byte, 0, len(payload)-taken+12*len(matches)+16), uint64(len(payload)))
	done := 0
	for _, m := range matches {
		diff = appendNew(diff, payload[done:m.at])
		diff = binary.AppendUvarint(binary.AppendUvarint(diff, uint64(2*m.length+1)), uint64(m.from))
		done = m.end()
	}
	if diff = appendNew(diff, payload[done:]); len(diff) > limit {
		return nil, 0
	}
	return diff, taken
}

// keepBlobsWhole shortens the matches that have only a part of a blob's ID. Then each ID in the payload is readable in
// the difference or in the base, and the blob is kept.
func keepBlobsWhole(matches []match, payload []byte) []match {
	for i := range matches {
		m := &matches[i]
		begin, end := m.at, m.end()
		if id, ok := history.BlobAround(payload, begin); ok {
			begin = id.To
		}
		if id, ok := history.BlobAround(payload, end); ok {
			end = id.From
		}
		*m = match{begin, m.from + begin - m.at, end - begin}
	}
	return slices.DeleteFunc(matches, func(m match) bool { return m.length <= 0 })
}

func appendNew(diff, data []byte) []byte {
	if len(data) == 0 {
		return diff
	}
	return append(binary.AppendUvarint(diff, uint64(2*len(data))), data...)
}

// findMatches returns ranges of the payload that the base has, in their order and without overlaps.
func findMatches(base, payload []byte) (matches []match) {
	done := 0
	if n := commonStart(base, payload); n >= blockBytes {
		matches, done = append(matches, match{length: n}), n
	}
	last := commonEnd(base, payload[done:])
	if last < blockBytes {
		last = 0
	}
	if rest := payload[:len(payload)-last]; len(rest)-done >= 2*blockBytes && len(base) >= blockBytes {
		matches = newIndex(base).scan(rest, done, matches)
	}
	if last > 0 {
		matches = append(matches, match{len(payload) - last, len(base) - last, last})
	}
	return matches
}

// index finds blocks of a base by their hash.
type index struct {
	base    []byte
	stride  int     // between blocks; a power of two
	offsets []int32 // from 1
	shift   int
}

func newIndex(base []byte) *index {
	x := &index{base: base, stride: max(blockBytes, 1<<bits.Len(uint(len(base)/maxBlocks)))}
	size := bits.Len(uint(len(base)/x.stride)) + 1
	x.offsets, x.shift = make([]int32, 1<<size), 64-size
	// Backwards, so that the first of equal blocks stays: the longest match begins there.
	for at := (len(base) - blockBytes) / x.stride * x.stride; at >= 0; at -= x.stride {
		x.offsets[hashBlock(base[at:])>>x.shift] = int32(at + 1)
	}
	return x
}

func hashBlock(p []byte) uint64 {
	_ = p[blockBytes-1]
	word := binary.LittleEndian.Uint64
	a, b := bits.Mul64(word(p)^0x9e3779b97f4a7c15, word(p[8:])^0xc2b2ae3d27d4eb4f)
	c, d := bits.Mul64(word(p[16:])^0x165667b19e3779f9, word(p[24:])^0xd6e8feb86659fd93)
	return (a ^ b + c ^ d) * 0x9e3779b97f4a7c15
}

// scan adds the matches of the payload behind done.
func (x *index) scan(payload []byte, done int, matches []match) []match {
	for at := done; at+blockBytes <= len(payload); {
		from, n := int(x.offsets[hashBlock(payload[at:])>>x.shift])-1, 0
		if from >= 0 {
			n = commonStart(x.base[from:], payload[at:])
		}
		if n < blockBytes {
			// Long steps pass new data quickly. They are odd, so that they still meet a block of a long match.
			at += 1 + 2*min((at-done)/(32*x.stride), 15)
			continue
		}
		// In text with many repeated phrases, short matches come before the true one, which then replaces them.
		// The bound keeps the time linear.
		back := commonEnd(x.base[:from], payload[max(done-4*n, 0):at])
		m := match{at - back, from - back, n + back}
		for len(matches) > 0 && matches[len(matches)-1].at >= m.at {
			matches = matches[:len(matches)-1]
		}
		if i := len(matches) - 1; i >= 0 && matches[i].end() > m.at {
			overlap := matches[i].end() - m.at
			m = match{m.at + overlap, m.from + overlap, m.length - overlap}
		}
		matches, at, done = append(matches, m), m.end(), m.end()
	}
	return matches
}

// chunkBytes is how many bytes are compared in one call.
const chunkBytes = 256

// commonStart returns how many bytes are equal at the start of a and b.
func commonStart(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for n+chunkBytes <= most && bytes.Equal(a[n:n+chunkBytes], b[n:n+chunkBytes]) {
		n += chunkBytes
	}
	for n < most && a[n] == b[n] {
		n++
	}
	return n
}

// commonEnd returns how many bytes are equal at the end of a and b.
func commonEnd(a, b []byte) int {
	most := min(len(a), len(b))
	a, b = a[len(a)-most:], b[len(b)-most:]
	left := most
	for left >= chunkBytes && bytes.Equal(a[left-chunkBytes:left], b[left-chunkBytes:left]) {
		left -= chunkBytes
	}
	for left > 0 && a[left-1] == b[left-1] {
		left--
	}
	return most - left
}
