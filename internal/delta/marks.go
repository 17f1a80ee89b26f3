package delta

// Marks are the hashes of a few short ranges in the new bytes of a difference. A later payload that has one of these
// ranges most likely continues that payload. A [Sketch] cannot tell this if many payloads share a long introduction.
// They are stored. 0 is no mark.
type Marks [3]uint32

// markBytes is the length of a range: older bytes have left the hash.
const markBytes = 32

func roll(hash uint32, b byte) uint32 { return hash<<1 + uint32(gear[b]) }

// MarksOf returns the marks of what [Diff] has returned. A range that has more than new bytes is never found.
func MarksOf(diff []byte) (m Marks) {
	if len(diff) < markBytes {
		return m
	}
	for i := range m {
		at := (len(diff) - markBytes) * (2*i + 1) / (2 * len(m))
		for _, b := range diff[at : at+markBytes] {
			m[i] = roll(m[i], b)
		}
	}
	return m
}

// CountMarks returns for each of all how many of its ranges a payload has. It makes at most one pass over the payload.
func CountMarks(payload []byte, all []Marks) []int {
	var wanted [1 << 13]uint8 // a bit for each upper half of a mark
	found, counts := make(map[uint32]bool), make([]int, len(all))
	for _, m := range all {
		for _, mark := range m {
			if mark != 0 {
				found[mark] = false
				wanted[mark>>19] |= 1 << (mark >> 16 & 7)
			}
		}
	}
	if len(found) == 0 {
		return counts
	}
	hash := uint32(0)
	for _, b := range payload {
		if hash = roll(hash, b); wanted[hash>>19]>>(hash>>16&7)&1 == 0 {
			continue
		}
		if seen, ok := found[hash]; ok && !seen {
			found[hash] = true
		}
	}
	for i, m := range all {
		for _, mark := range m {
			if found[mark] {
				counts[i]++
			}
		}
	}
	return counts
}
