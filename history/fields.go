package history

import "github.com/reprise-run/reprise/internal/pack"

// Value is a pointer to a type of this package that has fields of its own, for example
// *[ParentInstance].
type Value[T any] interface {
	*T
	fields(c *pack.Codec)
}

// pointer is a value with fields of its own, or nil.
func pointer[T any, P Value[T]](c *pack.Codec, v *P) {
	if c.Next() {
		element(c, v)
	}
}

// element is like pointer, but not a field: it stands in an array.
func element[T any, P Value[T]](c *pack.Codec, v *P) {
	left := c.Left
	switch {
	case c.W != nil && *v == nil:
		c.W.Nil()
	case c.W != nil:
		(*v).fields(c)
	case !c.R.IsNil():
		*v = new(T)
		(*v).fields(c)
	}
	c.Left = left
}

// list is an array of values.
func list[T any, P Value[T]](c *pack.Codec, v *[]T) {
	if !c.Next() {
		return
	}
	left := c.Left
	if c.W != nil {
		c.W.Array(len(*v))
		for i := range *v {
			P(&(*v)[i]).fields(c)
		}
	} else {
		for n := c.R.Array(); n > 0 && c.R.Err() == nil; n-- {
			var item T
			P(&item).fields(c)
			*v = append(*v, item)
		}
	}
	c.Left = left
}

// WriteField writes a value, or nil, as a field of a record of another package.
func WriteField[T any, P Value[T]](w *pack.Writer, v P) {
	if v == nil {
		w.Nil()
		return
	}
	v.fields(&pack.Codec{W: w})
}

// ReadField reads what [WriteField] wrote.
func ReadField[T any, P Value[T]](r *pack.Reader) P {
	var v P
	element(&pack.Codec{R: r}, &v)
	return v
}
