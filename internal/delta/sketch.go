package delta

import (
	"math"
	"slices"
)

// Sketch is a sample of a payload's content. Payloads that share much of their bytes, at any offsets, most likely
// share some numbers of their sketches. It is stored, so a change of the function costs each open instance one
// whole copy.
type Sketch [8]uint16

// gear gives each byte a random number. The hash of a position depends on the 64 bytes that end there.
var gear = func() (table [256]uint64) {
	for i := range table {
		table[i] = mix(uint64(i) + 1)
	}
	return table
}()

func mix(x uint64) uint64 {
	for range 3 {
		x *= 0x9e3779b97f4a7c15
		x ^= x >> 31
	}
	return x
}

// SketchOf returns the sketch of a payload: the smallest hashes of its positions, shortened.
func SketchOf(p []byte) (s Sketch) {
	var least [len(s)]uint64 // ascending
	for i := range least {
		least[i] = math.MaxUint64
	}
	hash, bound := uint64(0), uint64(math.MaxUint64)
	for _, b := range p {
		if hash = hash<<1 + gear[b]; hash >= bound {
			continue
		}
		if i, known := slices.BinarySearch(least[:], hash); !known {
			copy(least[i+1:], least[i:])
			least[i] = hash
			bound = least[len(least)-1]
		}
	}
	for i, hash := range least {
		s[i] = uint16(mix(hash))
	}
	// If a payload mostly repeats itself, a few changed bytes have most of its distinct hashes, and the sample says
	// little. So all such payloads share a number. The largest hash in the sample tells how many there are.
	if distinct := math.MaxUint64 / (bound/uint64(len(least)) + 1); distinct < uint64(len(p)/4) {
		s[len(s)-1] = 0
	}
	return s
}

// Shared returns how many numbers of s the other sketch has, too.
func (s Sketch) Shared(other Sketch) (n int) {
	for _, v := range s {
		if slices.Contains(other[:], v) {
			n++
		}
	}
	return n
}
