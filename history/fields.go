package history

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// codec writes or reads the fields of a stored value. Each type lists its fields once,
// in a method fields that serves both directions:
//
//	func (b *EntityOperationCompleted) fields(c *codec) {
//		c.array(2)
//		number(c, &b.TaskID)
//		binary(c, &b.Result)
//	}
//
// The order of the fields is the stored order and never changes. A new field goes to the
// end, and is written only where it is set: then old values keep their bytes.
type codec struct {
	w *pack.Writer // set while writing
	r *pack.Reader // set while reading
	// left counts the fields of the present array that were not written or read yet.
	// Fields behind the end of the array are left as they are.
	left int
	// depth is how many failures are around the present one.
	depth int
}

// array begins a value. It has n fields when it is written. When it is read it may have
// any number of fields that some version has written: known lists them all, the largest
// last. Without known, n is the only one.
func (c *codec) array(n int, known ...int) {
	if c.w != nil {
		c.w.Array(n)
		c.left = n
		return
	}
	c.left = c.r.Array()
	if len(known) == 0 && c.left != n || len(known) > 0 && !slices.Contains(known, c.left) {
		if len(known) > 0 {
			n = known[len(known)-1]
		}
		c.r.Fail(wrongCount(c.left, n)) // keeps an earlier error
	}
}

// wrongCount says what is wrong with a number of fields. The newest known form has
// known fields.
func wrongCount(got, known int) string {
	if got > known {
		return fmt.Sprintf("%d fields where this version knows %d: a newer one has written it", got, known)
	}
	return fmt.Sprintf("%d fields where %d belong", got, known)
}

// count returns how many fields to write of a value that always has some and may have
// more behind them: all up to the last one that is set.
func count(always int, set ...bool) int {
	n := always
	for i, is := range set {
		if is {
			n = always + i + 1
		}
	}
	return n
}

// next counts a field off. It returns false behind the end of the array.
func (c *codec) next() bool {
	if c.left == 0 {
		return false
	}
	c.left--
	return true
}

func text[T ~string](c *codec, v *T) {
	switch {
	case !c.next():
	case c.w != nil:
		c.w.String(string(*v))
	default:
		*v = T(c.r.String())
	}
}

func number[T ~int | ~int32 | ~int64 | ~uint8](c *codec, v *T) {
	switch {
	case !c.next():
	case c.w != nil:
		c.w.Int(int64(*v))
	default:
		*v = T(c.r.Int())
	}
}

func binary[T ~[]byte](c *codec, v *T) {
	switch {
	case !c.next():
	case c.w != nil:
		c.w.Binary(*v)
	default:
		*v = c.r.Binary()
	}
}

func (c *codec) bool(v *bool) {
	switch {
	case !c.next():
	case c.w != nil:
		c.w.Bool(*v)
	default:
		*v = c.r.Bool()
	}
}

func (c *codec) float(v *float64) {
	switch {
	case !c.next():
	case c.w != nil:
		c.w.Float(*v)
	default:
		*v = c.r.Float()
	}
}

func (c *codec) time(v *time.Time) {
	switch {
	case !c.next():
	case c.w != nil:
		c.w.Time(*v)
	default:
		*v = c.r.Time()
	}
}

// texts is an array of texts.
func texts[T ~string](c *codec, v *[]T) {
	switch {
	case !c.next():
	case c.w != nil:
		c.w.Array(len(*v))
		for _, s := range *v {
			c.w.String(string(s))
		}
	default:
		for n := c.r.Array(); n > 0 && c.r.Err() == nil; n-- {
			*v = append(*v, T(c.r.String()))
		}
	}
}

// Value is a pointer to a type of this package that has fields of its own, for example
// *[ParentInstance].
type Value[T any] interface {
	*T
	fields(c *codec)
}

// pointer is a value with fields of its own, or nil.
func pointer[T any, P Value[T]](c *codec, v *P) {
	if c.next() {
		element(c, v)
	}
}

// element is like pointer, but not a field: it stands in an array.
func element[T any, P Value[T]](c *codec, v *P) {
	left := c.left
	switch {
	case c.w != nil && *v == nil:
		c.w.Nil()
	case c.w != nil:
		(*v).fields(c)
	case !c.r.IsNil():
		*v = new(T)
		(*v).fields(c)
	}
	c.left = left
}

// list is an array of values.
func list[T any, P Value[T]](c *codec, v *[]T) {
	if !c.next() {
		return
	}
	left := c.left
	if c.w != nil {
		c.w.Array(len(*v))
		for i := range *v {
			P(&(*v)[i]).fields(c)
		}
	} else {
		for n := c.r.Array(); n > 0 && c.r.Err() == nil; n-- {
			var item T
			P(&item).fields(c)
			*v = append(*v, item)
		}
	}
	c.left = left
}

// WriteField writes a value, or nil, as a field of a record of another package.
func WriteField[T any, P Value[T]](w *pack.Writer, v P) {
	if v == nil {
		w.Nil()
		return
	}
	v.fields(&codec{w: w})
}

// ReadField reads what [WriteField] wrote.
func ReadField[T any, P Value[T]](r *pack.Reader) P {
	var v P
	element(&codec{r: r}, &v)
	return v
}
