package pack

import "bytes"

// A sparse record leaves out its empty fields. It has a version of its own, and in the place of up to 16 such fields one
// byte that no value begins with. The rest is as in other records.
const (
	sparseVersion = 2
	gapByte       = 0x80 // plus the number of fields, less one
	longestGap    = 16
)

// Blank has the stored form of each field of an empty record. It converts records of that type to the sparse form and back.
type Blank [][]byte

// NewBlank takes the function that lists the fields of an empty record.
func NewBlank(fields func(*Codec)) (b Blank) {
	var counter Codec
	fields(&counter)
	c := NewRecord(0, counter.passed)
	fields(c)
	for r := NewReader(c.W.Bytes()); r.Next(); {
		rest := r.b
		r.Skip()
		b = append(b, rest[:len(rest)-len(r.b)])
	}
	return b
}

// Shrink returns the sparse form of a record that this program has written. It overwrites the record.
func (b Blank) Shrink(record []byte) []byte {
	r := NewReader(record)
	record[0] = sparseVersion
	out, gap := record[:len(record)-len(r.b)], 0
	for i := 0; r.Next(); i++ {
		rest := r.b
		if empty := b[i]; rest[0] != empty[0] || len(empty) > 1 && !bytes.HasPrefix(rest, empty) {
			r.Skip()
			out, gap = append(out, rest[:len(rest)-len(r.b)]...), 0
			continue
		}
		r.b = rest[len(b[i]):]
		if gap%longestGap == 0 {
			out = append(out, gapByte)
		} else {
			out[len(out)-1]++
		}
		gap++
	}
	return out
}

// Expand returns the record for a sparse form, and any other value as it is. Empty fields of newer programs become nil.
func (b Blank) Expand(value []byte) ([]byte, error) {
	if len(value) < 3 || value[0] != sparseVersion {
		return value, nil
	}
	head := 3 // version, flags, and the number of fields
	if value[2] == 0xdc {
		head = min(5, len(value))
	}
	out := append(make([]byte, 0, len(value)+len(b)+8), value[:head]...)
	out[0] = Version
	r := NewValueReader(value[head:])
	for i := 0; len(r.b) > 0; {
		rest := r.b
		if rest[0]&0xf0 != gapByte {
			r.Skip()
			out, i = append(out, rest[:len(rest)-len(r.b)]...), i+1
			continue
		}
		r.b = rest[1:]
		for range rest[0] - gapByte + 1 {
			if i++; i <= len(b) {
				out = append(out, b[i-1]...)
			} else {
				out = append(out, 0xc0)
			}
		}
	}
	return out, r.Err()
}
