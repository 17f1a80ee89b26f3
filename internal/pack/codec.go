package pack

import (
	"fmt"
	"slices"
	"time"
)

// Codec writes or reads the fields of a stored value. Each type lists its fields once, in a method that
// serves both directions:
//
//	func (b *EntityOperationCompleted) fields(c *pack.Codec) {
//		c.Array(2)
//		pack.Number(c, &b.TaskID)
//		pack.Binary(c, &b.Result)
//	}
//
// The order of the fields is the stored order and never changes. A new field goes to the end, and is
// written only if it is set: then old values keep their bytes. A field that the stored value does not
// have is left as it is.
type Codec struct {
	W *Writer // set while writing
	R *Reader // set while reading
	// Left counts the fields of the present array that were not written or read yet.
	Left int
	// Depth is for a type that contains itself: how many of its values are around the present one.
	Depth int

	// passed counts the fields behind the last one. needed is its value at the last [Codec.NeededIf] that was true.
	passed, needed int
}

// NewRecord begins to write a record with the given number of fields. size is how many bytes to reserve.
func NewRecord(size, fields int) *Codec {
	return &Codec{W: NewWriter(size, fields), Left: fields}
}

// BeginRecord begins to write a record whose fields c has counted. size is how many bytes to reserve.
//
// The zero Codec neither writes nor reads, and only counts the fields that it is given. So a type with many optional
// fields lists them twice to the same Codec, and calls BeginRecord in between; see [Codec.NeededIf].
func (c *Codec) BeginRecord(size int) { *c = Codec{W: NewWriter(size, c.needed), Left: c.needed} }

// NeededIf says whether the field that was listed last must be written, and so all before it. It matters only while c
// counts.
func (c *Codec) NeededIf(needed bool) {
	if needed {
		c.needed = c.passed
	}
}

// OpenRecord begins to read a record.
func OpenRecord(value []byte) *Codec {
	c := &Codec{R: NewReader(value)}
	for c.R.Next() {
		c.Left++
	}
	return c
}

// Close ends the reading of a record, and returns the first error. It skips the fields that a newer
// version has added.
func (c *Codec) Close() error {
	for ; c.Left > 0 && c.R.Err() == nil; c.Left-- {
		c.R.Skip()
	}
	return c.R.Err()
}

// Array begins a value inside a record. It has n fields when it is written. When it is read it may have
// any number of fields that some version has written: known lists them all, the largest last. Without
// known, n is the only one. Unlike a record, a value with unknown fields is an error.
func (c *Codec) Array(n int, known ...int) {
	if c.W != nil {
		c.W.Array(n)
		c.Left = n
		return
	}
	c.Left = c.R.Array()
	if len(known) == 0 && c.Left != n || len(known) > 0 && !slices.Contains(known, c.Left) {
		if len(known) > 0 {
			n = known[len(known)-1]
		}
		c.R.Fail(wrongCount(c.Left, n)) // keeps an earlier error
	}
}

// wrongCount says what is wrong with a number of fields. The newest known form has known fields.
func wrongCount(got, known int) string {
	if got > known {
		return fmt.Sprintf("%d fields where this version knows %d: a newer one has written it", got, known)
	}
	return fmt.Sprintf("%d fields where %d belong", got, known)
}

// Count returns how many fields to write of a value that always has some and may have more behind them:
// all up to the last one that is set.
func Count(always int, set ...bool) int {
	n := always
	for i, is := range set {
		if is {
			n = always + i + 1
		}
	}
	return n
}

// Next counts a field off. It returns false behind the last one.
func (c *Codec) Next() bool {
	if c.Left == 0 {
		c.passed++
		return false
	}
	c.Left--
	return true
}

// Text writes or reads a text.
func Text[T ~string](c *Codec, v *T) {
	switch {
	case !c.Next():
	case c.W != nil:
		c.W.String(string(*v))
	default:
		*v = T(c.R.String())
	}
}

// Texts writes or reads an array of texts.
func Texts[T ~string](c *Codec, v *[]T) {
	switch {
	case !c.Next():
	case c.W != nil:
		c.W.Array(len(*v))
		for _, s := range *v {
			c.W.String(string(s))
		}
	default:
		for n := c.R.Array(); n > 0 && c.R.Err() == nil; n-- {
			*v = append(*v, T(c.R.String()))
		}
	}
}

// Number writes or reads an integer.
func Number[T ~int | ~int32 | ~int64 | ~uint8 | ~uint64](c *Codec, v *T) {
	switch {
	case !c.Next():
	case c.W != nil:
		c.W.Int(int64(*v))
	default:
		*v = T(c.R.Int())
	}
}

// Binary writes or reads bytes.
func Binary[T ~[]byte](c *Codec, v *T) {
	switch {
	case !c.Next():
	case c.W != nil:
		c.W.Binary(*v)
	default:
		*v = c.R.Binary()
	}
}

// Bool writes or reads a truth value.
func (c *Codec) Bool(v *bool) {
	switch {
	case !c.Next():
	case c.W != nil:
		c.W.Bool(*v)
	default:
		*v = c.R.Bool()
	}
}

// Float writes or reads a floating-point number.
func (c *Codec) Float(v *float64) {
	switch {
	case !c.Next():
	case c.W != nil:
		c.W.Float(*v)
	default:
		*v = c.R.Float()
	}
}

// Time writes or reads a time.
func (c *Codec) Time(v *time.Time) {
	switch {
	case !c.Next():
	case c.W != nil:
		c.W.Time(*v)
	default:
		*v = c.R.Time()
	}
}
