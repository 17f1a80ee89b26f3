package pack

import (
	"bytes"
	"testing"
)

// wide is a record with many fields: numbers, a text and a nested value.
type wide struct {
	numbers [40]int64
	text    string
	nested  [2]int64
}

func (w *wide) fields(c *Codec) {
	for i := range w.numbers {
		Number(c, &w.numbers[i])
	}
	Text(c, &w.text)
	if c.Next() && c.W != nil {
		c.W.Array(2)
		c.W.Int(w.nested[0])
		c.W.Int(w.nested[1])
	}
}

func FuzzSparse(f *testing.F) {
	f.Add([]byte{}, int64(0))
	f.Add([]byte{0, 16, 33, 0x80}, int64(-1))
	f.Add([]byte{sparseVersion, Flags, 0xdc, 0, 50, 0x8f, 0x8f, 0x8f, 0x81}, int64(1<<40))
	blank := NewBlank(new(wide).fields)
	f.Fuzz(func(t *testing.T, data []byte, n int64) {
		_, _ = blank.Expand(data) // must not panic
		w := wide{text: string(data), nested: [2]int64{0, n}}
		for _, i := range data {
			w.numbers[int(i)%len(w.numbers)] = n
		}
		c := NewRecord(0, len(blank))
		w.fields(c)
		sparse := blank.Shrink(bytes.Clone(c.W.Bytes()))
		if back, err := blank.Expand(sparse); err != nil || !bytes.Equal(back, c.W.Bytes()) {
			t.Fatalf("%x became %x, and then %x: %v", c.W.Bytes(), sparse, back, err)
		}
		older, err := blank[:3].Expand(sparse)
		if err != nil || OpenRecord(older).Close() != nil {
			t.Fatalf("a program that knows three fields cannot skip the rest of %x: %v", sparse, err)
		}
		if cut, err := blank.Expand(sparse[:len(sparse)-1]); err == nil && OpenRecord(cut).Close() == nil {
			t.Fatalf("%x can be read without its last byte", sparse)
		}
	})
}
